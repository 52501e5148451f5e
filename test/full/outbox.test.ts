// The outbox of examples/ and its guide, with PostgreSQL and real nodes. Needs the package registries, for the drivers.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer, request } from 'node:http'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { homePaths } from '../../src/state/home/home-paths.ts'
import { type Connection, connect, messageFromText, messageToText } from '../../src/index.ts'
import { isLong } from '../support/extent.ts'
import { Manual } from '../support/manual/manual.ts'
import { aDatabase, checkTypes, installExample, lacksRegistry } from '../support/manual/postgresql-example.ts'
import { root } from '../support/manual/steps.ts'
import { lacksPostgresql, startPostgresql } from '../support/postgresql.ts'
import { TestNetwork } from '../support/processes.ts'
import { lacksPythonClient } from '../support/python.ts'
import { Random } from '../support/random.ts'
import { defer } from '../support/scope.ts'
import { testSeed } from '../support/seed.ts'
import { type Child, childEnvironment, spawn } from '../support/spawn.ts'
import { waitFor } from '../support/wait.ts'

const transactions = readFileSync(join(root, 'test/data/ethereum-mainnet-transactions.hex'), 'utf8')
  .trim()
  .split('\n')
  .slice(0, isLong ? undefined : 140)

test('the outbox example', { skip: lacksPostgresql || lacksPythonClient() || lacksRegistry() }, async (t) => {
  Object.assign(childEnvironment, await startPostgresql(t))
  const manual = await Manual.open(t, { people: ['reader'] })
  const reader = manual.machine('reader')
  const { folder } = reader
  await installExample(t, reader, 'outbox')

  await t.test('has no type errors', (t) => checkTypes(t, reader, 'examples/outbox/shop.ts'))
  await t.test('does what its guide says', async () => {
    await reader.type('npm start', { shown: [], place: 'before' })
    await manual.follow('docs/guides/outbox.md')
  })
  await reader.close()
  await t.test('delivers real transactions once and in order, through kills and expired signatures', (t) =>
    deliverAll(t, folder),
  )
  if (isLong)
    await t.test("signs again after the 4,096 blocks of the relay's own expiry", async (t) => {
      // One validator makes that many blocks several times as fast as four.
      const job = await aJob(t, folder, 1)
      const some = transactions.slice(0, 20)
      await job.restartShop()
      await job.programs.shop.waitForOutput(/^Serving /m)
      await expireDuringOutage(t, job, [...some.entries()])
      await job.restartWarehouse()
      await assertDelivered(t, job, some)
    })
})

type Job = Awaited<ReturnType<typeof aJob>>

/** The validators, the shop and the warehouse. `folder` has the key and the drivers that the guide has left. */
async function aJob(t: TestContext, folder: string, validators: number) {
  const network = await TestNetwork.running(t, { powers: Array(validators).fill(1) })
  const nodes = network.nodes.map(({ url }) => url)
  const genesisFile = homePaths(network.node(0).home).genesis
  const [seller, buyer] = [`seller${validators}`, `buyer${validators}`]
  const [shopDb, warehouseDb] = [await aDatabase(t, seller), await aDatabase(t, buyer)]
  const flagsOf = (database: string, urls: string[]) => [
    ...['--database', `postgresql:///${database}`, '--genesis', genesisFile],
    ...urls.flatMap((url) => ['--node', url]),
  ]
  const programs: { shop?: Child; warehouse?: Child } = {}
  const kill = async (name: keyof typeof programs) => {
    const program = programs[name]
    if (program) assert.equal(await program.stop('SIGKILL'), 'SIGKILL', program.output)
    delete programs[name]
  }
  const startShop = (urls = nodes) =>
    spawn(t, process.execPath, ['examples/outbox/shop.ts', '--port', '0', ...flagsOf(seller, urls)], {
      cwd: folder,
    })
  const restartShop = async (urls = nodes) => {
    await kill('shop')
    programs.shop = startShop(urls)
  }
  const restartWarehouse = async () => {
    await kill('warehouse')
    const args = ['examples/outbox/warehouse.py', ...flagsOf(buyer, nodes)]
    programs.warehouse = spawn(t, join(folder, '.venv/bin/python'), args, { cwd: folder })
  }
  const put = async (id: number | string, body: string | Uint8Array) => {
    const [, url] = await programs.shop.waitForOutput(/^Serving (\S+)\n/m)
    const response = await fetch(`${url}/orders/${id}`, { method: 'PUT', body })
    return `${response.status} ${(await response.text()).trim()}`
  }
  const diseq = await connect({ nodes, genesisFile, keyFile: join(folder, 'shop.key'), onFailure() {} })
  defer(t, () => diseq.close())
  const untilDrained = () =>
    waitFor('the outbox is empty', async () => {
      assert.ok(programs.shop.isRunning, programs.shop.output)
      return (await shopDb('SELECT id FROM outbox')).length === 0
    })
  return {
    network,
    diseq,
    shopDb,
    warehouseDb,
    programs,
    kill,
    startShop,
    restartShop,
    restartWarehouse,
    put,
    untilDrained,
  }
}

