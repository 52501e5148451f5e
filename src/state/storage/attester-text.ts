// The format of attesters.json, which a node keeps (node/process/attester-file.ts) and a backup verifies.
import {
  type BindingsAndLists,
  decodeBindingsAndLists,
  encodeBindingsAndLists,
} from '../../core/codec/index.ts'
import { sha256Hex } from '../../core/crypto/native/index.ts'
import type { Hash } from '../../core/types/index.ts'

type StoredAttesters = BindingsAndLists & {
  readonly signed?: readonly Omit<BindingsAndLists['lists'][number], 'attestations'>[]
}

export function attestersText({ signed = [], ...kept }: StoredAttesters, genesisHash: Hash): string {
  const lists = signed.map((list) => ({ ...list, attestations: [] }))
  return `${JSON.stringify({ genesisHash, ...encoded(kept), signed: encoded({ cards: [], lists }) })}\n`
}

/** @throws if the text is damaged, or of another chain. */
export function attestersIn(text: string, genesisHash: Hash): StoredAttesters {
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
