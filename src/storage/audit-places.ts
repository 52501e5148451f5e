// Checks the message index of a pruned database. Its parts may start at other heights than those of the rebuilt index, so
// their answers are compared, not their keys.
import type { Height } from '../types/index.ts'
import { readBlockIds } from './block-records.ts'
import { checked } from './checked-store.ts'
import type { KeyValueStore } from './key-value.ts'
import { allOf } from './keys.ts'
import { MessageIndex } from './message-index.ts'
import { decodeMessagePlace } from './records.ts'

/** @param blocks those whose ids are known, in both stores. @throws StorageError */
export async function auditPlaces({
  stored,
  rebuilt,
  blocks,
  partMessages,
  onProblem,
}: {
  readonly stored: KeyValueStore
  readonly rebuilt: KeyValueStore
  readonly blocks: { readonly from: Height; readonly to: Height }
  readonly partMessages: number
  readonly onProblem: (problem: string) => void
}): Promise<void> {
  const index = await MessageIndex.open(checked(stored), partMessages)
  let wanted = 0
  for (let height = blocks.from; height <= blocks.to; height += 1) {
    const ids = readBlockIds(checked(rebuilt), height)?.messageIds ?? []
    wanted += ids.length
    const places = await index.find(ids)
    for (const [at, id] of ids.entries()) {
      const place = places[at]
      // An equal message may have come again, long after this one.
      const isHere = place !== undefined && (place.height > height || place.index === at)
      if (!isHere || place.height < height)
        onProblem(`message place (message ${id}): missing, or of another block than ${height}`)
    }
  }
  let found = 0
  for await (const [, place] of checked(stored).iterate(allOf('messagePlace'))) {
    const { height } = decodeMessagePlace(place)
    if (height >= blocks.from && height <= blocks.to) found += 1
  }
  if (found > wanted) onProblem(`message places: ${found - wanted} do not belong to any message in the chain`)
}
