// Simulates bit rot: flips one bit of a stored block while its node runs, then reads the block. The result must be
// unchanged.
import { allOf, type ChainStore, heightOfKey } from '../storage/index.ts'
import type { Height } from '../types/index.ts'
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
  if ((await read(store, height)) === before) return
  violate(
    'reading',
    `node ${number} serves different messages for block ${height} after a bit flipped in its entry "${kind}"`,
  )
}

async function read(store: ChainStore, height: Height): Promise<string> {
  const messages = (await store.readMessages(height)) ?? []
  const single = []
  for (const index of messages.keys()) single.push(await store.checkedMessageAt({ height, index }))
  return JSON.stringify([messages.map(({ id }) => id), single])
}
