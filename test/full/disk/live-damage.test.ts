// A running node whose tables are damaged under it. Readers get the right blocks, without the scrub.
import assert from 'node:assert/strict'
import { closeSync, openSync, readdirSync, readFileSync, statSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { homePaths } from '../../../src/state/home/home.ts'
import { writeKeys } from '../../../src/state/home/keys.ts'
import { LevelStore } from '../../../src/state/storage/index.ts'
import { aMessage, ChainBuilder } from '../../support/chain-builder.ts'
import { blocksOf } from '../../support/chains.ts'
import { textOf } from '../../support/damage/homes.ts'
import { aNodeProcess, type NodeProcess } from '../../support/node-process.ts'
import { tempDir } from '../../support/scope.ts'
import { waitFor } from '../../support/wait.ts'

/** The start reads the last 64, and keeps what it read in memory. */
const height = 160

test('a running node fetches damaged blocks again when they are read', async (t) => {
  const folder = tempDir(t)
  const nodes: NodeProcess[] = []
  for (const at of [0, 1]) {
    const home = join(folder, String(at))
    const store = await LevelStore.open(homePaths(home).database)
    const chain = await ChainBuilder.create({ store })
    for (let each = 1; each <= height; each++)
      await chain.addBlock({ messages: [aMessage(`${each} ${'x'.repeat(900)}`)] })
    await store.close()
    writeKeys(home, chain.keys[at] ?? assert.fail())
    const bootstrap = nodes.map(({ p2pAddress }) => p2pAddress)
    nodes.push(await aNodeProcess(t, { home, genesis: chain.genesis, config: { bootstrap } }))
  }
  const [damaged, whole] = nodes
  assert(damaged && whole)
  for (const node of nodes) await node.start()
  // Only a peer that has sent its status is asked for blocks. `peerCount` has it earlier, this code does not.
  await waitFor(
    'it has the status of its peer',
    async () => (await damaged.json<{ reasonCode?: string }>('/v1/status')).reasonCode === 'no-quorum',
  )

  const { database } = homePaths(damaged.home)
  const tables = readdirSync(database).filter((name) => name.endsWith('.ldb'))
  assert.ok(tables.length > 0)
  for (const name of tables) {
    const file = openSync(join(database, name), 'r+')
    const { size } = statSync(join(database, name))
    // The end has the table's index.
    for (let at = 2_000; at < size * 0.6; at += 8_000) writeSync(file, 'damage', at)
    closeSync(file)
  }
  const blocks = await blocksOf(damaged)
  assert.deepEqual(
    blocks.map(({ id }) => id),
    (await blocksOf(whole)).map(({ id }) => id),
  )
  assert.match(damaged.logOfLastRun(), /refetched a corrupted block/)
})

test('a node without peers corrects a flipped bit that a read has met', async (t) => {
  const home = tempDir(t)
  const { database } = homePaths(home)
  const store = await LevelStore.open(database)
  const chain = await ChainBuilder.create({ store, validatorCount: 1 })
  const text = textOf('flipped', 200)
  await chain.addBlock({ messages: [aMessage(text)] })
  await chain.addBlocksUpTo(70)
  await store.close()
  writeKeys(home, chain.keys[0] ?? assert.fail())
  const node = await aNodeProcess(t, { home, genesis: chain.genesis, config: { scrubCpuPercent: 0 } })
  await node.start()
  await waitFor('the namespace index is complete', () => node.json('/v1/namespaces'))

  const path = join(database, readdirSync(database).find((name) => name.endsWith('.ldb')) ?? assert.fail())
  const bytes = readFileSync(path)
  const at = bytes.indexOf(text.slice(100, 120))
  const file = openSync(path, 'r+')
  writeSync(file, Uint8Array.of(bytes.readUInt8(at) ^ 1), 0, 1, at)
  closeSync(file)
  await assert.rejects(node.json('/v1/blocks/1'))
  await waitFor('the table is repaired', () => node.log.some((line) => line.includes('a bit was flipped')))
  const block = await node.json('/v1/blocks/1')
  assert.ok(JSON.stringify(block).includes(Buffer.from(text).toString('base64')))
})