async function deliverAll(t: TestContext, folder: string): Promise<void> {
  const job = await aJob(t, folder, 4)
  const { network, diseq, put } = job
  const random = new Random(testSeed)
  await Promise.all([job.restartShop(), job.restartWarehouse()])
  await diseq.send({ namespace: 'shop/orders', data: '{"order":"forged"}' }, { wait: 'final' })

  // Each round ends with a kill. The relay sends to the first node until that fails.
  const orders = [...transactions.entries()]
  const rounds = isLong ? 30 : 3
  const roundOrders = Math.floor((orders.length - 40) / rounds)
  for (let round = 0; round < rounds; round++) {
    const batch = orders.splice(0, roundOrders)
    const [lastId, last] = batch.pop()
    for (const [id, details] of batch) assert.equal(await put(id, details), '201 placed')
    const attempt = put(lastId, last).catch(() => undefined)
    if (round % 3 === 0) {
      const isSigned = async () =>
        (await job.shopDb('SELECT signed FROM outbox')).every((row, at) => at > 0 || row.signed)
      await waitFor('the relay is publishing, or done', isSigned)
      await job.restartShop()
    } else if (round % 3 === 1) {
      await network.start([0, 1, 2, 3].filter((index) => !network.node(index).isRunning))
      await network.node(round === 1 ? 0 : random.below(4)).kill()
    } else await job.restartWarehouse()
    await attempt
    assert.match(await put(lastId, last), /^(201 placed|200 placed already)$/)
    if (round === Math.floor(rounds / 2)) await expireDuringOutage(t, job, orders.splice(0, 20), 10)
  }
  // Two relays share the last orders. A lock that outlasted its transaction would not hold behind a connection pooler.
  const second = job.startShop()
  await second.waitForOutput(/^Serving /m)
  await waitFor('no relay holds a lock between its steps', async () => {
    return (
      (
        await job.shopDb(
          "SELECT FROM pg_locks WHERE locktype = 'advisory' AND objid = hashtext('outbox')::oid",
        )
      ).length === 0
    )
  })
  for (const [id, details] of orders) assert.equal(await put(id, details), '201 placed')
  assert.match(await put(0, 'other'), /^409 /)
  for (const text of ['\0', Uint8Array.of(255)]) assert.match(await put('binary', text), /^400 /)
  assert.match(await put('large', '"'.repeat(60_000)), /^413 /)
  await assertDelivered(t, job, transactions)
  await second.stop('SIGKILL')
  await surviveBadRows(job)
}

/** Rows that cannot be signed or sent hold back only their own namespaces, also across broken connections. */
async function surviveBadRows({ shopDb, programs, put, untilDrained, diseq }: Job): Promise<void> {
  const insert = async (namespace: string, event: string) =>
    (
      await shopDb('INSERT INTO outbox (namespace, event) VALUES ($1, $2) RETURNING id', [namespace, event])
    )[0].id
  await insert('large', 'before')
  const bad = [await insert('k'.repeat(70), 'x'), await insert('large', 'x'.repeat(300_000))]
  bad.push(await insert('diseq/reserved', 'x'))
  const held = await insert('large', 'after')
  for (const id of bad) await programs.shop.waitForOutput(new RegExp(`waits for outbox row ${id}: `))
  await shopDb(
    'SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()',
  )
  await waitFor('the shop takes an order', async () => /^20[01] /.test(await put('later', 'one more')))
  await waitFor('only the held rows are left', async () => {
    assert.ok(programs.shop.isRunning, programs.shop.output)
    return (
      (await shopDb('SELECT id FROM outbox ORDER BY id')).map(({ id }) => id).join() === [...bad, held].join()
    )
  })
  await shopDb("UPDATE outbox SET event = 'repaired' WHERE id = $1", [bad[1]])
  await shopDb('DELETE FROM outbox WHERE id = ANY ($1)', [[bad[0], bad[2]]])
  await untilDrained()
  const read = await Array.fromAsync(diseq.consume({ namespace: 'large', from: 1, to: 'latest' }))
  const events = read.filter(({ kind }) => kind === 'message').map(({ data }) => Buffer.from(data).toString())
  assert.deepEqual(
    events.map((text) => /before|repaired|after/.exec(text)?.[0]),
    ['before', 'repaired', 'after'],
  )
}

