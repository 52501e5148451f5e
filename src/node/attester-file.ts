// Persists the data for attesting blocks to Ethereum (docs/reference/attesting.md): the validators' bindings to their Ethereum
// addresses, and the signed lists of attesters. The file is outside the database, because repairing damage and
// state sync both replace the database. Peers have the same data, so a missing or damaged file is not fatal.
// But a list that every node has lost cannot be signed again, so a file that was not read is never overwritten.
import { rename } from 'node:fs/promises'
import { type BindingsAndLists, decodeBindingsAndLists, encodeBindingsAndLists } from '../codec/index.ts'
import { sha256Hex } from '../crypto/native/index.ts'
import type { AttesterStore, Log } from '../replica/ports.ts'
import { isIoError } from '../storage/index.ts'
import { behindLinks, freeName, readIfThere, replaceFile } from '../storage/whole-file.ts'
import type { Hash } from '../types/index.ts'
import { errorMessage } from '../util/errors.ts'

/** @throws ReadFailure for an I/O error. */
export async function openAttesterFile(
  path: string,
  genesisHash: Hash,
  log: Pick<Log, 'warn'>,
): Promise<AttesterStore> {
  let known: BindingsAndLists = { cards: [], lists: [] }
  try {
    const file = await readIfThere(path)
    if (file !== undefined) known = contentOf(file.toString(), genesisHash)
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
    save: (kept) => {
      const bytes = encodeBindingsAndLists(kept)
      const stored = { genesisHash, sha256: sha256Hex(bytes), content: Buffer.from(bytes).toString('base64') }
      return replaceFile(path, Buffer.from(`${JSON.stringify(stored)}\n`))
    },
  }
}

function contentOf(text: string, genesisHash: Hash): BindingsAndLists {
  const stored = JSON.parse(text) as Record<string, unknown>
  const bytes = Buffer.from(String(stored.content), 'base64')
  if (stored.genesisHash !== genesisHash) throw new Error('it belongs to another chain')
  if (stored.sha256 !== sha256Hex(bytes)) throw new Error('it is corrupted')
  const decoded = decodeBindingsAndLists(bytes, Number.POSITIVE_INFINITY)
  if (!decoded.ok) throw new Error(decoded.reason)
  return decoded.value
}
