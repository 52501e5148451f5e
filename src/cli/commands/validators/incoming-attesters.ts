// Holds a change request back until its incoming validators attest. The others would otherwise sign an attester list without
// spare power, with which one Byzantine validator can strand a contract for good.
import { sleep } from '../../../client/core/signals.ts'
import { Client, ClientError } from '../../../client/index.ts'
import { incomingOf } from '../../../membership/difference.ts'
import type { RequestFile } from '../../../membership/files.ts'
import { namesOf } from '../../../membership/names.ts'
import { findValidator } from '../../../membership/propose.ts'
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

/** A request that removes a validator goes ahead after the wait, because it may be shutting out a thief.
 *  @throws Failure if any other request's incoming validators still do not attest. */
export async function waitForAttesters(options: Options, waitMaxMs = 60_000): Promise<void> {
  const { file, own, without = [], terminal } = options
  const { validators } = file.request
  const exempt = without.map((who) => findValidator(validators, who))
  const incoming = incomingOf(own.set, file.request).filter(({ index }) => !exempt.includes(index))
  if (incoming.length === 0) return
  const nodes = await nodesAround(own)
  // A peer's claim arrives a moment after it has connected.
  let missing = incoming.filter(({ validator }) =>
    nodes.some(({ peerId, attests }) => peerId === validator.peerId && attests !== true),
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
  const removes = own.set.validators.some(({ power }, index) => power > 0 && !validators[index]?.power)
  if (!removes)
    throw new Failure(
      `the node of ${who()} does not attest, which could strand Ethereum contracts; set "attest: on" there, restart it and submit again, or list it in --without if no contract follows this chain`,
    )
  terminal.note(
    `Warning: submitting although ${who()} does not attest, because the request removes a validator. See "When the validators change" in docs/guides/ethereum.md.`,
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
