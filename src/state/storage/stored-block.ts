// Reads a stored block entry by entry, for `diseq check`. A damaged entry is reported and does not prevent reading the
// others.
import {
  type Decoded,
  decodeBatch,
  decodeFinalBlock,
  type FinalBlock,
  type FrameContext,
} from '../../core/codec/index.ts'
import type { Batch, Height } from '../../core/types/index.ts'
import { encodeStoredBatch, openStoredBatch } from './block-records.ts'
import { checked } from './checked-store.ts'
import { isDamage } from './errors.ts'
import { describeKey } from './key-names.ts'
import type { KeyValueStore } from './key-value.ts'
import { allOf, blockBatchKey, heightKey } from './keys.ts'

export interface StoredPieces {
  /** Block and finalization, without batches; undefined if the key is absent. The batch count is not checked. */
  readonly head: { readonly name: string; readonly final: Decoded<FinalBlock> | undefined }
  /** The stored batches, in the order of their keys. */
  readonly batches: readonly { readonly name: string; readonly batch: Decoded<Batch> }[]
  /** Whether the header entry exists, which shows that the block was stored. */
  readonly hasHeader: boolean
}

const countBytes = 4

/** Reads the pieces of the block at `height`. */
export async function readPieces(
  store: KeyValueStore,
  height: Height,
  context: FrameContext,
): Promise<StoredPieces> {
  const { raw } = checked(store)
  const headKey = heightKey('blockHead', height)
  const stored = raw.get(headKey)
  const batches: { name: string; batch: Decoded<Batch> }[] = []
  const range = { gte: blockBatchKey(height, 0), lt: blockBatchKey(height + 1, 0) }
  // Read one more batch than a block may have, which is enough to detect an extra key.
  for await (const [key, value] of raw.iterate({ ...range, limit: context.limits.maxBlockBatches + 1 })) {
    const bytes = wholeValue(store, key, value)
    batches.push({ name: describeKey(key), batch: bytes.ok ? readStoredBatch(bytes.value, context) : bytes })
  }
  const head = stored && wholeValue(store, headKey, stored)
  const final = head?.ok === true ? readHead(head.value, context) : head
  const hasHeader = raw.get(heightKey('header', height)) !== undefined
  return { head: { name: describeKey(headKey), final }, batches, hasHeader }
}

/** Height of the first or last stored block; 0 if there is none. A key counts only if its value is a block of that height,
 *  because one flipped bit can produce an absurd height. */
export async function storedHeight(
  store: KeyValueStore,
  context: FrameContext,
  end: 'first' | 'last',
): Promise<Height> {
  for await (const [key, stored] of checked(store).raw.iterate({
    ...allOf('blockHead'),
    reverse: end === 'last',
  })) {
    const head = wholeValue(store, key, stored)
    const final = head.ok ? readHead(head.value, context) : head
    if (!final.ok) continue
    const { height } = final.value.block.header
    if (Buffer.compare(key, heightKey('blockHead', height)) === 0) return height
  }
  return 0
}

/** The value of an entry without its checksum. */
function wholeValue(store: KeyValueStore, key: Uint8Array, stored: Uint8Array): Decoded<Uint8Array> {
  try {
    return { ok: true, value: checked(store).valueOf(key, stored) }
  } catch (error) {
    if (isDamage(error)) return { ok: false, reason: 'checksum mismatch' }
    throw error
  }
}

function readHead(stored: Uint8Array, context: FrameContext): Decoded<FinalBlock> {
  if (stored.length < countBytes) return { ok: false, reason: 'truncated' }
  return decodeFinalBlock(stored.slice().fill(0, stored.length - countBytes), context)
}

/** Decodes a batch in the form of `encodeStoredBatch`. */
export function readStoredBatch(stored: Uint8Array, context: FrameContext): Decoded<Batch> {
  const opened = openStoredBatch(stored)
  const isWhole = Buffer.compare(encodeStoredBatch(opened), stored) === 0
  return isWhole ? decodeBatch(opened, context) : { ok: false, reason: 'length mismatch' }
}
