// Decodes the headers in proofs.
import { bytesToHex, decodeHeader, maxHeaderBytes } from '../core/codec/index.ts'
import type { BlockId, Header } from '../core/types/index.ts'
import { base64Of } from './json.ts'
import { ensure } from './refusals.ts'
import type { Trust } from './trust.ts'

/** A header whose bytes hash to `id`. */
export interface ProvenHeader {
  readonly id: BlockId
  readonly header: Header
}

/** Reads a header of this chain without checking its validator set. */
export function decodedHeader(trust: Trust, value: unknown): ProvenHeader {
  const bytes = base64Of(value, maxHeaderBytes, 'header')
  const decoded = decodeHeader(bytes)
  ensure(decoded.ok, 'bad-header', decoded.ok ? undefined : decoded.reason)
  const header = decoded.value
  ensure(header.height >= 1, 'bad-header', 'genesis has no header')
  ensure(header.chainId === trust.genesis.chainId, 'other-chain', header.chainId)
  return { id: bytesToHex(trust.sha256(bytes)) as BlockId, header }
}
