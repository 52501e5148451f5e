// A node alone whose database is damaged while it is stopped. It makes a new one from its own blocks.
import assert from 'node:assert/strict'
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { homePaths } from '../../../src/state/home/home.ts'
import { writeKeys } from '../../../src/state/home/keys.ts'
import { dataKey } from '../../../src/proofs/index.ts'
import { keptFrom } from '../../../src/core/sequencing/index.ts'
import { ChainStore, LevelStore } from '../../../src/state/storage/index.ts'
import { aMessage, ChainBuilder } from '../../support/chain-builder.ts'
import { heightOf } from '../../support/chains.ts'
import { makeEraHome } from '../../support/era-home.ts'
import { aNodeProcess } from '../../support/node-process.ts'
import { powerChange } from '../../support/power-change.ts'
import { tempDir } from '../../support/scope.ts'
import { waitFor } from '../../support/wait.ts'

const height = 40

/** Changes every 64th byte of a file's middle half. */
function spoil(path: string): void {
  const bytes = readFileSync(path)
  for (let at = bytes.length >> 2; at < (3 * bytes.length) >> 2; at += 64) bytes[at] = (bytes[at] ?? 0) ^ 0xff
  writeFileSync(path, bytes)
}

function largest(folder: string, ending: string): string {
  const paths = readdirSync(folder)
    .filter((name) => name.endsWith(ending))
    .map((name) => join(folder, name))
  return paths.toSorted((a, b) => statSync(b).size - statSync(a).size)[0] ?? assert.fail(`no ${ending}`)
}

test('a node repairs a damaged database from its own blocks, and forgets neither signatures nor messages', async (t) => {
  const folder = tempDir(t)
  const home = join(folder, 'home')
  const { database, damagedDatabase } = homePaths(home)
  const store = await LevelStore.open(database)
  const chain = await ChainBuilder.create({ store })
  // The new database learns of other validators from one block to the next.
  for (const powers of [
    [0, 1, 1, 0],
    [1, 0, 0, 1],
  ]) {
    await chain.addBlocksUpTo(chain.state.height + 5)
    await chain.addBlock({ messages: [powerChange(chain, powers)] })
  }
  await chain.addBlocksUpTo(height)
  await chain.store.noteSigningNumber(3)
  const [keys] = chain.keys
  assert(keys)
  writeKeys(home, keys)
  await store.close()
  const node = await aNodeProcess(t, { home, genesis: chain.genesis })

  const damages = {
    'trie pages are corrupted': () => spoil(largest(join(database, 'pages'), '.pages')),
    'the database is corrupted': () => writeFileSync(join(database, 'CURRENT'), 'MANIFEST-999999\n'),
  }
  for (const [line, damage] of Object.entries(damages)) {
    damage()
    await node.start()
    await waitFor(
      'the database is repaired',
      async () => (await heightOf(node)) === height && !existsSync(damagedDatabase),
    )
    assert.ok(node.logOfLastRun().includes(line), line)
    // It knows of signatures that its record lacks, so it signs nothing.
    const { signing } = await node.json<{ signing: { code: string } }>('/v1/status')
    assert.equal(signing.code, 'record-missing')
    await node.stop()
  }
})

test('it rebuilds corrupted pages that only a proof reads', async (t) => {
  const home = join(tempDir(t), 'home')
  const { database } = homePaths(home)
  const store = await LevelStore.open(database)
  const chain = await ChainBuilder.create({ store })
  await chain.addBlock({ messages: Array.from({ length: 100 }, (_, at) => aMessage(`${at}`)) })
  // A start replays only these.
  while (chain.state.height < height) await chain.addBlock({ messages: [] })
  await store.close()
  const path = largest(join(database, 'pages'), '.pages')
  writeFileSync(path, Buffer.alloc(statSync(path).size))
  const node = await aNodeProcess(t, { home, genesis: chain.genesis })
  await node.start()
  assert.doesNotMatch(node.logOfLastRun(), /corrupted/)
  const url = `${node.url}/v1/trie/${dataKey(Buffer.from('7'))}/proof`
  await waitFor('the proof is served', () =>
    fetch(url).then(
      ({ ok }) => ok,
      () => false,
    ),
  )
  assert.match(node.logOfLastRun(), /trie pages are corrupted/)
})

test('so does one that let go of former eras, although no peer has the blocks before its own', async (t) => {
  const folder = tempDir(t)
  const home = join(folder, 'home')
  const { database, damagedDatabase } = homePaths(home)
  const { chain } = await makeEraHome(home, { eraBlocks: 100, height: 260 })
  const { set, height: tip } = chain.state
  const level = await LevelStore.open(database)
  const store = await ChainStore.open({ store: level, genesis: chain.genesis })
  const kept = keptFrom(set, set.firstEra)
  for await (const _ of store.prune(kept));
  await level.close()
  writeFileSync(join(database, 'CURRENT'), 'MANIFEST-999999\n')
  const node = await aNodeProcess(t, { home, genesis: chain.genesis })
  await node.start()
  await waitFor(
    'the database is repaired',
    async () => (await heightOf(node)) === tip && !existsSync(damagedDatabase),
  )
  const status = await node.json<{ firstHeight: number; finalBlockId: string }>('/v1/status')
  assert.deepEqual([status.firstHeight, status.finalBlockId], [kept.whole, chain.state.blockId])
})
