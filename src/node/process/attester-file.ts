// Persists the data for attesting blocks to Ethereum (docs/reference/attesting.md): the validators' bindings to their Ethereum
// addresses, and the signed lists of attesters. The file is outside the database, because repairing damage and
// state sync both replace the database. Peers have the same data, so a missing or damaged file is not fatal.
// But a list that every node has lost cannot be signed again, so a file that was not read is never overwritten.
import { rename } from 'node:fs/promises'
import type { AttesterStore, Log, StoredAttesters } from '../replica/ports.ts'
import { attestersIn, attestersText, isIoError } from '../../state/storage/index.ts'
import { behindLinks, freeName, readIfThere, replaceFile } from '../../state/storage/whole-file.ts'
import type { Hash } from '../../core/types/index.ts'
import { errorMessage } from '../../util/errors.ts'

/** @throws ReadFailure for an I/O error. */
export async function openAttesterFile(
  path: string,
  genesisHash: Hash,
  log: Pick<Log, 'warn'>,
): Promise<AttesterStore> {
  let known: StoredAttesters = { cards: [], lists: [] }
  try {
    const file = await readIfThere(path)
    if (file !== undefined) known = attestersIn(file.toString(), genesisHash)
  } catch (error) {
    if (isIoError(error)) throw error
    const kept = freeName(`${behindLinks(path)}.damaged`)
    await rename(behindLinks(path), kept)
    log.warn(
      { path, kept, reason: errorMessage(error) },
      'cannot read the attester lists; requesting them from peers',
    )
  }
  return {
    known,
    save: (kept) => replaceFile(path, Buffer.from(attestersText(kept, genesisHash))),
  }
}
