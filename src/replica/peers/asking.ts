// Sends one peer a request whose response is verified locally. An unresponsive peer is skipped, and one that responds
// incorrectly is reported. Peer selection and retries are up to the caller.
import type { FinalBlock, SetRules } from '../../codec/index.ts'
import { sha256 } from '../../crypto/native/index.ts'
import { InvariantBroken } from '../../util/assert.ts'
import { batchesHash } from '../../sequencing/index.ts'
import { StorageError } from '../../storage/index.ts'
import type { Checkpoint, Height, PeerId } from '../../types/index.ts'
import { logFailure } from '../failed-requests.ts'
import type { Log, Transport, Verifier } from '../ports.ts'

/** Thrown for a response that no honest peer would send. */
export class WrongAnswer extends Error {}

/** The node's chain or its checkpoint is wrong, and only the operator can decide which. */
export class OtherHistory extends Error {
  override readonly name = 'OtherHistory'
  readonly code = 'other-history'

  constructor({ height, blockId }: Pick<Checkpoint, 'height' | 'blockId'>, found: string) {
    super(
      `the checkpoint has block ${blockId} at height ${height}, but ${found}; confirm it with a trusted operator, then remove the checkpoint if it is wrong, or else this home's "database" directory and any "database.damaged"`,
    )
  }
}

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
