// Migrates the per-message database keys of formats 5 to 7 into the message index. Each write adds some entries and
// deletes their old keys, so an interrupted migration resumes where it stopped.
import type { MessageId } from '../../../core/types/index.ts'
import type { CheckedStore } from '../checked-store.ts'
import type { WriteOperation } from '../key-value.ts'
import { allOf, metaKeys } from '../keys.ts'
import { decodeMessagePositions } from '../records.ts'
import { type Entry, encodeEntries, idBytes } from './entries.ts'
import type { MessageIndex } from './message-index.ts'

/** Legacy keys migrated per write. */
const pieceKeys = 8_192

/** The remaining legacy entries and their keys, in chunks. @throws StorageError `corrupted`. */
export async function* oldEntries(
  store: CheckedStore,
): AsyncGenerator<{ readonly keys: readonly Uint8Array[]; readonly entries: readonly Entry[] }, void> {
  let piece = { keys: [] as Uint8Array[], entries: [] as Entry[] }
  for await (const [key, value] of store.iterate(allOf('messagePosition'))) {
    const id = Buffer.from(key.subarray(-idBytes)).toString('hex') as MessageId
    piece.keys.push(key)
    for (const position of decodeMessagePositions(value)) piece.entries.push({ id, ...position })
    if (piece.keys.length < pieceKeys) continue
    yield piece
    piece = { keys: [], entries: [] }
  }
  if (piece.keys.length > 0) yield piece
}

/** Does nothing if there are no legacy keys. The store must already be marked as format 8, or an older release would
 *  open the partial index and miss ids. @param onProgress called with 0, then at every 10 percent. */
export async function migrateIndex(
  store: CheckedStore,
  index: MessageIndex,
  onProgress: (percent: number) => void,
): Promise<void> {
  const [first, last] = [await endKey(store, false), await endKey(store, true)]
  if (first === undefined || last === undefined) return
  onProgress(0)
  // Delete the other legacy keys first. A migration resumes only while legacy entries remain, so keys deleted after the
  // last entry could be left behind by a crash.
  const others = [metaKeys.firstPart]
  for await (const key of store.keys(allOf('messageFilter'))) others.push(key)
  await store.write(others.map(del), { sync: true })
  let reported = 0
  for await (const { keys, entries } of oldEntries(store)) {
    await index.add(encodeEntries(entries), (operations) =>
      store.write([...operations, ...keys.map(del)], { sync: true }),
    )
    const share =
      (positionOf(keys.at(-1) ?? last) - positionOf(first)) / (positionOf(last) - positionOf(first))
    const percent = 10 * Math.floor(10 * share)
    if (percent > reported && percent < 100) onProgress(percent)
    reported = percent
  }
  await store.compact({ gte: allOf('messagePosition').gte, lt: allOf('messageFilter').lt })
  onProgress(100)
}

async function endKey(store: CheckedStore, reverse: boolean): Promise<Uint8Array | undefined> {
  for await (const key of store.keys({ ...allOf('messagePosition'), reverse, limit: 1 })) return key
  return undefined
}

/** A key's part and id prefix as one number. Parts are about equal in size, and ids are uniformly distributed. */
function positionOf(key: Uint8Array): number {
  return Buffer.from(key).readUIntBE(1, 6)
}

function del(key: Uint8Array): WriteOperation {
  return { type: 'del', key }
}
