// `replicate` with the real consumer, on nodes in this process.
import assert from 'node:assert/strict'
import { copyFileSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Database } from 'node:sqlite'
import { type TestContext, test } from 'node:test'
import { connect } from '../../../../src/client/connect/index.ts'
import { replicate } from '../../../../src/client/sqlite/index.ts'
import { ChainNode, fetchOf } from '../../../support/chain-node.ts'
import { ann, logChain, requestChain } from '../../../support/consuming.ts'
import { provenChain } from '../../../support/proven-chain.ts'
import { defer, tempDir } from '../../../support/scope.ts'
import { waitFor } from '../../../support/wait.ts'

/** The nodes and paths in `down` refuse connections. None holds a request. */
async function start(t: TestContext, nodes: Record<string, ChainNode>, file = ':memory:', options = {}) {
  const [down, reach] = [new Set<string>(), fetchOf(nodes)]
  const counts = { polls: 0 }
  const fetch: typeof reach = (input, init) => {
    const url = new URL(String(input))
    url.searchParams.delete('waitMs')
    if (url.pathname.endsWith('-proofs')) counts.polls++
    return reach(down.has(url.origin) || down.has(url.pathname) ? 'http://down' : url, init)
  }
  const { trust } = Object.values(nodes)[0].chain
  const diseq = await connect({
    nodes: Object.keys(nodes),
    fetch,
    trust,
    sender: ann,
    pollMs: 5,
    onFailure: () => undefined,
  })
  const db = new Database(file)
  defer(t, () => db.close())
  const replica = replicate(diseq, db, {
    namespaces: ['log'],
    init: (db) => db.exec('CREATE TABLE lines (text TEXT)'),
    apply: (db, { id }) => Number(db.prepare('INSERT INTO lines VALUES (?)').run(id).lastInsertRowid),
    owner: (_, sender) => sender,
    ...options,
  })
  defer(t, () => replica.close())
  const lagAfterPolls = async () => {
    counts.polls = 0
    await waitFor('the nodes have been polled', () => counts.polls > 20)
    return replica.status.lag
  }
  return { db, diseq, down, replica, lagAfterPolls }
}

test('the lag is unknown while all nodes are down, until the replica has what it missed', async (t) => {
  const node = new ChainNode(await logChain())
  const { down, replica, lagAfterPolls } = await start(t, { 'http://a': node, 'http://b': node })
  await replica.caughtUp()
  down.add('http://a')
  assert.equal(await lagAfterPolls(), 0)
  for (const height of [7, 8]) {
    down.add('http://b')
    assert.equal(await lagAfterPolls(), undefined)
    if (height === 8) await node.makeBlock()
    const caughtUp = replica.caughtUp()
    down.delete('http://b')
    await caughtUp
    assert.deepEqual([replica.status.height, replica.status.lag], [height, 0])
  }
})

test('a node that is catching up, or lacks blocks of the replica, does not make it current', async (t) => {
  const [node, empty] = [new ChainNode(await logChain()), new ChainNode(await provenChain())]
  const behind = { ...node.status(), isReady: false, reasonCode: 'catching-up' }
  const status = t.mock.method(node, 'status', () => behind).mock
  const { down, replica, lagAfterPolls } = await start(t, { 'http://a': node, 'http://b': empty })
  assert.deepEqual([await lagAfterPolls(), replica.status.height], [undefined, 7])
  status.restore()
  await replica.caughtUp()
  down.add('http://a')
  assert.equal(await lagAfterPolls(), undefined)
})

test('a node that is cut off leaves the lag unknown, even if its status is out of reach', async (t) => {
  const node = new ChainNode(await logChain())
  const { down, replica, lagAfterPolls } = await start(t, { 'http://a': node })
  for (const path of ['', '/v1/status']) {
    await replica.caughtUp()
    down.add(path)
    const cutOff = t.mock.method(node, 'readiness', () => ({
      isReady: false,
      code: 'no-validators',
      reason: 'alone',
    }))
    assert.equal(await lagAfterPolls(), undefined)
    cutOff.mock.restore()
  }
})

