// Pruning of old blocks. Blocks at or above `KeptFrom.whole` stay in full. Blocks from `KeptFrom.ids`
// to `whole - 1` keep only their headers and their batch and message ids. The result is the same data that state sync
// produces (era-base.ts). Pruning starts by advancing the chain's first height, so after a crash the next run deletes
// whatever is left. Damage to the data that it deletes does not stop it.
import { sha256Hex } from '../../core/crypto/native/index.ts'
import type { BatchId, BlockId, Height, KeptFrom } from '../../core/types/index.ts'
import { batchCountOf, openStoredBatch, readBlockIds } from './block-records.ts'
import { type CheckedStore, checked } from './checked-store.ts'
import { corrupted, unlessDamaged } from './errors.ts'
import type { KeyRange, KeyValueStore, WriteOperation } from './key-value.ts'
import {
  allOf,
  batchPositionKey,
  blockBatchKey,
  blockHeightKey,
  heightKey,
  heightOfKey,
  kinds,
  metaKeys,
  summaryKey,
} from './keys.ts'
import type { MessageIndex } from './message-index/message-index.ts'
import { decodeBatchPosition, decodeNumber, encodeNumber } from './records.ts'
import { keepOwnSets, putLinkProof, readLinkProof } from './set-records.ts'

/** Operations per write, so that other writes can run in between. */
const operationsMax = 2_000
/** Blocks that are deleted and compacted together. This bounds each compaction and the life of each iterator, which keeps
 *  deleted tables on disk, so an old archive regains its space as it goes. */
const defaultSliceBlocks = 2 ** 17
/** Entries that are compacted at most for each deleted one, in the ranges whose keys are ids. */
const compactedPerDeleted = 4

type Bounds = Pick<KeyRange, 'gte' | 'lt'>

/** Height of a store's first complete block. */
export function readFirstHeight(store: KeyValueStore): Height {
  return decodeFirstHeight(checked(store).get(metaKeys.firstHeight))
}

export function decodeFirstHeight(stored: Uint8Array | undefined): Height {
  return stored === undefined ? 1 : decodeNumber(stored, 'height of the first block')
}

/** Operations that advance the chain's first height. Once they are written, no block below that height is read. */
export async function operationsToBegin(
  store: KeyValueStore,
  { whole }: Pick<KeptFrom, 'whole'>,
): Promise<WriteOperation[]> {
  const operations = await keepOwnSets(store, { firstHeight: readFirstHeight(store), whole })
  for await (const [key] of store.iterate({
    ...allOf('validatorSet'),
    lt: heightKey('validatorSet', whole + 1),
  })) {
    const from = heightOfKey(key)
    const proof = readLinkProof(store, from)
    if (proof === undefined)
      throw corrupted(`block ${from - 1}`, 'it is missing, but is needed to prove a validator set')
    operations.push(putLinkProof(from, proof))
  }
  operations.push({ type: 'put', key: metaKeys.firstHeight, value: encodeNumber(whole) })
  return operations
}

/** Incrementally deletes the data below the `KeptFrom` bounds. @yields the number of blocks left, after each write. */
export async function* deleteOlder(
  store: KeyValueStore,
  messages: MessageIndex,
  options: KeptFrom & { readonly tip: Height; readonly sliceBlocks?: number | undefined },
): AsyncGenerator<number, void> {
  const { whole, ids, tip, sliceBlocks = defaultSliceBlocks } = options
  const oldest = await firstKey(store, { ...allOf('header'), lt: heightKey('header', ids) })
  let from = oldest === undefined ? ids : heightOfKey(oldest)
  do {
    const to = Math.min(from + sliceBlocks, whole)
    const slice = { whole: to, ids: Math.min(to, ids) }
    for await (const _ of deleteSlice(store, messages, slice)) yield whole - from
    for (const range of idRanges({ from, to: slice.ids, tip })) {
      await store.compact?.(range)
      yield whole - from
    }
    from = to
  } while (from < whole)
}

async function* deleteSlice(
  store: KeyValueStore,
  messages: MessageIndex,
  { whole, ids }: KeptFrom,
): AsyncGenerator<void, void> {
  // In ascending height order, deleting each block's entries together.
  yield* inPieces(store, operationsOfGone(checked(store), ids))
  yield* inPieces(store, operationsOfContent(checked(store), whole))
  const summaries = { gte: allOf('summary').gte, lt: summaryKey(whole, 0) }
  yield* inPieces(store, operationsToDelete(checked(store), summaries))
  yield* messages.prune(ids)
  for (const range of [
    { gte: allOf('blockHead').gte, lt: heightKey('blockHead', whole) },
    { gte: allOf('blockBatch').gte, lt: blockBatchKey(whole, 0) },
    { gte: allOf('header').gte, lt: heightKey('header', ids) },
    { gte: allOf('spans').gte, lt: heightKey('spans', whole) },
    { gte: allOf('skipped').gte, lt: heightKey('skipped', whole) },
    { gte: allOf('blockIds').gte, lt: heightKey('blockIds', ids) },
    summaries,
    ...(await retiredPages(store)),
  ]) {
    await store.compact?.(range)
    yield
  }
}

