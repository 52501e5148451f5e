// `diseq validators ready` and `submit`: signs an incoming validator's readiness confirmation, and submits a change
// request with all its signatures.
import { sleep } from '../../../client/core/signals.ts'
import { Client, ClientError } from '../../../client/index.ts'
import { readVotingKeys } from '../../../home/keys.ts'
import { readTextFile } from '../../../home/text.ts'
import {
  collectSignatures,
  encodeSetChange,
  type FoundSignature,
  ownIndex,
  readinessNote,
  signReadiness,
  validatorsNamespace,
} from '../../../membership/collect.ts'
import {
  isDamagedFile,
  type RequestFile,
  readSignatureFile,
  type SignatureFile,
  signatureToJson,
} from '../../../membership/files.ts'
import { findValidator } from '../../../membership/propose.ts'
import type { SetChange, ValidatorIndex } from '../../../types/index.ts'
import { Failure } from '../../errors.ts'
import { formatText } from '../../format.ts'
import { useTokenOfHome } from '../../home-node.ts'
import { NotYet, retryWhileLagging } from '../../lagging-node.ts'
import type { Terminal } from '../../terminal.ts'
import { reportUnready } from '../../unready-notes.ts'
import { askOwnNode, requirePossible, type OwnNode, ownIndexOf, readRequest } from './own-node.ts'
import { reviewChange } from './review.ts'

const pollMs = 500
const reportAfterMs = 10_000
const incomingMaxMs = 60_000
const firstBlockMaxMs = 60_000
/** After this timeout, the operator should resubmit the request once the chain is producing blocks. */
const takenMaxMs = 10 * 60_000

export async function printReady(
  path: string,
  { home, node }: { readonly home: string; readonly node: string },
  terminal: Terminal,
): Promise<void> {
  const file = readRequest(path)
  const { own, confirmation } = await retryWhileLagging(node, terminal, async () => {
    const own = await askNodeWithBlock(node, terminal)
    requirePossible(path, file, own)
    const { votingSeed } = readVotingKeys(home)
    const index = ownIndexOf(file, votingSeed, home)
    return { own, confirmation: confirmReadiness(file, { own, votingSeed, index }) }
  })
  terminal.print(signatureToJson(confirmation))
  terminal.note(readinessNote(own.set, own.status.blocksPerDay))
}

export async function submitRequest({
  file: path,
  others,
  options: { home, node, without = [] },
  terminal,
}: {
  readonly file: string
  readonly others: readonly string[]
  readonly options: { readonly home?: string; readonly node: string; readonly without?: readonly string[] }
  readonly terminal: Terminal
}): Promise<void> {
  const file = readRequest(path)
  const found = others.flatMap((source): FoundSignature[] => {
    const text = readTextFile(source)
    const signature = readSignatureFile(text, source)
    if (isDamagedFile(text))
      terminal.note(
        `${formatText(source)}: ignored, because it is empty or damaged; if it is a signature, ask for it again.`,
      )
    return signature === undefined ? [] : [{ source, file: signature }]
  })
  const { own, confirmation } = await retryWhileLagging(node, terminal, async () => {
    const own = await askNodeWithBlock(node, terminal)
    requirePossible(path, file, own)
    requireConfirmedBlocks(file, found, own)
    return { own, confirmation: home === undefined ? undefined : ownConfirmation(file, own, home) }
  })
  const all = confirmation === undefined ? found : [...found, { source: home ?? '', file: confirmation }]
  const { set, genesis } = own
  const collected = collectSignatures({ request: file, found: all, set, faultModel: genesis.faultModel })
  const { power, needed, silent, unready } = collected
  const nameOf = (index: ValidatorIndex) =>
    formatText(file.request.validators[index]?.name || `validator ${index}`)
  if (power < needed) {
    const who = silent.map(nameOf).join(', ')
    throw new Failure(`${path}: only ${power} of the required ${needed} voting power has signed; ask ${who}`)
  }
  requireForNewRules({ path, file, own, without, silent: silent.filter((index) => !isOutgoing(file, index)) })
  if (unready.length > 0)
    throw new Failure(
      `${path}: missing the output of "diseq validators ready" from these incoming validators: ${unready.map(nameOf).join(', ')}`,
    )
  const endNotes = reportUnready([own.address], terminal)
  try {
    await waitForIncoming({ file, own, without, terminal })
    await reviewChange(file, own, terminal)
    const height = await untilTaken({ path, file, change: collected.change, own, terminal })
    terminal.note(`Block ${height} includes the request, which takes effect at height ${height + 2}.`)
    await untilFinal(own, height + 1, home)
    terminal.print(`The change is in effect from height ${height + 2}.`)
  } finally {
    endNotes()
  }
}

/** A readiness confirmation refers to a block, so this creates the first block if the chain has none. */
async function askNodeWithBlock(node: string, terminal: Terminal): Promise<OwnNode> {
  const own = await askOwnNode(node)
  if (own.status.finalHeight > 0) return own
  terminal.note('The chain has no blocks yet; sending a message to create one.')
  const data = new TextEncoder().encode('the first block')
  await own.client
    .send([{ data }], { isFinalAwaited: true, waitTimeoutMs: firstBlockMaxMs })
    .catch((error: unknown) => {
      if (!(error instanceof ClientError && error.status === 403)) throw error
      throw new Failure(
        `${node}: this token may not create the first block; send any message, then try again`,
      )
    })
  return await askOwnNode(node)
}

/** A node refuses a request if a readiness confirmation refers to a block that the node does not have. @throws
 *  NotYet */
