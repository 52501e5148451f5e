// A running node whose tables are damaged under it. Readers get the right blocks, because a peer sends them again.
import assert from 'node:assert/strict'
import { closeSync, mkdtempSync, openSync, readdirSync, rmSync, statSync, writeSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { homePaths, makeHome } from '../../../src/home/home.ts'
import { publicKeysOf, writeKeys } from '../../../src/home/keys.ts'
import { LevelStore } from '../../../src/storage/index.ts'
import { aMessage, ChainBuilder } from '../../support/chain-builder.ts'
import { blocksOf } from '../../support/chains.ts'
import { freePorts } from '../../support/free-ports.ts'
import { until } from '../../support/local-network.ts'
import { NodeProcess } from '../../support/node-process.ts'

/** The start reads the last 64, and keeps what it read in memory. */
const height = 160

test('a running node fetches damaged blocks again when they are read', { timeout: 300_000 }, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'diseq-live-damage-'))
  const nodes: NodeProcess[] = []
  t.after(async () => {
    await Promise.all(nodes.map((node) => node.stop()))
    rmSync(folder, { recursive: true })
  })
  const first = await freePorts(4)
  const p2pOf = (at: number) => `/ip4/127.0.0.1/tcp/${first + 2 * at + 1}`
  for (const at of [0, 1]) {
    const home = join(folder, String(at))
    const store = await LevelStore.open(homePaths(home).database)
    const chain = await ChainBuilder.create({ store })
    for (let each = 1; each <= height; each++)
      await chain.addBlock({ messages: [aMessage(`${each} ${'x'.repeat(900)}`)] })
    await store.close()
    const [own, other] = [chain.keys[at], chain.keys[1 - at]]
    assert(own && other)
    writeKeys(home, own)
    const httpPort = first + 2 * at
    const bootstrap = [`${p2pOf(1 - at)}/p2p/${publicKeysOf(other).peerId}`]
    const http = { host: '127.0.0.1', port: httpPort }
    makeHome({ home, genesis: chain.genesis, config: { http, p2p: [p2pOf(at)], bootstrap } })
    nodes.push(new NodeProcess({ name: `node ${at}`, home, httpPort, p2pAddress: p2pOf(at) }))
  }
  const [damaged, whole] = nodes
  assert(damaged && whole)
  await Promise.all(nodes.map((node) => node.start()))
  // Only a peer that has sent its status is asked for blocks. `peerCount` has it earlier, this code does not.
  await until(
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
  assert.match(damaged.logOfLastRun(), /a damaged block was fetched again/)
})
