// Exactly once, on real nodes: the SQLite example is killed at random while nodes freeze, restart and prune.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { Database } from 'node:sqlite'
import { test } from 'node:test'
import { Client } from '../../src/client/index.ts'
import { homePaths } from '../../src/state/home/home.ts'
import { waitForMesh } from '../support/cluster.ts'
import { isLong } from '../support/extent.ts'
import { root } from '../support/manual/steps.ts'
import { Operators } from '../support/operators.ts'
import { TestNetwork } from '../support/processes.ts'
import { lacksPython, pythonVerifier } from '../support/python.ts'
import { Random } from '../support/random.ts'
import { testSeed } from '../support/seed.ts'
import { enableEras, importShortEras } from '../support/short-eras.ts'
import { runProgram, spawn } from '../support/spawn.ts'
import { waitFor } from '../support/wait.ts'

const namespace = 'log'

test('a replica in SQLite has every message once, although it is killed while nodes freeze, restart and prune', async (t) => {
  const random = new Random(testSeed)
  const network = await TestNetwork.make(t, { environment: () => ({ NODE_OPTIONS: importShortEras }) })
  const archive = network.node(3)
  const pruning = network.nodes.slice(0, 3)
  const start = (node) => node.start(...(node === archive ? [] : ['--history', 'eras']))
  await Promise.all(network.nodes.map(start))
  await waitForMesh(network.nodes, network.nodes)
  const nodes = network.nodes.map(({ url }) => url)
  const operators = new Operators(t)
  const source = ['--genesis', homePaths(archive.home).genesis, '--namespace', namespace]
  const replicate = (...args: string[]) =>
    spawn(t, process.execPath, [
      ...[importShortEras, join(root, 'examples', 'replicate.ts'), ...source],
      ...[
        '--database',
        operators.path('replica.sqlite'),
        ...nodes.flatMap((url) => ['--node', url]),
        ...args,
      ],
    ])

  const writer = new Client({ nodes })
  const sent: string[] = []
  const write = async (): Promise<number> => {
    const texts = Array.from({ length: 1 + random.below(20) }, (_, at) => `entry ${sent.length + at}`)
    sent.push(...texts)
    const messages = texts.map((text) => ({ namespace, data: Buffer.from(text) }))
    return (await writer.send(messages, { isFinalAwaited: true })).at(-1).height
  }
  await write()
  await enableEras(network, operators)

  const firstHeight = async () => (await new Client({ nodes: [pruning[0].url] }).status()).firstHeight ?? 1
  for (let round = 0; round < (isLong ? 30 : 4); round++) {
    // The writer and the replica prefer the first node. The archive node stays up, because the replica falls behind
    // pruning and would have to wait for it.
    const victim = round < 2 ? network.node(0) : random.pick(pruning)
    const fault = ['freeze', 'restart', 'none'][round % 3]
    await write()
    if (fault === 'freeze') process.kill(victim.pid, 'SIGSTOP')
    if (fault === 'restart') await victim.kill()
    const replica = replicate()
    // It dies in the middle of a block, usually within a transaction.
    const lineCount = 1 + random.below(10)
    replica.process.stdout.on('data', () => {
      if (replica.out.split('\n').length > lineCount) replica.process.kill('SIGKILL')
    })
    await waitFor('the replica is killed', async () => (await write()) && !replica.isRunning)
    assert.equal(await replica.ended, 'SIGKILL', replica.output)
    if (fault === 'freeze') process.kill(victim.pid, 'SIGCONT')
    if (fault === 'restart') await start(victim)
    if (fault !== 'none') await waitForMesh([victim], network.nodes)
  }
  // The replica falls behind pruning, so only the archive node can serve it.
  const behind = await write()
  await waitFor('the first node prunes', async () => (await write()) && (await firstHeight()) > behind)
  const last = String(await write())
  const replica = replicate('--until', last)
  assert.equal(await replica.ended, 0, replica.output)

  const database = new Database(operators.path('replica.sqlite'))
  const rows = database.prepare('SELECT number, height, id, content FROM messages ORDER BY number').all()
  database.close()
  const expected = await Array.fromAsync(new Client({ nodes: [archive.url] }).read(namespace, { to: last }))
  const lineOf = ({ number, height, id }, data) => `${number} ${height} ${id} ${Buffer.from(data)}`
  const lines = rows.map((row) => lineOf(row, row.content))
  assert.deepEqual(
    lines,
    expected.map((message, at) => lineOf({ ...message, number: at + 1 }, message.data)),
  )
  assert.deepEqual(new Set(rows.map(({ content }) => Buffer.from(content).toString())), new Set(sent))

  await t.test('Python reads the same past a frozen node', { skip: lacksPython() }, async (t) => {
    process.kill(network.node(0).pid, 'SIGSTOP')
    const args = ['follow', ...source, '--to', last, ...nodes.flatMap((url) => ['--node', url])]
    const { code, out, err } = await runProgram(t, 'python3', [pythonVerifier, ...args])
    assert.equal(code, 0, err)
    const items = out
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line))
    assert.deepEqual(
      items.flatMap((item) => (item.data ? lineOf(item, Buffer.from(item.data, 'base64')) : [])),
      lines,
    )
  })
})