function requireConfirmedBlocks(
  request: RequestFile,
  found: readonly FoundSignature[],
  { status, address }: OwnNode,
): void {
  for (const { source, file } of found)
    if (file.kind === 'ready' && file.requestHash === request.hash && file.ready.height > status.finalHeight)
      throw new NotYet(`${source}: refers to block ${file.ready.height}, which ${address} does not have yet`)
}

/** A protocol upgrade halts every validator whose release does not support it, and one operator's approval says nothing
 *  about another's release. So every validator must approve, except those in `--without`. @throws Failure */
function requireForNewRules({
  path,
  file,
  own: { set },
  without,
  silent,
}: {
  readonly path: string
  readonly file: RequestFile
  readonly own: OwnNode
  readonly without: readonly string[]
  readonly silent: readonly ValidatorIndex[]
}): void {
  const { protocol, validators } = file.request
  if (protocol === set.protocol) return
  const left = new Set(without.map((who) => findValidator(set.validators, who)))
  const missing = silent.filter((index) => !left.has(index))
  if (missing.length === 0) return
  const who = missing.map((index) => formatText(validators[index]?.name || `validator ${index}`)).join(', ')
  throw new Failure(
    `${path}: requires protocol ${protocol}, but ${who} have not signed, so their nodes may not support it and would halt; ask them to sign, or list them in --without`,
  )
}

function isOutgoing({ request }: RequestFile, index: ValidatorIndex): boolean {
  return (request.validators[index]?.power ?? 0) === 0
}

/** This home's readiness confirmation, if its key belongs to an incoming validator. */
function ownConfirmation(file: RequestFile, own: OwnNode, home: string): SignatureFile | undefined {
  const { votingSeed } = readVotingKeys(home)
  const index = ownIndex(file, votingSeed)
  if (index === undefined || (file.request.validators[index]?.power ?? 0) === 0) return undefined
  if ((own.set.validators[index]?.power ?? 0) > 0) return undefined
  return confirmReadiness(file, { own, votingSeed, index })
}

/** Confirms readiness at the node's latest final block. @throws Failure while its signing record would keep it from
 *  signing soon. */
function confirmReadiness(
  file: RequestFile,
  {
    own,
    votingSeed,
    index,
  }: { readonly own: OwnNode; readonly votingSeed: Uint8Array; readonly index: number },
): SignatureFile {
  const { status, address } = own
  const { finalHeight, finalBlockId, signing } = status
  const { peerId } = file.request.validators[index] ?? {}
  // Another node's status does not show whether the incoming validator has caught up.
  if (status.peerId !== peerId)
    throw new Failure(
      `${address}: not the incoming validator's node (${peerId}); pass its address with --node`,
    )
  // After every start, a node asks its peers what its key has signed.
  if (signing?.obstacle !== undefined)
    throw new (signing.obstacleCode === 'awaits-others' ? NotYet : Failure)(`${address}: ${signing.obstacle}`)
  const confirmation = { validator: index, time: Date.now(), height: finalHeight, blockId: finalBlockId }
  return signReadiness(file, confirmation, votingSeed)
}

/** Waits until the incoming validators' nodes are connected: they count toward the quorum as soon as the change takes
 *  effect, and their confirmations may be an hour old.
 *  @throws Failure on timeout */
async function waitForIncoming({
  file,
  own: { set, client, status, address },
  without,
  terminal,
}: {
  readonly file: RequestFile
  readonly own: OwnNode
  readonly without: readonly string[]
  readonly terminal: Terminal
}): Promise<void> {
  const { validators } = file.request
  const left = new Set(without.map((who) => findValidator(validators, who)))
  const incoming = validators.filter(
    ({ power, peerId }, index) =>
      power > 0 && (set.validators[index]?.power ?? 0) === 0 && !left.has(index) && peerId !== status.peerId,
  )
  const startedAt = performance.now()
  for (let isReported = false; ; ) {
    const connected = new Set((await client.peers()).map(({ peerId }) => peerId))
    const missing = incoming.filter(({ peerId }) => !connected.has(peerId))
    if (missing.length === 0) return
    const who = missing.map(({ name, peerId }) => formatText(name || peerId)).join(', ')
    const waitedMs = performance.now() - startedAt
    if (waitedMs > incomingMaxMs)
      throw new Failure(
        `${address}: not connected to the node of ${who}; start it, or list it in --without if you know that it is running${status.permissioned === true ? '. This node is permissioned: submit at a node that has every incoming validator on its allowlist' : ''}`,
      )
    if (!isReported && waitedMs > reportAfterMs) {
      terminal.note(`Waiting for the node of ${who}, which must be running before the change takes effect.`)
      isReported = true
    }
    await sleep(pollMs)
  }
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
  for (let reported = ''; ; ) {
    const [state] = await own.client.send([{ data, namespace: validatorsNamespace, timestamp }], {
      isFinalAwaited: true,
      waitTimeoutMs: takenMaxMs,
    })
    if (state?.state === 'final' && state.height !== undefined) return state.height
    requirePossible(path, file, await retryWhileLagging(own.address, terminal, () => askOwnNode(own.address)))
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
  const names = validators
    .filter(({ index, power }) => power > 0 && !isOutgoing(file, index))
    .filter(({ signing }) => signing?.isSigning === false && signing.code !== 'unknown')
    .map(({ index, name }) => formatText(name || `validator ${index}`))
  return names.length === 0
    ? 'too few of the new validators responded in time'
    : `the new validators lack a quorum without ${names.join(', ')}`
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
