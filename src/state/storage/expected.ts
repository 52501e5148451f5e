// Says which of a block's entries must exist. LevelDB reports a key that damage has hidden like one that was never
// written, so the absence of these is damage. Keys of other kinds have copies instead (leveldb/copies.ts).
import { decodeHeader } from '../../core/codec/index.ts'
import type { Height } from '../../core/types/index.ts'
import type { CheckedStore } from './checked-store.ts'
import { heightKey, heightOfKey, kinds } from './keys.ts'

/** A block's batches and its list of skipped messages are not covered here: their readers count them. */
export function isExpected(
  store: CheckedStore,
  key: Uint8Array,
  { firstHeight, tip }: { readonly firstHeight: Height; readonly tip: { readonly height: Height } },
): boolean {
  const height = heightOfKey(key)
  if (height < 1 || height > tip.height) return false
  const isWhole = height >= firstHeight
  const has = (kind: 'header' | 'blockIds', offset: number) => store.has(heightKey(kind, height + offset))
  switch (key[0]) {
    case kinds.blockHead:
      return isWhole
    // Pruning deletes headers and ids in ascending order, and a block's together.
    case kinds.header:
      return isWhole || has('header', -1) || has('blockIds', 0)
    case kinds.blockIds:
      return (
        has('header', 0) && (has('blockIds', -1) || (!isWhole && !has('header', -1) && has('blockIds', 1)))
      )
    case kinds.spans: {
      const header = isWhole ? store.get(heightKey('header', height)) : undefined
      const decoded = header && decodeHeader(header)
      return decoded?.ok === true && decoded.value.messageCount > 0
    }
    default:
      return false
  }
}
