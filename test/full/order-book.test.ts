// The order book of examples/ and its guide, with PostgreSQL and four nodes.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { isLong } from '../support/extent.ts'
import type { Machine } from '../support/manual/machine.ts'
import { Manual } from '../support/manual/manual.ts'
import {
  aDatabase,
  checkTypes,
  installExample,
  lacksRegistry,
  run,
} from '../support/manual/postgresql-example.ts'
import { lacksPostgresql, startPostgresql } from '../support/postgresql.ts'
import { lacksPythonClient } from '../support/python.ts'
import { Random } from '../support/random.ts'
import { testSeed } from '../support/seed.ts'
import { childEnvironment, spawn } from '../support/spawn.ts'
import { waitFor } from '../support/wait.ts'

const ordersPerSecond = 300
const ordersMin = ordersPerSecond * (isLong ? 60 : 8)
const killsPerEngine = isLong ? 15 : 3

const skip = lacksPostgresql || lacksPythonClient() || lacksRegistry()

test('the order book example', { skip }, async (t) => {
  Object.assign(childEnvironment, await startPostgresql(t))
  const manual = await Manual.open(t, { people: ['reader'] })
  const reader = manual.machine('reader')
  await installExample(t, reader, 'order-book')
  await t.test('has no type errors', (t) =>
    checkTypes(t, reader, 'examples/order-book/engine.ts', 'examples/order-book/trader.ts'),
  )
  await t.test('does what its guide says', async () => {
    await reader.type('npm start', { shown: [], place: 'before' })
    await manual.follow('docs/guides/order-book.md')
  })
  await t.test(
    'makes equal trades in two engines that are killed, and keeps cancellations after their orders',
    (t) => tradeThroughKills(t, reader),
  )
})

function nodeFlags(reader: Machine, ...numbers: number[]): string[] {
  return numbers.flatMap((number) => ['--node', reader.onOwnPorts(`http://127.0.0.1:808${number}`)])
}

async function anEngine(t: TestContext, reader: Machine, database: string, ...nodes: number[]) {
  const query = await aDatabase(t, database)
  const flags = ['--database', `postgresql:///${database}`, ...nodeFlags(reader, ...nodes)]
  const args = ['examples/order-book/engine.ts', ...flags]
  const count = async () => {
    const [{ name }] = await query("SELECT to_regclass('requests') AS name")
    return name === null ? 0 : Number((await query('SELECT count(*) FROM requests'))[0].count)
  }
  return {
    /** Each run is killed soon after its first commit, when it is usually within the next transaction. */
    async runThroughKills(random: Random) {
      for (let kills = 0; kills < killsPerEngine; kills++) {
        const before = await count()
        const program = spawn(t, process.execPath, args, { cwd: reader.folder })
        await waitFor(
          `${database} has applied more`,
          async () => !program.isRunning || (await count()) > before,
        )
        await sleep(random.below(300))
        assert.equal(await program.stop('SIGKILL'), 'SIGKILL', program.output)
      }
    },
    async finish() {
      await run(t, process.execPath, [...args, '--once'], reader.folder)
      return {
        requests: await query('SELECT * FROM requests ORDER BY number'),
        trades: await query('SELECT * FROM trades ORDER BY taker, maker'),
        orders: await query('SELECT * FROM orders ORDER BY number'),
      }
    },
  }
}

function aTrader(t: TestContext, { folder }: Machine, name: string, [command, ...args]: string[]) {
  const program = spawn(t, command, [...args, '--key', `${name}.key`], { cwd: folder })
  const ids: string[] = []
  const write = (request: string) => {
    ids.push(`load-${ids.length}`)
    program.process.stdin.write(`${ids.at(-1)} ${request}\n`)
  }
  return {
    name,
    ids,
    /** A third of the orders are cancelled at once. */
    order(random: Random) {
      write(`${random.chance(0.5) ? 'buy' : 'sell'} ${1 + random.below(20)} ${95 + random.below(11)}`)
      if (random.chance(1 / 3)) write(`cancel ${ids.at(-1)}`)
    },
    async finish() {
      program.process.stdin.end()
      await program.ended
      assert.match(program.output, new RegExp(`^${ids.length} final$`, 'm'))
    },
  }
}

async function tradeThroughKills(t: TestContext, reader: Machine): Promise<void> {
  const random = new Random(testSeed)
  const engines = [await anEngine(t, reader, 'first', 0, 1), await anEngine(t, reader, 'second', 2, 3)]
  const python = [join(reader.folder, '.venv/bin/python'), 'examples/order-book/trader.py']
  const traders = [
    aTrader(t, reader, 'ann', [
      process.execPath,
      'examples/order-book/trader.ts',
      ...nodeFlags(reader, 0, 1),
    ]),
    // Bob's orders expire while they rest, so an engine that read its own clock would make other trades.
    aTrader(t, reader, 'bob', [...python, '--valid-for', '2', ...nodeFlags(reader, 2, 3)]),
  ]
  let isKilling = true
  const killing = Promise.all(engines.map((each, at) => each.runThroughKills(new Random(testSeed + 1 + at))))
  killing.catch(() => undefined).finally(() => (isKilling = false))
  const startMs = performance.now()
  let orders = 0
  while (orders < ordersMin) {
    const due = Math.min(ordersMin, ((performance.now() - startMs) * ordersPerSecond) / 1000)
    for (; orders < due; orders++) traders[orders % 2].order(random)
    await sleep(10)
  }
  // On a busy machine, the remaining kills still need work, but the full rate would leave a long backlog.
  for (; isKilling; await sleep(50)) traders[orders++ % 2].order(random)
  await killing
  await Promise.all(traders.map((trader) => trader.finish()))
  t.diagnostic(`${orders} orders were final after ${Math.round(performance.now() - startMs)} ms`)

  const neverKilled = await anEngine(t, reader, 'third', 0)
  const [first, ...others] = await Promise.all([...engines, neverKilled].map((engine) => engine.finish()))
  for (const other of others) assert.deepEqual(other, first)
  assert.ok(first.trades.length > orders / 10, `only ${first.trades.length} trades`)
  const requests = first.requests.filter(({ id }) => id.startsWith('load-'))
  for (const { name, ids } of traders)
    assert.deepEqual(
      requests.filter(({ trader }) => trader === name).map(({ id }) => id),
      ids,
    )
  const outcomes = new Set(requests.map(({ outcome }) => outcome))
  assert.ok(
    outcomes.isSupersetOf(new Set(['placed', 'filled', 'cancelled', 'not open'])) && !outcomes.has('invalid'),
  )
}
