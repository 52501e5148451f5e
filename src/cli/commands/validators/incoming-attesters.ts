// Holds a change request back until its incoming validators attest. The others would otherwise sign an attester list without
// spare power, with which one Byzantine validator can strand a contract for good.
import { sleep } from '../../../client/transport/signals.ts'
import { Client, ClientError } from '../../../client/index.ts'
import { incomingOf } from '../../../state/membership/difference.ts'
import type { RequestFile } from '../../../state/membership/files.ts'
import { namesOf } from '../../../state/membership/names.ts'
import { findValidator } from '../../../state/membership/propose.ts'
import { Failure } from '../../errors.ts'
import { useTokenOfHome } from '../../home-node.ts'
import type { Terminal } from '../../terminal.ts'
import { attestsAsQuorum, keptLists, nodesAround } from './consequences.ts'
import type { OwnNode } from './own-node.ts'

interface Options {
  readonly file: RequestFile
  readonly own: OwnNode
  readonly home?: string | undefined
  readonly without?: readonly string[] | undefined
  readonly terminal: Terminal
}

const pollMs = 500

/** A validator counts as attesting only if this node sees it say so: a confirmation does not show that.
 *  @throws Failure if one still does not. */
export async function waitForAttesters(options: Options, waitMaxMs = 60_000): Promise<void> {
  const { file, own, without = [], terminal } = options
  const { validators } = file.request
  const exempt = without.map((who) => findValidator(validators, who))
  const incoming = incomingOf(own.set, file.request).filter(({ index }) => !exempt.includes(index))
  if (incoming.length === 0) return
  const nodes = await nodesAround(own)
  let missing = incoming.filter(({ validator }) =>
    nodes.every(({ peerId, attests }) => peerId !== validator.peerId || attests !== true),
  )
  if (missing.length === 0 || !attestsAsQuorum(own, { nodes, kept: await keptLists(own, nodes) })) return
  const who = () =>
    namesOf(
      file.request,
      missing.map(({ index }) => index),
    )
  terminal.note(
    `Waiting for "attest: on" at the node of ${who()}, which Ethereum contracts need before the change.`,
  )
  for (const deadline = performance.now() + waitMaxMs; performance.now() < deadline;) {
    await sleep(pollMs)
    const claims = await claimsAt(options)
    missing = missing.filter(({ validator }) => claims.get(validator.peerId) !== true)
    if (missing.length === 0) return
  }
  throw new Failure(
    `the node of ${who()} does not attest, or this node is not connected to it, so the change could strand Ethereum contracts; set "attest: on" there, restart it, and submit again at a node that is connected to it. If no contract follows this chain, list it in --without`,
  )
}

/** Whether the node and its peers say that they attest, by peer id. Empty while the node restarts to turn that on. */
async function claimsAt({ own, home }: Options): Promise<Map<string, boolean | undefined>> {
  const client = new Client({ nodes: [own.address], busyTimeoutMs: 0 })
  try {
    const nodes = [await client.status(), ...(await client.peers())]
    return new Map(nodes.map(({ peerId, attests }) => [peerId, attests]))
  } catch (error) {
    if (!(error instanceof ClientError)) throw error
    // A restarted node has a new token.
    if (home !== undefined) useTokenOfHome(home)
    return new Map()
  }
}