/** The range before the oldest page of each level of the message index. */
async function retiredPages(store: KeyValueStore): Promise<Bounds[]> {
  const ranges: Bounds[] = []
  for (let rest = allOf('indexPage'); ;) {
    const first = await firstKey(store, rest)
    ranges.push({ gte: rest.gte, lt: first ?? rest.lt })
    const level = first?.[1] ?? 0xff
    if (level === 0xff) return ranges
    rest = { ...rest, gte: Uint8Array.of(kinds.indexPage, level + 1) }
  }
}

/** What to compact after deleting the ids of the blocks from `from` to `to - 1`. Ids are uniformly distributed, so reaching
 *  them all would rewrite those of every retained block. Successive calls take turns through equal parts instead. */
function idRanges({ from, to, tip }: Record<'from' | 'to' | 'tip', Height>): Bounds[] {
  const count = to - from
  if (count <= 0) return []
  const prefixes = 2 ** 16
  let parts = 1
  while (parts < prefixes && parts * compactedPerDeleted * count < tip - to) parts *= 2
  const part = Math.floor(from / count) % parts
  return [kinds.batchPosition, kinds.blockHeight].map((kind) => {
    const startOf = (at: number) => {
      const prefix = (at * prefixes) / parts
      return at === parts ? Uint8Array.of(kind + 1) : Uint8Array.of(kind, prefix >> 8, prefix & 0xff)
    }
    return { gte: startOf(part), lt: startOf(part + 1) }
  })
}

async function firstKey(store: KeyValueStore, range: Bounds): Promise<Uint8Array | undefined> {
  const [key] = await Array.fromAsync(checked(store).keys({ ...range, limit: 1 }))
  return key
}

async function* inPieces(
  store: KeyValueStore,
  groups: AsyncIterable<readonly WriteOperation[]>,
): AsyncGenerator<void, void> {
  let operations: WriteOperation[] = []
  const write = async () => {
    const piece = operations
    operations = []
    // Fsync, because value files are deleted once no key refers to them.
    if (piece.length > 0) await store.write(piece, { sync: true })
  }
  for await (const group of groups) {
    operations.push(...group)
    if (operations.length < operationsMax) continue
    await write()
    yield
  }
  await write()
}

/** Operations that delete all entries of each block below the height `ids`. */
async function* operationsOfGone(store: CheckedStore, ids: Height): AsyncGenerator<WriteOperation[], void> {
  for await (const key of store.keys({ ...allOf('header'), lt: heightKey('header', ids) })) {
    const height = heightOfKey(key)
    const header = intact(store).get(key)
    const content = await contentKeys(store, height)
    // An expired batch may have been included again in a later block.
    const own = batchIdsOf(store, height, content)
      .map(batchPositionKey)
      .filter((positionKey) => {
        const entry = intact(store).get(positionKey)
        return entry !== undefined && decodeBatchPosition(entry).height === height
      })
    yield [
      ...content,
      ...own,
      ...(header === undefined ? [] : [blockHeightKey(sha256Hex(header) as string as BlockId)]),
      heightKey('blockIds', height),
      key,
    ].map((gone) => ({ type: 'del', key: gone }))
  }
}

/** Operations that reduce each block below the height `whole` to its header and ids. */
async function* operationsOfContent(
  store: CheckedStore,
  whole: Height,
): AsyncGenerator<WriteOperation[], void> {
  for await (const key of store.keys({ ...allOf('blockHead'), lt: heightKey('blockHead', whole) }))
    yield (await contentKeys(store, heightOfKey(key))).map((gone) => ({ type: 'del', key: gone }))
}

async function* operationsToDelete(
  store: CheckedStore,
  range: KeyRange,
): AsyncGenerator<WriteOperation[], void> {
  for await (const key of store.keys(range)) yield [{ type: 'del', key }]
}

/** Reads a damaged entry as absent, and does not have it repaired. */
function intact(store: CheckedStore): Pick<KeyValueStore, 'get'> {
  return {
    get: (key) => {
      const stored = store.raw.get(key)
      return stored && unlessDamaged(() => store.valueOf(key, stored))
    },
  }
}

async function contentKeys(store: CheckedStore, height: Height): Promise<Uint8Array[]> {
  const headKey = heightKey('blockHead', height)
  if (!store.has(headKey)) return []
  const head = intact(store).get(headKey)
  const batches =
    head === undefined
      ? await Array.fromAsync(store.keys({ gte: blockBatchKey(height, 0), lt: blockBatchKey(height + 1, 0) }))
      : Array.from({ length: batchCountOf(head) }, (_, position) => blockBatchKey(height, position))
  return [...batches, heightKey('spans', height), heightKey('skipped', height), headKey]
}

function batchIdsOf(store: CheckedStore, height: Height, content: readonly Uint8Array[]): readonly BatchId[] {
  return (
    readBlockIds(intact(store), height)?.batchIds ??
    content.flatMap((key) => {
      const stored = key[0] === kinds.blockBatch ? intact(store).get(key) : undefined
      return stored === undefined ? [] : [sha256Hex(openStoredBatch(stored).bytes) as string as BatchId]
    })
  )
}
