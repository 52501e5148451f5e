// Asks one peer for something that is checked here: a peer that does not answer is passed over, and one that answers
// wrongly is reported. Its callers decide whom to ask, and when again.
import type { FinalBlock, SetRules } from '../../codec/index.ts'
import { sha256 } from '../../crypto/native/index.ts'
import { InvariantBroken } from '../../util/assert.ts'
import { batchesHash } from '../../sequencing/index.ts'
import { StorageError } from '../../storage/index.ts'
import type { Height, PeerId } from '../../types/index.ts'
import { OtherHistory } from '../blocks/trusted-block.ts'
import type { Log, Transport, Verifier } from '../ports.ts'

/** Thrown for an answer that no honest peer gives. */
export class WrongAnswer extends Error {}

/** Errors of this node, which no other peer can help. */
const ownErrors = [StorageError, OtherHistory, InvariantBroken]

/** Returns what `ask` makes of the peer's answer; undefined if the peer fails, or answers wrongly. Rejects only with errors
 *  of this node.
 *  @param what names the wanted thing in the log and in the report. */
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
    else log.debug({ peer, error }, `a peer did not send ${what}`)
    return undefined
  }
}

/** Asks for the block of one height and checks its finalization and signatures. Its batches may still be others
 *  (`demandWhole`). Resolves with undefined if the peer does not have the block. @throws WrongAnswer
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

/** @throws WrongAnswer if the block came with other batches than its header names. */
export function demandWhole(final: FinalBlock): void {
  if (!isWhole(final)) throw new WrongAnswer('its batches are not those of its header')
}

/** The finalization vouches for the header, and the header for the batches and their order. */
export function isWhole({ block, batches }: FinalBlock): boolean {
  const ids = batches.map(({ id }) => id)
  return batchesHash(ids, sha256) === block.header.batchesHash
}
