// Sends one peer a request whose response is verified locally. An unresponsive peer is skipped, and one that responds
// incorrectly is reported. Peer selection and retries are up to the caller.
import type { FinalBlock, HeaderWithIds, SetRules } from '../../../core/codec/index.ts'
import { merkleRootOfIds, sha256 } from '../../../core/crypto/native/index.ts'
import { InvariantBroken } from '../../../util/assert.ts'
import { batchesHash } from '../../../core/sequencing/index.ts'
import { StorageError } from '../../../state/storage/index.ts'
import type { Header, Height, PeerId, SetLink } from '../../../core/types/index.ts'
import { logFailure } from '../failed-requests.ts'
import type { Log, Transport, Verifier } from '../ports.ts'
import { type Checked, type Judged, OtherHistory } from '../trust/facts.ts'
import type { LinkFollower } from '../trust/links.ts'

/** Thrown for a response that no honest peer would send. */
export class WrongAnswer extends Error {}

/** Local errors, for which trying another peer does not help. */
const ownErrors = [StorageError, OtherHistory, InvariantBroken]

/** Returns the result of `ask`, or undefined if the peer fails or responds incorrectly. Rejects only with local errors.
 *  @param what describes the requested item in the log and the peer report. */
export async function askPeer<T>(
  { transport, log }: { readonly transport: Pick<Transport, 'reportPeer'>; readonly log: Log },
  { peer, what }: { readonly peer: PeerId; readonly what: string },
  ask: () => Promise<T>,
): Promise<T | undefined> {
  try {
    return await ask()
  } catch (error) {
    if (ownErrors.some((kind) => error instanceof kind)) throw error
    if (error instanceof WrongAnswer) transport.reportPeer(peer, `${what}: ${error.message}`)
    else logFailure(log, { peer, error }, `a peer did not send ${what}`)
    return undefined
  }
}

/** The accepted value; undefined for something unrelated. @throws WrongAnswer */
export function unlessInvalid<Value>(judged: Checked<Value>): Value
export function unlessInvalid<Value>(judged: Judged<Value>): Value | undefined
export function unlessInvalid<Value>(judged: Judged<Value>): Value | undefined {
  if (judged.kind === 'invalid') throw new WrongAnswer(judged.reason)
  return judged.kind === 'accepted' ? judged.value : undefined
}

/** Feeds a chain the links of one source, for as long as they extend it. @throws WrongAnswer */
export async function followLinks(
  chain: LinkFollower<unknown>,
  linksAfter: (height: Height) => Promise<readonly SetLink[]>,
): Promise<void> {
  for (let isExtended = true; isExtended && chain.linksAfter !== undefined;) {
    const links = await linksAfter(chain.linksAfter)
    isExtended = links.filter((link) => unlessInvalid(chain.follow(link)) !== undefined).length > 0
  }
}

/** Requests the block at one height and verifies its finalization and signatures, but not that its batches match the
 *  header (`requireWhole`). Resolves to undefined if the peer does not have the block.
 *  @throws WrongAnswer
 *  @param rules as in `verifyFinalBlock`. */
export async function askForBlock(
  {
    transport,
    verifier,
  }: {
    readonly transport: Pick<Transport<'blocks'>, 'ask'>
    readonly verifier: Pick<Verifier, 'verifyFinalBlock'>
  },
  { peer, height, rules }: { readonly peer: PeerId; readonly height: Height; readonly rules?: SetRules },
): Promise<FinalBlock | undefined> {
  for await (const final of transport.ask(peer, 'blocks', { from: height, count: 1 })) {
    const verified = verifier.verifyFinalBlock(final, rules)
    if (!verified.ok) throw new WrongAnswer(verified.detail)
    return final
  }
  return undefined
}

/** @throws WrongAnswer if the block's batches do not match its header. */
export function requireWhole(final: FinalBlock): void {
  if (!isWhole(final)) throw new WrongAnswer('its batches are not those of its header')
}

/** Whether the batches and their order match the header, which the finalization authenticates. */
export function isWhole({ block, batches }: FinalBlock): boolean {
  const ids = batches.map(({ id }) => id)
  return batchesHash(ids, sha256) === block.header.batchesHash
}

/** @throws WrongAnswer if the batch and message ids do not match the header. */
export function requireIds({ batchIds, messageIds }: HeaderWithIds, header: Header): void {
  if (batchesHash(batchIds, sha256) !== header.batchesHash) throw new WrongAnswer('other batches')
  if (messageIds.length !== header.messageCount || merkleRootOfIds(messageIds) !== header.sequenceRoot)
    throw new WrongAnswer('other messages')
}
