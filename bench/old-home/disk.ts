// Measures what a block of four validators takes on disk, and extrapolates the table of docs/run/install.md.
import { randomFillSync } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { LevelStore, NamespaceIndex, sizeOfFolder } from '../../src/state/storage/index.ts'
import { defaultCheckpointRule } from '../../src/core/trie/index.ts'
import { ChainBuilder } from '../../test/support/chain-builder.ts'

/** Rates per second. The block rates are those that ../intervals.ts measures. */
const loads = [
  { messages: 1, intervalMs: 0, blocks: 1 },
  { messages: 20, intervalMs: 50, blocks: 17 },
  { messages: 100, intervalMs: 50, blocks: 17 },
  { messages: 1_000, intervalMs: 200, blocks: 5 },
]
/** Assumed for all nodes together. Below this rate, every message has its own batch. */
const batchesPerSecondMax = 200
const sampleBlocks = 200
const monthSeconds = 30 * 86_400

export async function printDiskTable(folder: string): Promise<void> {
  console.log('| messages/s | interval | blocks/s | GB per month |\n| ---: | ---: | ---: | ---: |')
  for (const load of loads) {
    const monthGb = await monthGbOf(load, folder)
    console.log(`| ${[load.messages, load.intervalMs, load.blocks, monthGb.toFixed(1)].join(' | ')} |`)
  }
}

/** What a month at these rates per second adds to a database. */
export async function monthGbOf(
  { messages, blocks }: { readonly messages: number; readonly blocks: number },
  folder: string,
): Promise<number> {
  const directory = mkdtempSync(join(folder, 'disk-'))
  const batches = Math.min(messages, batchesPerSecondMax)
  const sizeBytes = await blockBytes(directory, batches / blocks, messages / batches).finally(() =>
    rmSync(directory, { recursive: true }),
  )
  return (sizeBytes * blocks * monthSeconds) / 1e9
}

/** @param batchesPerBlock on average. */
async function blockBytes(
  directory: string,
  batchesPerBlock: number,
  batchMessages: number,
): Promise<number> {
  const store = await LevelStore.open(directory)
  const rules = { protocol: 4, eraBlocks: 100_000 }
  const chain = await ChainBuilder.create({ store, rules, checkpointRule: defaultCheckpointRule })
  const namespaces = new NamespaceIndex(store, chain.store)
  const messageOf = (author: number) => ({
    namespace: `app-${author}`,
    data: randomFillSync(new Uint8Array(200)),
    timestamp: 0,
    lastHeight: 4_000,
  })
  for (let [height, made] = [1, 0]; height <= sampleBlocks; height += 1) {
    const batches = []
    for (; made < height * batchesPerBlock; made += 1)
      batches.push(
        chain.batch(
          Array.from({ length: batchMessages }, () => messageOf(made % 4)),
          made % 4,
        ),
      )
    await chain.addBlock({ batches })
  }
  while (await namespaces.step());
  await namespaces.flush()
  await store.compact({ gte: Uint8Array.of(0), lt: new Uint8Array(8).fill(0xff) })
  await store.close()
  return (await sizeOfFolder(directory)) / sampleBlocks
}