test('namespaces change only at the block after the last, and the digest continues', async (t) => {
  const [file, node] = [join(tempDir(t), 'app.sqlite'), new ChainNode(await logChain())]
  const run = async (options: object) => (await start(t, { 'http://a': node }, file, options)).replica
  const before = await run({ to: 3 })
  assert.equal((await Array.fromAsync(before.outcomes())).length, 5)
  await before.join()
  const [digest, namespaces] = [before.status.digest, ['other', 'log']]
  node.first = 3
  for (const from of [1, 3, 5])
    await assert.rejects(run({ namespaces, from }), {
      code: 'bad-database',
      message: /\["log"\], up to block 3/,
    })
  for (const _ of ['changed', 'restarted']) {
    const after = await run({ namespaces, from: 4 })
    await after.caughtUp()
    assert.deepEqual([after.digest(5).digest, after.status.number], [digest, 8])
  }
})

test('namespaces change at a block in which apply has failed, unless a part of it is applied', async (t) => {
  t.mock.method(console, 'error', () => undefined)
  const nodes = { 'http://a': new ChainNode(await logChain()) }
  const changeAfterFailure = async (failing: number) => {
    const file = join(tempDir(t), 'app.sqlite')
    const apply = (_: unknown, { number }: { number: number }) => assert.notEqual(number, failing)
    const stopped = (await start(t, nodes, file, { apply })).replica
    const from = await stopped.join().catch(({ entry }) => entry.height)
    const { db, replica } = await start(t, nodes, file, { namespaces: ['other', 'log'], from })
    await replica.caughtUp()
    return db.prepare("SELECT group_concat(height, '') AS heights FROM diseq_outcomes").get()?.heights
  }
  assert.equal(await changeAfterFailure(3).catch(String), '11333457')
  assert.equal(await changeAfterFailure(6).catch(String), '1133357')
  await assert.rejects(changeAfterFailure(4), { code: 'bad-database' })
})

test('the step before a change of namespaces ends in a slower worker, and at a restart', async (t) => {
  const [file, node] = [join(tempDir(t), 'app.sqlite'), new ChainNode(await logChain())]
  const run = (options: object) => start(t, { 'http://a': node }, file, options)
  const slower = await run({ to: 8 })
  await slower.replica.caughtUp()
  slower.down.add('http://a')
  await slower.lagAfterPolls()
  await node.makeBlock()
  const firstStep = async () => (await run({ to: 8 })).replica.join()
  await firstStep()
  const { replica } = await run({ namespaces: ['other', 'log'], from: 9 })
  await replica.caughtUp()
  const { status } = replica
  slower.down.clear()
  await assert.doesNotReject(slower.replica.join())
  await assert.doesNotReject(firstStep)
  assert.deepEqual(replica.status, status)
  await assert.rejects(run({ to: 9 }), { code: 'bad-database' })
})

test('a replica closes with its client, also before its last block', async (t) => {
  const errors = t.mock.method(console, 'error', () => undefined).mock
  const nodes = { 'http://a': new ChainNode(await logChain()) }
  for (const to of [undefined, 100]) {
    const { diseq, replica } = await start(t, nodes, ':memory:', { to })
    await replica.caughtUp()
    await diseq.close()
    await assert.doesNotReject(replica.join())
    assert.deepEqual([await Array.fromAsync(replica.outcomes({ after: 0 })), errors.callCount()], [[], 0])
  }
})

/** Each release has applied blocks 1 to 4 of `logChain`, and pruned the outcomes of block 1. Ann has three requests there. */
function earlierFile(t: TestContext, release: string): string {
  const file = join(tempDir(t), 'app.sqlite')
  copyFileSync(new URL(`../../../data/replica-of-${release}.sqlite`, import.meta.url), file)
  return file
}

test('an earlier database with a deferred foreign key is refused before it is migrated', async (t) => {
  const file = earlierFile(t, '0.6.0')
  using db = new Database(file)
  db.exec('CREATE TABLE late (a PRIMARY KEY REFERENCES late DEFERRABLE INITIALLY DEFERRED)')
  const nodes = { 'http://a': new ChainNode(await logChain()) }
  await assert.rejects(start(t, nodes, file, { strict: true }), /late has a deferred foreign key/)
  assert.equal(db.prepare("SELECT 1 FROM sqlite_master WHERE name = 'diseq_rules'").get(), undefined)
})

