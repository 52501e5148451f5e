// The database's key schema. A key is one kind byte followed by fixed-width fields. Integers are big-endian, so
// iteration is in height order; ids are 32 raw bytes.
import type { BatchId, BlockId, Height, MessageId, ValidatorIndex, View } from '../../core/types/index.ts'

/** The format that this code writes. Format 9 adds the submission log, whose messages an older release would lose.
 *  Format 8 keeps the message index in sorted runs (message-index/) and large values in files (value-files.ts). Format 7
 *  added a checksum to every value (checked-store.ts). */
export const formatVersion = 9
/** The oldest format that this code reads. Format 6 is format 5 plus the key kinds that appear with a chain's first
 *  validator set change. */
export const oldestFormat = 5

// Values marked "checksummed" end in a checksum (checksummed.ts). All others are derived from the blocks and get their
// checksum from checked-store.ts.
export const kinds = {
  /** name (ASCII) → see `metaKeys`. */
  meta: 0x01,

  // The chain. Blocks are immutable; a node may prune the oldest (pruning.ts).
  /** height u64 → block, finalization and batch count: the start of `encodeFinalBlock`. */
  blockHead: 0x10,
  /** height u64 · position u16 → a batch of the block, encoded as in `encodeFinalBlock`. */
  blockBatch: 0x11,
  /** height u64 → the encoded header. */
  header: 0x12,
  /** height u64 → byte range of each sequenced message in its batch: position u16 · start u32 · end u32. */
  spans: 0x13,
  /** height u64 → each skipped message: batch u16 · message u32. */
  skipped: 0x14,
  /** height u64 → the block's batch and message ids (`encodeBlockIds`), in a chain with eras. Retained for a
   *  while after the block is pruned. */
  blockIds: 0x15,
  /** height u64 · level u8 → a record of the namespace summaries that the block closes (src/core/chain/summaries.ts): its
   *  extra leaves at level 0, and otherwise a table; checksummed. */
  summary: 0x16,
  /** batch id → height u64 · position u16. */
  batchPosition: 0x18,
  /** block id → height u64. */
  blockHeight: 0x19,
  // 0x1a was used before format 4.
  /** validator u16 → height u64 of the block that convicted it. */
  conviction: 0x1b,
  /** Before format 8: part u32 · message id → height u64 · index u32, one pair for each occurrence of the message. A
   *  part is a section of the old message index. */
  messagePosition: 0x1c,
  /** Before format 8: part u32 → the part's Bloom filter, once the part is full; checksummed. */
  messageFilter: 0x1d,

  /** height u64 → the validator set that takes effect there (`ValidatorSet.bytes`); none for the genesis set. */
  validatorSet: 0x1e,
  /** height u64 at which a validator set takes effect → header and finalization of the preceding block, each with a
   *  length prefix. Stored once that block is pruned. */
  setLink: 0x1f,

  // 0x20 to 0x22 were used before format 3.

  // The current height's consensus state, and the mempool.
  /** batch id → receivedAt u64 · pinned u8 · the batch as in blockBatch; checksummed. */
  poolBatch: 0x30,
  /** height u64 · kind u8 · view u32 · validator u16 · subject 32 → encoded frame, checksummed. Deleted when the height
   *  is final. */
  frame: 0x31,
  /** validator u16 · height u64 → encoded evidence; checksummed. */
  evidence: 0x32,
  /** number u64 → receivedAt u64 · count u32 · messages as in a batch: an entry of the submission log; checksummed. */
  logEntry: 0x33,
  /** message id → number u64 · state u8 · height u64 · reason (UTF-8), for a message that can never be in the chain;
   *  checksummed. */
  refusal: 0x40,
  /** number u64 → message id, in the order of the refusals, so that the oldest can be deleted; checksummed. */
  refusalOrder: 0x41,

  // The namespace index (namespaces/records.ts). All checksummed.
  /** The heights that the positions cover. Longer keys of this kind hold the totals (namespaces/totals.ts), which
   *  release 0.3.0 therefore accepts and leaves alone:
   *  - 1 → the heights that the totals cover
   *  - 2 · namespace → its messages and bytes in its newest blocks
   *  - 3 · length u8 · namespace · number u32 → the same for older blocks */
  namespaceCoverage: 0x50,
  /** namespace (UTF-8) → the positions of its newest messages. */
  namespaceHead: 0x51,
  /** length u8 · namespace · height u64 · index u32 → the positions of the namespace's older messages, up to the
   *  position in the key. */
  namespaceSegment: 0x52,

  /** level u8 · segment u32 · page u32 → a page of the message index (message-index/). */
  indexPage: 0x70,
} as const

export type KeyKind = keyof typeof kinds
export type NamespaceKind = Extract<KeyKind, `namespace${string}`>
type HeightKind = 'blockHead' | 'header' | 'spans' | 'skipped' | 'blockIds' | 'validatorSet' | 'setLink'

/** Singleton keys. */
export const metaKeys = {
  /** u32: the database's `formatVersion`. */
  format: metaKey('format'),
  /** A checksummed copy of the format version, since format 7. */
  formatAgain: metaKey('format-again'),
  /** u64: the first height from which all block entries have checksums; checksummed. */
  checkedFrom: metaKey('checked-from'),
  /** Genesis hash, 32 bytes. */
  genesis: metaKey('genesis'),
  /** height u64 · block id of the last final block; absent while that is genesis. */
  tip: metaKey('tip'),
  /** u64: height of the first complete block, if not 1. */
  firstHeight: metaKey('first-height'),
  /** A digest of the validator sets up to `firstHeight`, if this node has verified them all itself before it pruned
   *  their blocks. */
  ownSets: metaKey('own-sets'),
  /** Before format 8, u64: the first part of the message index, if that is not 0. */
  firstPart: metaKey('first-part'),
  /** The segments of the message index (message-index/manifest.ts); absent while it is empty. */
  indexManifest: metaKey('index-manifest'),
  /** u64: sequence number of this validator's latest signature that anything in the database depends on;
   *  checksummed. */
  signingNumber: metaKey('signing-number'),
  /** The trie's last complete checkpoint (src/core/trie/checkpoint.ts); absent until one is saved; checksummed. */
  trieCheckpoint: metaKey('trie-checkpoint'),
  /** Legacy JSON list of peers' last known addresses, checksummed. Superseded by a file (peers.ts). */
  peers: metaKey('peers'),
}

