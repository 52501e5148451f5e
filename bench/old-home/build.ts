// Builds the homes of a chain's only validator, with one message of 200 bytes per block and 20 blocks/s. The node's own
// code makes the blocks and the indexes, so the homes pass `diseq check`.
import { randomFillSync } from 'node:crypto'
import { cpSync, existsSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { homePaths, makeHome } from '../../src/state/home/home.ts'
import { writeKeys } from '../../src/state/home/keys.ts'
import { LevelStore, NamespaceIndex } from '../../src/state/storage/index.ts'
import { defaultCheckpointRule } from '../../src/core/trie/index.ts'
import { ChainBuilder } from '../../test/support/chain-builder.ts'

const blockMs = 50
const rules = { protocol: 4, eraBlocks: 100_000 }
const reportEveryBlocks = 10_000

/** Builds the missing homes in `folder`, each named by its number of blocks. Resumes a build that was interrupted.
 *  @param sizes ascending. */
export async function buildHomes(folder: string, sizes: readonly number[]): Promise<void> {
  const [database, unfinished] = [join(folder, 'building'), join(folder, 'unfinished')]
  const missing = sizes.filter((blocks) => !existsSync(join(folder, String(blocks))))
  const firstTimeMs = Date.now() - blockMs * Math.max(...sizes)
  for (const blocks of missing) {
    const { genesis, keys } = await extend(database, blocks, firstTimeMs)
    rmSync(unfinished, { recursive: true, force: true })
    for (const own of keys) writeKeys(unfinished, own)
    makeHome({ home: unfinished, genesis, config: {} })
    cpSync(database, homePaths(unfinished).database, { recursive: true })
    renameSync(unfinished, join(folder, String(blocks)))
  }
  if (missing.length > 0) rmSync(database, { recursive: true })
}

async function extend(database: string, blocks: number, firstTimeMs: number): Promise<ChainBuilder> {
  const store = await LevelStore.open(database)
  // An fsync per block would dominate the time. The build survives a kill, but not a power loss.
  const write = store.write.bind(store)
  store.write = (operations) => write(operations, { sync: false })
  const chain = await ChainBuilder.create({
    store,
    validatorCount: 1,
    checkpointRule: defaultCheckpointRule,
    rules,
  })
  if (chain.state.height > blocks) throw new Error(`${database} has more than ${blocks} blocks`)
  const namespaces = new NamespaceIndex(store, chain.store)
  for (let height = chain.state.height + 1; height <= blocks; height += 1) {
    const data = randomFillSync(new Uint8Array(200))
    const { messages } = await chain.addBlock({
      messages: [{ namespace: `app-${height % 4}`, data, timestamp: 0, lastHeight: height + 4_000 }],
      timeMs: height === 1 ? firstTimeMs : chain.state.time + blockMs,
    })
    namespaces.add(height, messages)
    while (await namespaces.step());
    if (height % reportEveryBlocks === 0) console.error(`built ${height} of ${blocks} blocks`)
  }
  await namespaces.flush()
  await store.close()
  return chain
}
