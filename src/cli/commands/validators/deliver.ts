// Submits a change request with its signatures, and waits until it takes effect.
import { abandonSends } from '../../../client/client.ts'
import { sleep } from '../../../client/transport/signals.ts'
import { Client, ClientError } from '../../../client/index.ts'
import {
  collectSignatures,
  encodeSetChange,
  type SignatureWithSource,
  validatorsNamespace,
} from '../../../state/membership/collect.ts'
import { incomingOf } from '../../../state/membership/difference.ts'
import type { RequestFile } from '../../../state/membership/files.ts'
import { namesOf } from '../../../state/membership/names.ts'
import { findValidator } from '../../../state/membership/propose.ts'
import type { SetChange, ValidatorIndex } from '../../../core/types/index.ts'
import { Failure } from '../../errors.ts'
import { useTokenOfHome } from '../../home-node.ts'
import { retryWhileLagging } from '../../lagging-node.ts'
import type { Terminal } from '../../terminal.ts'
import { reportUnready } from '../../unready-notes.ts'
import { waitForAttesters } from './incoming-attesters.ts'
import { askOwnNode, type OwnNode, requirePossible } from './own-node.ts'
import { reviewChange } from './review.ts'

interface Delivery {
  /** The request's file or id, for errors. */
  readonly source: string
  readonly file: RequestFile
  readonly found: readonly SignatureWithSource[]
  readonly own: OwnNode
  readonly home?: string | undefined
  readonly without?: readonly string[]
  readonly terminal: Terminal
  readonly isReviewed?: boolean
  /** Whether the request is on the chain, where others may submit it too. */
  readonly isPublished?: boolean
}

const pollMs = 500
const reportAfterMs = 10_000
const incomingMaxMs = 60_000
/** After this timeout, the operator should resubmit the request once the chain is producing blocks. */
export const takenMaxMs = 10 * 60_000

/** Returns the first height of the new set. @throws Failure if a signature is missing. */
export async function deliver(delivery: Delivery): Promise<number> {
  const { source: path, file, found, own, home, without = [], terminal } = delivery
  const { set, genesis } = own
  const collected = collectSignatures({ request: file, found, set, faultModel: genesis.faultModel })
  const { power, needed, unsigned, unready } = collected
  if (power < needed) {
    const who = namesOf(file.request, unsigned)
    throw new Failure(`${path}: only ${power} of the required ${needed} voting power has signed; ask ${who}`)
  }
  requireForNewRules({
    path,
    file,
    own,
    without,
    unsigned: unsigned.filter((index) => !isOutgoing(file, index)),
  })
  if (unready.length > 0)
    throw new Failure(
      `${path}: missing the output of "diseq validators ready" from these incoming validators: ${namesOf(file.request, unready)}`,
    )
  const endNotes = reportUnready([own.address], terminal)
  try {
    await waitForIncoming(delivery, collected.change)
    await waitForAttesters(delivery)
    if (!delivery.isReviewed) await reviewChange(file, own, terminal)
    const height = await untilTaken({ path, file, change: collected.change, own, terminal })
    terminal.note(`Block ${height} includes the request, which takes effect at height ${height + 2}.`)
    await reportEffect(own, { from: height + 2, home }, terminal)
    return height + 2
  } finally {
    endNotes()
  }
}

/** A protocol upgrade halts every validator whose release does not support it, and one operator's approval says nothing
 *  about another's release. So every validator must approve, except those in `--without`. @throws Failure */
function requireForNewRules({
  path,
  file,
  own: { set },
  without,
  unsigned,
}: {
  readonly path: string
  readonly file: RequestFile
  readonly own: OwnNode
  readonly without: readonly string[]
  readonly unsigned: readonly ValidatorIndex[]
}): void {
  const { protocol } = file.request
  if (protocol === set.protocol) return
  const left = new Set(without.map((who) => findValidator(set.validators, who)))
  const missing = unsigned.filter((index) => !left.has(index))
  if (missing.length === 0) return
  const who = namesOf(file.request, missing)
  throw new Failure(
    `${path}: requires protocol ${protocol}, but ${who} have not signed, so their nodes may not support it and would halt; ask them to sign, or list them in --without`,
  )
}

function isOutgoing({ request }: RequestFile, index: ValidatorIndex): boolean {
  return (request.validators[index]?.power ?? 0) === 0
}

/** Waits until the incoming validators' nodes are connected: they count toward the quorum as soon as the change takes
 *  effect, and their confirmations may be an hour old.
 *  @throws Failure on timeout */