for (const release of ['0.6.0', '0.9.0'])
  test(`a database of release ${release} resumes with its digest and its keys, but only with strict: true`, async (t) => {
    const [file, nodes] = [earlierFile(t, release), { 'http://a': new ChainNode(await logChain()) }]
    const bytes = readFileSync(file)
    await assert.rejects(start(t, nodes, file), {
      code: 'bad-database',
      message: /stop every member at one block/,
    })
    assert.deepEqual(readFileSync(file), bytes)
    const [{ replica, diseq }, fresh] = await Promise.all(
      [file, ':memory:'].map((each) => start(t, nodes, each, { strict: true })),
    )
    const sign = t.mock.method(diseq, 'sign').mock
    const submit = (data: string, key: string) => replica.submit({ namespace: 'log', data }, { key })
    assert.deepEqual(await Promise.all([submit('two', 'applied'), submit('revoked', 'pending')]), [5, 6])
    await Promise.all([replica.caughtUp(), fresh.replica.caughtUp()])
    assert.deepEqual(replica.digest(), fresh.replica.digest())
    assert.equal(replica.digest(5).digest, '4999958005a85313ab1ece85c12874343ae9bf4ebe720c5a41bf491f3c6eff63')
    await assert.rejects(submit('lost', 'expired'), { code: 'pruned' })
    await assert.rejects(submit('other', 'applied'), { code: 'key-conflict' })
    await assert.rejects(submit('new', 'new'), { code: 'outdated' })
    await replica.prune(new Date(8e15))
    await assert.rejects(submit('two', 'applied'), { code: 'pruned' })
    assert.equal(sign.callCount(), 0)
  })

test('a database of release 0.10.0 resumes with its digest and its request keys', async (t) => {
  // That release has applied blocks 1 to 8, so only the stored keys can tell that block 9 has a repeat.
  const [file, nodes] = [earlierFile(t, '0.10.0'), { 'http://a': new ChainNode(await requestChain()) }]
  const [{ replica, diseq }, fresh] = await Promise.all(
    [file, ':memory:'].map((each) => start(t, nodes, each)),
  )
  const sign = t.mock.method(diseq, 'sign').mock
  const submit = (data: string, key: string) => replica.submit({ namespace: 'log', data }, { key })
  await Promise.all([replica.caughtUp(), fresh.replica.caughtUp()])
  assert.deepEqual([await submit('order a', 'a'), await submit('order b', 'b')], [7, 8])
  await assert.rejects(submit('other', 'a'), { code: 'key-conflict' })
  assert.deepEqual(replica.digest(), fresh.replica.digest())
  assert.deepEqual(
    [replica.status.number, replica.status.digest, sign.callCount()],
    [9, '7bc2f72d4e0823c4cc8a433e983e52af220b6acc248cb814321a312569ccbb8b', 0],
  )
})

test('consume takes the header off a request, and apply sees it only at version 0', async (t) => {
  const nodes = { 'http://a': new ChainNode(await requestChain()) }
  const apply = (_: unknown, entry: { content: Uint8Array }) => [
    entry.content.length,
    'requestKeyHash' in entry,
  ]
  const lastOutcomes = async (options: object) => {
    const { replica } = await start(t, nodes, ':memory:', { apply, from: 8, to: 9, ...options })
    return (await Array.fromAsync(replica.outcomes({ after: 0 }))).map(({ outcome }) => String(outcome))
  }
  assert.deepEqual(await lastOutcomes({}), ['7,false', '7,false'])
  assert.deepEqual(await lastOutcomes({ strict: true }), ['55,false', '55,false', '55,false'])
  const { diseq } = await start(t, nodes)
  const items = await Array.fromAsync(diseq.consume({ namespace: 'log', from: 8, to: 9 }))
  assert.deepEqual(
    items.flatMap((item) =>
      item.kind === 'message' ? `${item.text} ${item.requestKeyHash?.slice(0, 8)}` : [],
    ),
    ['order a ca978112', 'order b 3e23e816', 'order a ca978112'],
  )
})
