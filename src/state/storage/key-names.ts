// Human-readable descriptions of database keys, for error reports.
import { bytesToHex } from '../../core/codec/index.ts'
import { type KeyKind, kinds, metaKeys } from './keys.ts'

/** The fields after the kind byte, with their sizes. A 32-byte field is an id; shorter ones are integers. */
const fields: Record<Exclude<KeyKind, 'meta'>, readonly (readonly [name: string, sizeBytes: number])[]> = {
  blockHead: [['height', 8]],
  blockBatch: [
    ['height', 8],
    ['position', 2],
  ],
  header: [['height', 8]],
  spans: [['height', 8]],
  skipped: [['height', 8]],
  blockIds: [['height', 8]],
  summary: [
    ['height', 8],
    ['level', 1],
  ],
  batchPosition: [['batch', 32]],
  blockHeight: [['block', 32]],
  messagePosition: [
    ['part', 4],
    ['message', 32],
  ],
  messageFilter: [['part', 4]],
  conviction: [['validator', 2]],
  validatorSet: [['height', 8]],
  setLink: [['height', 8]],
  poolBatch: [['batch', 32]],
  frame: [
    ['height', 8],
    ['kind', 1],
    ['view', 4],
    ['validator', 2],
    ['subject', 32],
  ],
  evidence: [
    ['validator', 2],
    ['height', 8],
  ],
  logEntry: [['number', 8]],
  refusal: [['message', 32]],
  refusalOrder: [['number', 8]],
  indexPage: [
    ['level', 1],
    ['segment', 4],
    ['page', 4],
  ],
  // Their keys vary in length.
  namespaceCoverage: [],
  namespaceHead: [],
  namespaceSegment: [],
}

const kindOfByte = new Map(Object.entries(kinds).map(([kind, byte]) => [byte as number, kind as KeyKind]))
const metaNames: ReadonlySet<string> = new Set(Object.values(metaKeys).map(nameOfMeta))

/** Kind of a key; undefined if this code writes no such key. */
export function kindOf(key: Uint8Array): KeyKind | undefined {
  const kind = kindOfByte.get(key[0] ?? 0)
  if (kind === undefined) return undefined
  if (kind === 'meta') return metaNames.has(nameOfMeta(key)) ? kind : undefined
  if (kind.startsWith('namespace')) return kind
  const sizeBytes = fields[kind].reduce((sum, [, size]) => sum + size, 1)
  return key.length === sizeBytes ? kind : undefined
}

/** A key's kind and fields, such as `block batch (height 5, position 0)`. */
export function describeKey(key: Uint8Array): string {
  const kind = kindOf(key)
  if (kind === undefined) return `unknown key (${bytesToHex(key)})`
  if (kind === 'meta') return `meta (${nameOfMeta(key)})`
  if (kind.startsWith('namespace')) return `${wordsOf(kind)} (${bytesToHex(key)})`
  let at = 1
  const parts = fields[kind].map(([name, sizeBytes]) => {
    const field = bytesToHex(key.subarray(at, at + sizeBytes))
    at += sizeBytes
    return `${name} ${sizeBytes === 32 ? field : BigInt(`0x${field}`)}`
  })
  return `${wordsOf(kind)} (${parts.join(', ')})`
}

function nameOfMeta(key: Uint8Array): string {
  return Buffer.from(key.subarray(1)).toString('latin1')
}

/** `blockHead` → `block head`. */
function wordsOf(kind: KeyKind): string {
  return kind.replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`)
}