async function waitForIncoming(delivery: Delivery, { ready }: SetChange): Promise<void> {
  const { source, file, own, without = [], terminal, isPublished } = delivery
  const { set, client, status, address } = own
  const { validators } = file.request
  // On a closed network, incoming validators do not admit each other. A confirmation just published shows that one runs.
  const running = ready.filter(({ time }) => isPublished && Math.abs(Date.now() - time) < incomingMaxMs)
  const left = new Set([
    ...without.map((who) => findValidator(validators, who)),
    ...running.map(({ validator }) => validator),
  ])
  const incoming = incomingOf(set, file.request).filter(
    ({ index, validator }) => !left.has(index) && validator.peerId !== status.peerId,
  )
  if (incoming.length === 0) return
  const hint =
    isPublished && status.permissioned === true
      ? ' Incoming nodes do not admit each other, so if you know that it is running, list it in --without.'
      : ''
  const startedAt = performance.now()
  for (let isReported = false; ;) {
    const connected = new Set((await client.peers()).map(({ peerId }) => peerId))
    const missing = incoming.flatMap(({ index, validator }) => (connected.has(validator.peerId) ? [] : index))
    if (missing.length === 0) return
    const who = namesOf(file.request, missing)
    const waitedMs = performance.now() - startedAt
    if (waitedMs > incomingMaxMs)
      throw new Failure(
        `${address}: not connected to the node of ${who}; start it, or list it in --without if you know that it is running${status.permissioned === true ? '. This node is permissioned: submit at a node that has every incoming validator on its allowlist' : ''}`,
      )
    if (!isReported && waitedMs > reportAfterMs) {
      terminal.note(
        `Waiting for the node of ${who}, which must be running before the change takes effect.${hint}`,
      )
      isReported = true
    }
    await sleep(pollMs)
    if (isPublished) await requireStillPossible(source, file, own, terminal)
  }
}

async function requireStillPossible(
  source: string,
  file: RequestFile,
  { address }: OwnNode,
  terminal: Terminal,
): Promise<void> {
  requirePossible(source, file, await retryWhileLagging(address, terminal, () => askOwnNode(address)))
}

/** Resends the request until a block accepts it, and returns that block's height. If a block refuses it because too few
 *  of the new validators were heard from in time, that message is used up, so each attempt is a new message. */
async function untilTaken(options: {
  readonly path: string
  readonly file: RequestFile
  readonly change: SetChange
  readonly own: OwnNode
  readonly terminal: Terminal
}): Promise<number> {
  const { path, file, change, own, terminal } = options
  const data = encodeSetChange(change)
  let timestamp = Math.floor(Date.now() / 1000)
  const deadline = performance.now() + takenMaxMs
  for (let reported = ''; ;) {
    const [state] = await own.client
      .send([{ data, namespace: validatorsNamespace, timestamp }], {
        isFinalAwaited: true,
        waitTimeoutMs: takenMaxMs,
      })
      .catch(async (error: unknown) => {
        if (error instanceof ClientError && error.code === 'outcome-unknown') {
          // A request can be applied only once, so it is safe to send it again. The old copy must not stop the new one.
          abandonSends(own.client)
          return []
        }
        // A node refuses a request that another operator's submission has just applied or superseded.
        if (error instanceof ClientError && error.code === 'refused')
          await requireStillPossible(path, file, own, terminal)
        throw error
      })
    if (state?.state === 'final' && state.height !== undefined) return state.height
    await requireStillPossible(path, file, own, terminal)
    const why = await whoIsMissing(file, own)
    if (performance.now() > deadline)
      throw new Failure(
        `${path}: not included in a block within ten minutes: ${why}; submit it again when they are online`,
      )
    if (why !== reported)
      terminal.note(
        `The request could not be included in the latest block: ${why}. Retrying for up to ten minutes.`,
      )
    reported = why
    timestamp += 1
    await sleep(pollMs)
  }
}

/** Names the validators of the new set that are not signing, as seen by this node. */
async function whoIsMissing(file: RequestFile, { client }: OwnNode): Promise<string> {
  const { validators = [] } = (await client.validators()) ?? {}
  const missing = validators
    .filter(({ index, power }) => power > 0 && !isOutgoing(file, index))
    .filter(({ signing }) => signing?.isSigning === false && signing.code !== 'unknown')
    .map(({ index }) => index)
  return missing.length === 0
    ? 'too few of the new validators responded in time'
    : `the new validators lack a quorum without ${namesOf(file.request, missing)}`
}

export async function reportEffect(
  own: OwnNode,
  { from, home }: { readonly from: number; readonly home: string | undefined },
  terminal: Terminal,
): Promise<void> {
  await untilFinal(own, from - 1, home)
  terminal.print(`The change is in effect from height ${from}.`)
}

/** @throws Failure on timeout */
async function untilFinal({ address }: OwnNode, height: number, home: string | undefined): Promise<void> {
  for (const deadline = performance.now() + takenMaxMs; performance.now() < deadline; await sleep(pollMs)) {
    try {
      if ((await new Client({ nodes: [address] }).status()).finalHeight >= height) return
    } catch (error) {
      if (!(error instanceof ClientError) || (error.status === 401 && home === undefined)) throw error
      // A node that becomes a validator may close itself, and then has a token.
      if (home !== undefined) useTokenOfHome(home)
    }
  }
  throw new Failure(
    `${address}: block ${height} was not finalized within ten minutes; the change takes effect after it, and "diseq status" shows who is offline`,
  )
}
