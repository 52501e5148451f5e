// Simulates bit rot: flips one bit of a stored block while its node runs, then reads the block. The result must be
// unchanged, as far as pruning has not removed it meanwhile.
import { allOf, type ChainStore, heightOfKey } from '../state/storage/index.ts'
import type { Height } from '../core/types/index.ts'
import type { Report } from './checks/context.ts'
import type { SimulatedNode } from './node.ts'
import type { Random } from './world/random.ts'

const kinds = ['blockHead', 'blockBatch', 'spans', 'skipped'] as const

/** Rejects if the node could not repair the block. */
export async function flipAndRead(
  { number, disk, store }: SimulatedNode,
  { random, violate }: { readonly random: Random; readonly violate: Report },
): Promise<void> {
  const kind = random.pick(kinds)
  const keys = disk.keysOf(allOf(kind))
  if (store === undefined || keys.length === 0) return
  const key = random.pick(keys)
  const height = heightOfKey(key)
  const before = await read(store, height)
  disk.flipBit(key, random)
  const after = await read(store, height)
  const isPruned = height < store.firstHeight
  if (after.every((answer, at) => answer === before[at] || (answer === undefined && isPruned))) return
  violate(
    'reading',
    `node ${number} serves different messages for block ${height} after a bit flipped in its entry "${kind}"`,
  )
}

/** The JSON of the block's ids, and then of each message on its own; undefined for what the store does not have. */
async function read(store: ChainStore, height: Height): Promise<(string | undefined)[]> {
  const messages = await store.readMessages(height)
  const answers: unknown[] = [messages?.map(({ id }) => id)]
  for (const index of messages?.keys() ?? []) answers.push(await store.checkedMessageAt({ height, index }))
  return answers.map((answer) => JSON.stringify(answer))
}
