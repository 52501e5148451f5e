// A node alone whose database is damaged while it is stopped. It makes a new one from its own blocks.
import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { homePaths, makeHome } from '../../../src/home/home.ts'
import { writeKeys } from '../../../src/home/keys.ts'
import { keptFrom } from '../../../src/sequencing/index.ts'
import { ChainStore, LevelStore } from '../../../src/storage/index.ts'
import { ChainBuilder } from '../../support/chain-builder.ts'
import { heightOf } from '../../support/chains.ts'
import { makeEraHome } from '../../support/era-home.ts'
import { freePorts } from '../../support/free-ports.ts'
import { until } from '../../support/local-network.ts'
import { NodeProcess } from '../../support/node-process.ts'
import { powerChange } from '../../support/power-change.ts'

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

test('a node repairs a damaged database from its own blocks, and forgets neither signatures nor messages', {
  timeout: 300_000,
}, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'diseq-repair-'))
  const nodes: NodeProcess[] = []
  t.after(async () => {
    await Promise.all(nodes.map((node) => node.stop()))
    rmSync(folder, { recursive: true })
  })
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
  const httpPort = await freePorts(2)
  const p2p = `/ip4/127.0.0.1/tcp/${httpPort + 1}`
  makeHome({
    home,
    genesis: chain.genesis,
    config: { http: { host: '127.0.0.1', port: httpPort }, p2p: [p2p] },
  })
  await store.close()
  const node = new NodeProcess({ name: 'node', home, httpPort, p2pAddress: p2p })
  nodes.push(node)

  const damages = {
    'pages of the trie are damaged': () => spoil(largest(join(database, 'pages'), '.pages')),
    'the database is damaged': () => writeFileSync(join(database, 'CURRENT'), 'MANIFEST-999999\n'),
  }
  for (const [line, damage] of Object.entries(damages)) {
    damage()
    await node.start()
    await until(async () => (await heightOf(node)) === height && !existsSync(damagedDatabase))
    assert.ok(node.logOfLastRun().includes(line), line)
    // It knows of signatures that its record lacks, so it signs nothing.
    const { signing } = await node.json<{ signing: { code: string } }>('/v1/status')
    assert.equal(signing.code, 'record-missing')
    await node.stop()
  }
})

test('so does one that let go of former eras, although no peer has the blocks before its own', {
  timeout: 300_000,
}, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'diseq-repair-'))
  const nodes: NodeProcess[] = []
  t.after(async () => {
    await Promise.all(nodes.map((node) => node.stop()))
    rmSync(folder, { recursive: true })
  })
  const home = join(folder, 'home')
  const { database, damagedDatabase } = homePaths(home)
  const { chain } = await makeEraHome(home, { eraBlocks: 100, height: 260 })
  const { set, height: tip } = chain.state
  const level = await LevelStore.open(database)
  const store = await ChainStore.open({ store: level, genesis: chain.genesis })
  const kept = keptFrom(set, set.firstEra)
  for await (const _ of store.prune(kept));
  await level.close()
  const httpPort = await freePorts(2)
  const p2p = `/ip4/127.0.0.1/tcp/${httpPort + 1}`
  makeHome({
    home,
    genesis: chain.genesis,
    config: { http: { host: '127.0.0.1', port: httpPort }, p2p: [p2p] },
  })
  writeFileSync(join(database, 'CURRENT'), 'MANIFEST-999999\n')
  const node = new NodeProcess({ name: 'node', home, httpPort, p2pAddress: p2p })
  nodes.push(node)
  await node.start()
  await until(async () => (await heightOf(node).catch(() => 0)) === tip && !existsSync(damagedDatabase))
  const status = await node.json<{ firstHeight: number; finalBlockId: string }>('/v1/status')
  assert.deepEqual([status.firstHeight, status.finalBlockId], [kept.whole, chain.state.blockId])
})