async function assertDelivered(t: TestContext, job: Job, expected: readonly string[]): Promise<void> {
  const { diseq, warehouseDb, programs } = job
  await job.untilDrained()
  const { height } = await diseq.send({ namespace: 'other', data: 'end' }, { wait: 'final' })
  await waitFor('the warehouse has read every block', async () => {
    assert.ok(programs.warehouse.isRunning, programs.warehouse.output)
    const [{ cursor }] = await warehouseDb('SELECT cursor FROM cursors')
    return JSON.parse(cursor).next.height > height
  })
  const events = await warehouseDb('SELECT sender, content FROM events ORDER BY number')
  assert.deepEqual(
    events.map(({ sender, content }) => ({ sender, ...JSON.parse(content) })),
    expected.map((details, id) => ({ sender: 'shop', order: String(id), details })),
  )
  t.diagnostic(`${events.length} events in ${height} blocks`)
}

/** The shop takes orders while it cannot reach a node, and signs them while it cannot send. Five of the messages become
 *  final without its knowledge, and the others expire.
 *  @param lifeBlocks replaces the relay's signatures by ones that expire after this many blocks. */
async function expireDuringOutage(
  t: TestContext,
  job: Job,
  orders: [number, string][],
  lifeBlocks?: number,
): Promise<void> {
  const { network, diseq, shopDb, programs } = job
  await job.untilDrained()
  const proxy = await aProxyWithoutWrites(t, network.running[0].url)
  await job.restartShop([proxy.url])
  for (const [id, details] of orders) assert.equal(await job.put(id, details), '201 placed')
  await job.kill('shop')
  proxy.allowsReads = true
  await job.restartShop([proxy.url])
  const rows = await waitFor('the relay has signed all', async () => {
    const signed = await shopDb('SELECT * FROM outbox WHERE signed IS NOT NULL ORDER BY id')
    return signed.length === orders.length && signed
  })
  await job.kill('shop')
  if (lifeBlocks !== undefined) {
    const expiresAt = (await addBlock(diseq)) + lifeBlocks
    for (const row of rows) {
      row.signed = messageToText(await diseq.sign({ namespace: row.namespace, data: row.event, expiresAt }))
      await shopDb('UPDATE outbox SET signed = $2 WHERE id = $1', [row.id, row.signed])
    }
  }
  const messages = rows.map(({ signed }) => messageFromText(signed))
  await diseq.send(messages.slice(0, 5), { wait: 'final' })
  while ((await addBlock(diseq)) < messages[0].expiresAt);
  await job.restartShop()
  const [, count] = await programs.shop.waitForOutput(/^(\d+) expired without becoming final/m)
  assert.equal(Number(count), orders.length - 5)
}

let fillers = 0

async function addBlock(diseq: Connection): Promise<number> {
  return (await diseq.send({ namespace: 'other', data: String(fillers++) }, { wait: 'final' })).height
}

async function aProxyWithoutWrites(t: TestContext, node: string) {
  const server = createServer(({ method, url }, response) => {
    if (method !== 'GET' || !proxy.allowsReads) return response.destroy()
    return request(`${node}${url}`, (reply) =>
      reply.pipe(response.writeHead(reply.statusCode, reply.headers)),
    )
      .on('error', () => response.destroy())
      .end()
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  defer(t, () => server.close().closeAllConnections())
  const proxy = { url: `http://127.0.0.1:${server.address().port}`, allowsReads: false }
  return proxy
}