export function heightKey(kind: HeightKind, height: Height): Uint8Array {
  const key = newKey(kinds[kind], 8)
  writeU64(key, 1, height)
  return key
}

export function blockBatchKey(height: Height, position: number): Uint8Array {
  const key = newKey(kinds.blockBatch, 8 + 2)
  writeU64(key, 1, height)
  key.writeUInt16BE(position, 9)
  return key
}

export function summaryKey(height: Height, level: number): Uint8Array {
  const key = newKey(kinds.summary, 8 + 1)
  writeU64(key, 1, height)
  key.writeUInt8(level, 9)
  return key
}

export function batchPositionKey(id: BatchId): Uint8Array {
  return idKey(kinds.batchPosition, id)
}

export function blockHeightKey(id: BlockId): Uint8Array {
  return idKey(kinds.blockHeight, id)
}

export function messagePositionKey(part: number, id: MessageId): Uint8Array {
  const key = newKey(kinds.messagePosition, 4 + 32)
  key.writeUInt32BE(part, 1)
  writeId(key, 5, id)
  return key
}

export function indexPageKey(level: number, segment: number, page: number): Uint8Array {
  const key = newKey(kinds.indexPage, 1 + 4 + 4)
  key.writeUInt8(level, 1)
  key.writeUInt32BE(segment, 2)
  key.writeUInt32BE(page, 6)
  return key
}

export function convictionKey(validator: ValidatorIndex): Uint8Array {
  const key = newKey(kinds.conviction, 2)
  key.writeUInt16BE(validator, 1)
  return key
}

export function poolBatchKey(id: BatchId): Uint8Array {
  return idKey(kinds.poolBatch, id)
}

/** Fields that distinguish the frames of a height. */
export interface FramePosition {
  readonly height: Height
  /** u8, see frames.ts. */
  readonly kind: number
  readonly view: View
  readonly validator: ValidatorIndex
  /** 32 bytes in hex that identify the frame's block or content; zeros if it has none. */
  readonly subject: string
}

export function frameKey({ height, kind, view, validator, subject }: FramePosition): Uint8Array {
  const key = newKey(kinds.frame, 8 + 1 + 4 + 2 + 32)
  writeU64(key, 1, height)
  key.writeUInt8(kind, 9)
  key.writeUInt32BE(view, 10)
  key.writeUInt16BE(validator, 14)
  writeId(key, 16, subject)
  return key
}

/** The height in a key of `frameKey` or `heightKey`. */
export function heightOfKey(key: Uint8Array): Height {
  return readU64(key, 1)
}

export function evidenceKey(validator: ValidatorIndex, height: Height): Uint8Array {
  const key = newKey(kinds.evidence, 2 + 8)
  key.writeUInt16BE(validator, 1)
  writeU64(key, 3, height)
  return key
}

export function refusalKey(id: MessageId): Uint8Array {
  return idKey(kinds.refusal, id)
}

export function refusalOrderKey(number: number): Uint8Array {
  return numberKey(kinds.refusalOrder, number)
}

export function logEntryKey(number: number): Uint8Array {
  return numberKey(kinds.logEntry, number)
}

/** The number in a key of `refusalOrderKey` or `logEntryKey`. */
export function numberOfKey(key: Uint8Array): number {
  return readU64(key, 1)
}

/** The range of all keys of a kind. */
export function allOf(kind: KeyKind): { gte: Uint8Array; lt: Uint8Array } {
  return { gte: Uint8Array.of(kinds[kind]), lt: Uint8Array.of(kinds[kind] + 1) }
}

function metaKey(name: string): Uint8Array {
  return Uint8Array.from([kinds.meta, ...Buffer.from(name, 'ascii')])
}

function numberKey(kind: number, number: number): Uint8Array {
  const key = newKey(kind, 8)
  writeU64(key, 1, number)
  return key
}

function idKey(kind: number, id: string): Uint8Array {
  const key = newKey(kind, 32)
  writeId(key, 1, id)
  return key
}

/** Allocates a key without initializing it: the caller must write every byte after the first. */
function newKey(kind: number, sizeBytes: number): Buffer {
  const key = Buffer.allocUnsafe(1 + sizeBytes)
  key[0] = kind
  return key
}

function writeId(key: Buffer, at: number, id: string): void {
  if (id.length !== 64 || key.write(id, at, 'hex') !== 32) throw new RangeError('an id has 64 hex digits')
}

function writeU64(key: Buffer, at: number, value: number): void {
  if (!Number.isSafeInteger(value) || value < 0) throw new RangeError(`${value} is not a height or number`)
  key.writeUInt32BE(Math.floor(value / 2 ** 32), at)
  key.writeUInt32BE(value % 2 ** 32, at + 4)
}

function readU64(key: Uint8Array, at: number): number {
  const view = new DataView(key.buffer, key.byteOffset, key.byteLength)
  return view.getUint32(at) * 2 ** 32 + view.getUint32(at + 4)
}
