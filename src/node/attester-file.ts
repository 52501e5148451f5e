// Persists the data for attesting blocks to Ethereum (docs/reference/attesting.md): the validators' bindings to their Ethereum
// addresses, and the signed lists of attesters. The file is outside the database, because repairing damage and
// state sync both replace the database. Peers have the same data, so a missing or damaged file is not fatal.
// But a list that every node has lost cannot be signed again, so a file that was not read is never overwritten.
import { rename } from 'node:fs/promises'
import { type BindingsAndLists, decodeBindingsAndLists, encodeBindingsAndLists } from '../codec/index.ts'
import { sha256Hex } from '../crypto/native/index.ts'
import type { AttesterStore, Log, StoredAttesters } from '../replica/ports.ts'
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
  let known: StoredAttesters = { cards: [], lists: [] }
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
    save: ({ signed = [], ...kept }) => {
      const lists = signed.map((list) => ({ ...list, attestations: [] }))
      const stored = { genesisHash, ...encoded(kept), signed: encoded({ cards: [], lists }) }
      return replaceFile(path, Buffer.from(`${JSON.stringify(stored)}\n`))
    },
  }
}

function contentOf(text: string, genesisHash: Hash): StoredAttesters {
  const stored = JSON.parse(text) as Encoded & { readonly genesisHash: unknown; readonly signed?: Encoded }
  if (stored.genesisHash !== genesisHash) throw new Error('it belongs to another chain')
  // Release 0.9.0 and earlier did not store the signed lists.
  const signed = stored.signed === undefined ? [] : decoded(stored.signed).lists
  return { ...decoded(stored), ...(signed.length > 0 && { signed }) }
}

interface Encoded {
  readonly sha256: unknown
  readonly content: unknown
}

function encoded(kept: BindingsAndLists): Encoded {
  const bytes = encodeBindingsAndLists(kept)
  return { sha256: sha256Hex(bytes), content: Buffer.from(bytes).toString('base64') }
}

function decoded({ sha256, content }: Encoded): BindingsAndLists {
  const bytes = Buffer.from(String(content), 'base64')
  if (sha256 !== sha256Hex(bytes)) throw new Error('it is corrupted')
  const result = decodeBindingsAndLists(bytes, Number.POSITIVE_INFINITY)
  if (!result.ok) throw new Error(result.reason)
  return result.value
}
