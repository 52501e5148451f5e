// Tests a disk without room: `prlimit` bounds the size of files that a process may write, also while it runs.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { Client, type MessageState } from '../../../src/client/index.ts'
import { loadConfig } from '../../../src/state/home/config.ts'
import { exampleGenesisText } from '../../../src/state/home/examples.ts'
import { homePaths } from '../../../src/state/home/home-paths.ts'
import { LevelStore } from '../../../src/state/storage/index.ts'
import { finalize } from '../../support/cluster.ts'
import { commandFile } from '../../support/command.ts'
import type { NodeProcess } from '../../support/node-process.ts'
import { TestNetwork } from '../../support/processes.ts'
import { defer, tempDir } from '../../support/scope.ts'
import { runProgram } from '../../support/spawn.ts'
import { waitFor } from '../../support/wait.ts'

const skip = hasPrlimit() ? false : 'needs prlimit (util-linux)'

test('what was answered after a write without room is either refused or there at the next start', {
  skip,
}, async (t) => {
  const folder = tempDir(t)
  defer(t, () => limitFiles(process.pid, 'unlimited'))
  const store = await LevelStore.open(folder)
  const put = (number: number, sizeBytes = 100) =>
    store.write([{ type: 'put', key: Uint8Array.of(number), value: new Uint8Array(sizeBytes) }], {
      sync: true,
    })
  await put(1)
  limitFiles(process.pid, newestLogBytes(folder) + 50)
  const together = await Promise.allSettled([put(2), put(3), put(4)])
  limitFiles(process.pid, 'unlimited')
  const later = await Promise.allSettled([put(5), put(6, 100_000)])
  await store.close()

  assert.deepEqual(
    [...together, ...later].map(({ status }) => status),
    Array(5).fill('rejected'),
  )
  const reopened = await LevelStore.open(folder)
  assert.notEqual(reopened.get(Uint8Array.of(1)), undefined)
  await reopened.close()
})

test('validators without room while an outsider connects lose nothing that they answer once there is room', {
  skip,
}, async (t) => {
  const network = await TestNetwork.running(t, { powers: [1, 1] })
  await network.finalize('before')
  const validators = [...network.nodes]
  for (const node of validators) limitFiles(pidOf(node), newestLogBytes(homePaths(node.home).database) + 50)
  const outsider = await network.addFollower(network.node(0))
  await outsider.start()
  const peerId = outsider.p2pAddress.split('/').at(-1) ?? ''
  await waitFor('all know the outsider', () =>
    validators.every(({ home }) => {
      const { peers } = homePaths(home)
      return existsSync(peers) && readFileSync(peers, 'utf8').includes(peerId)
    }),
  )
  for (const node of validators) limitFiles(pidOf(node), 'unlimited')
  const places = []
  for (let number = 0; number < 5; number += 1) places.push(await network.finalize(`after ${number}`))
  await Promise.all(network.running.map((node) => node.stop()))
  await network.start()

  for (const { id, height } of places) assert.equal((await messageOf(network.node(0), id))?.height, height)
  await network.finalize('and the chain goes on')
})

test('a node whose disk takes no write stops and says why, and goes on from there once there is room', {
  skip,
}, async (t) => {
  // The first validator alone is a quorum.
  const network = await TestNetwork.running(t, { powers: [3, 1] })
  await network.finalize('before')
  const node = network.node(1)
  limitFiles(pidOf(node), newestLogBytes(homePaths(node.home).database) + 50)
  const { id } = await finalize('too much for one of them', network.node(0), [network.node(0)])
  await waitFor('the node has stopped', () => !node.isRunning)
  assert.equal(node.ending, 1)
  assert.match(
    node.logOfLastRun(),
    /^diseq: .*stopped unexpectedly: .*could not be written.*is the disk full\?$/m,
  )

  await node.start()
  await waitFor('it has caught up', async () => (await messageOf(node, id))?.state === 'final')
})

function messageOf(node: NodeProcess, id: string): Promise<MessageState | undefined> {
  return new Client({ nodes: [node.url] }).message(id)
}

test('init and keys on a full disk say so, and do all of their work once there is room', {
  skip,
}, async (t) => {
  const folder = tempDir(t)
  const genesis = join(folder, 'genesis.json')
  writeFileSync(genesis, exampleGenesisText())
  const home = join(folder, 'home')
  const diseq = (maxFileBytes: string, ...args: string[]) =>
    runProgram(t, 'prlimit', [
      `--fsize=${maxFileBytes}`,
      process.execPath,
      commandFile,
      ...args,
      '--home',
      home,
    ])
  const init = ['init', '--genesis', genesis, '--http', '127.0.0.1:8099']

  const keys = await diseq('10', 'keys')
  assert.deepEqual([keys.code, keys.out], [1, ''])
  assert.match(keys.err, /^diseq: .*file too large; check for a full disk/)
  assert.deepEqual(readdirSync(homePaths(home).keys), [])
  assert.match((await diseq('unlimited', 'keys')).err, /^Generated keys in /)

  const cut = await diseq('1000', ...init)
  assert.deepEqual([cut.code, cut.out], [1, ''])
  assert.deepEqual(readdirSync(home), ['keys'])
  assert.equal((await diseq('unlimited', ...init)).code, 0)
  assert.equal(loadConfig({ home, env: {} }).http.port, 8099)
})

function hasPrlimit(): boolean {
  try {
    execFileSync('prlimit', ['--version'])
    return true
  } catch {
    return false
  }
}

/** This sets only the soft limit, which can be lifted again. */
function limitFiles(pid: number, bytes: number | 'unlimited'): void {
  execFileSync('prlimit', ['--pid', String(pid), `--fsize=${bytes}:unlimited`])
}

function newestLogBytes(database: string): number {
  const newest = readdirSync(database)
    .filter((name) => name.endsWith('.log'))
    .sort()
    .at(-1)
  return statSync(join(database, newest ?? '')).size
}

function pidOf(node: NodeProcess): number {
  assert.ok(node.pid !== undefined, `${node.name} does not run`)
  return node.pid
}
