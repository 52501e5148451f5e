// `replicate` on a model log. test/full/ledger.test.ts has real nodes, kills and Python.
import assert from 'node:assert/strict'
import { existsSync, statSync } from 'node:fs'
import { Database } from 'node:sqlite'
import { test } from 'node:test'
import type { Entry } from '../../../../src/client/connect/index.ts'
import { type Digest, digestTables, replicate } from '../../../../src/client/sqlite/index.ts'
import { aFile, append, logOf, owner, silence, start } from '../../../support/replicas/model-replica.ts'
import { waitFor } from '../../../support/wait.ts'
import tables from '../../../vectors/replica-tables.json' with { type: 'json' }

const running = ({ number, digest }: Digest) => ({ number, digest })

test('a replica shows its lag, catches up, and resumes with the same digest as one that never stopped', async (t) => {
  const [log, file] = [logOf('a b', '', 'c'), aFile(t)]
  log.pageBlocks = 1
  const first = start(t, log, file)
  const other = start(t, log)
  assert.deepEqual(first.replica.status, { number: 0, digest: '0'.repeat(64), height: 0, lag: undefined })
  while (first.replica.status.height === 0) await undefined
  assert.deepEqual(first.replica.status, { ...running(first.replica.digest(2)), height: 1, lag: 2 })
  await first.replica.caughtUp()
  assert.deepEqual(first.replica.status, { ...running(first.replica.digest(3)), height: 3, lag: 0 })
  await first.replica.close()
  await first.replica.join()
  await assert.rejects(first.replica.caughtUp(), { code: 'aborted' })
  await assert.rejects(first.submit('x', 'k'), { code: 'aborted' })
  log.add('d')
  const second = start(t, log, file)
  await Promise.all([second.atTip(), other.atTip()])
  assert.equal(second.lines(), 'a b c d')
  assert.deepEqual(second.replica.status, other.replica.status)
})

test('a replica gives its connection a journal that can roll back', async (t) => {
  const apply = (db: Database) => db.exec('SAVEPOINT s; DELETE FROM lines; ROLLBACK TO s; RELEASE s')
  for (const [file, mode, expected] of [
    [aFile(t), 'off', 'wal'],
    [aFile(t), 'memory', 'wal'],
    [aFile(t), 'delete', 'wal'],
    [':memory:', 'off', 'memory'],
  ] as const) {
    using db = new Database(file, { defensive: false } as object)
    db.exec(`PRAGMA journal_mode = ${mode}; CREATE TABLE lines (text TEXT) STRICT`)
    db.exec("INSERT INTO lines VALUES ('kept')")
    await using replica = replicate(logOf('a').connect(), db, {
      namespaces: ['app'],
      apply,
      owner,
      open: () => db,
    })
    await replica.caughtUp()
    const found = db.prepare('SELECT * FROM lines, pragma_journal_mode').get()
    assert.deepEqual({ ...found }, { text: 'kept', journal_mode: expected })
  }
})

test('two replicas on one database apply each message and each key once', async (t) => {
  const [log, file] = [logOf('a b', 'c', 'd e'), aFile(t)]
  log.pageBlocks = 2
  const both = [start(t, log, file), start(t, log, file)]
  const outcomes = await Promise.all([...both, ...both].map(({ submit }) => submit('f', 'k')))
  assert.deepEqual(outcomes, Array(4).fill({ text: 'f', count: 6 }))
  assert.equal(both[0].lines(), 'a b c d e f')
})

test('a database is refused for other namespaces, and a connection with an open transaction too', async (t) => {
  silence(t)
  const [log, file] = [logOf('a'), aFile(t)]
  const [first, second] = [start(t, log, file), start(t, log, file, { namespaces: ['*'] })]
  await assert.rejects(second.replica.join(), { code: 'bad-database', message: /other namespaces/ })
  first.db.exec('BEGIN')
  assert.throws(() => replicate(log.connect(), first.db, { namespaces: ['app'], apply: append, owner }), {
    code: 'bad-database',
    message: /open transaction/,
  })
})

const failures: Record<string, () => unknown> = {
  throws: () => assert.fail('no such rule'),
  'returns a promise': async () => 'paid',
  'returns no outcome': () => ({ at: new Date() }),
}
for (const [name, fail] of Object.entries(failures))
  test(`a replica stops just before a message for which apply ${name}, and resumes there`, async (t) => {
    const errors = silence(t)
    const [log, file] = [logOf('a', 'b bad c'), aFile(t)]
    const apply = (db: Database, entry: Entry) => {
      const outcome = append(db, entry)
      return entry.text === 'bad' ? fail() : outcome
    }
    const { replica, lines, submit } = start(t, log, file, { apply })
    const named = {
      code: 'apply-failed',
      message: /^apply failed at message 3 \(block 2, index 1, id [\da-f]{64}\): /,
    }
    await Promise.all(
      [replica.caughtUp(), replica.join(), submit('d', 'k')].map((call) => assert.rejects(call, named)),
    )
    assert.equal(await replica.join().catch(({ entry }) => entry.text), 'bad')
    assert.deepEqual([lines(), errors.callCount()], ['a b', 1])
    assert.deepEqual(replica.status, { ...running(replica.digest(2)), height: 1, lag: undefined })
    const fixed = start(t, log, file)
    await fixed.submit('d', 'k')
    assert.equal(fixed.lines(), 'a b bad c d')
  })

test('the error says so if apply has ended the transaction before it threw', async (t) => {
  silence(t)
  for (const [sql, message] of [
    ['ROLLBACK; SELECT missing', /missing; the transaction has ended, so rebuild/],
    ['SELECT missing', /missing$/],
  ] as const) {
    const { replica } = start(t, logOf('a'), ':memory:', { apply: (db) => db.exec(sql) })
    await assert.rejects(replica.join(), { code: 'apply-failed', message })
  }
})

test('a connection that returns rows as arrays is refused before it is changed', () => {
  using db = new Database(':memory:', { returnArrays: true } as object)
  assert.throws(
    () => replicate(logOf().connect(), db, { namespaces: ['app'], apply: append, owner }),
    /returnArrays/,
  )
  assert.equal(db.prepare('SELECT * FROM sqlite_master').get(), undefined)
})

for (const statement of ['COMMIT', 'ROLLBACK', 'ROLLBACK; BEGIN'])
  test(`a database is not used again after a ${statement} in apply`, async (t) => {
    silence(t)
    const [log, file] = [logOf('a b'), aFile(t)]
    const apply = (db: Database, entry: Entry) => db.exec(statement) ?? append(db, entry)
    await assert.rejects(
      start(t, log, file, { apply }).replica.caughtUp(),
      // The last rollback of a page erases the traces of the others.
      new RegExp(`message ${statement.endsWith('BEGIN') ? 2 : 1} .* must not commit or roll back`),
    )
    assert.throws(() => start(t, log, file), { code: 'bad-database', message: /rebuild it/ })
  })

test('a replica waits for an open iterator of better-sqlite3', async (t) => {
  silence(t)
  const log = logOf('a')
  const { db, replica, lines } = start(t, log)
  await replica.caughtUp()
  const exec = t.mock.method(db, 'exec', () => {
    throw new TypeError('This database connection is busy executing a query')
  }).mock
  log.add('b')
  await waitFor('the replica has tried', () => exec.callCount() > 0)
  exec.restore()
  await assert.doesNotReject(replica.caughtUp())
  assert.equal(lines(), 'a b')
})

// The other writer is on the same thread, so a statement that waited for it would hang the test.
test('pruning waits for another writer without blocking the thread, and close waits for it', async (t) => {
  const file = aFile(t)
  const open = () => new Database(file, { timeout: 2 ** 31 - 1 })
  const { replica } = start(t, logOf('a', 'b'), file, { open })
  await replica.caughtUp()
  using holder = new Database(file)
  holder.exec('BEGIN IMMEDIATE')
  const pruning = replica.prune(new Date())
  holder.exec('COMMIT')
  await replica.close()
  assert.equal(replica.digest(1).number, 2)
  await pruning
})

test('every worker follows all committed outcomes, and none that is rolled back', async (t) => {
  silence(t)
  const [log, file] = [logOf('a '.repeat(300)), aFile(t)]
  const apply = (_: unknown, { text }: Entry) => (text === 'bad' ? assert.fail() : text)
  const workers = [start(t, log, file, { apply }), start(t, log, file, { apply })]
  await workers[0].atTip()
  const follow = async (items: AsyncIterable<{ outcome: unknown }>) => {
    let seen = ''
    const read = async () => {
      for await (const { outcome } of items) seen += outcome
    }
    await assert.rejects(read, { code: 'apply-failed' })
    return seen
  }
  const feeds = workers.flatMap(({ replica }) => [replica.outcomes(), replica.outcomes({ after: 1 })])
  log.add('b', 'c', 'bad')
  const expected = ['bc', `${'a'.repeat(299)}bc`]
  assert.deepEqual(await Promise.all(feeds.map(follow)), [...expected, ...expected])
})

test('following outcomes fails at a pruned one, and ends at its signal and at close', async (t) => {
  const { replica } = start(t, logOf('a', 'b'))
  await replica.caughtUp()
  await replica.prune(new Date())
  await assert.rejects(replica.outcomes({ after: 0 }).next(), { code: 'pruned' })
  assert.throws(() => replica.outcomes({ after: Number.NaN }), /^RangeError: after/)
  const { value } = await replica.outcomes({ after: 1 }).next()
  assert.deepEqual(value, {
    number: 2,
    height: 2,
    time: 2_000,
    id: value?.id,
    outcome: { text: 'b', count: 2 },
  })
  const caller = new AbortController()
  const [aborted, closed] = [replica.outcomes({ signal: caller.signal }).next(), replica.outcomes().next()]
  caller.abort()
  assert.ok((await aborted).done)
  await replica.close()
  assert.ok((await closed).done)
})

test('a comparison finds a wrong outcome at any message, however far either replica has got or pruned', async (t) => {
  const texts = [...'abcdefg']
  const replicaOf = async (length: number, oldest: number, wrong = 0) => {
    const apply = (_: unknown, { number }: Entry) => number === wrong
    const { replica } = start(t, logOf(...texts.slice(0, length)), ':memory:', { apply })
    await replica.caughtUp()
    replica.prune(new Date(1_000 * oldest))
    return replica
  }
  for (const [length, oldest] of [
    [7, 1],
    [4, 1],
    [7, 4],
    [5, 5],
    [0, 1],
  ]) {
    const right = await replicaOf(length, oldest)
    for (let wrong = 1; wrong <= 8; wrong++) {
      const other = await replicaOf(7, 1, wrong)
      const expected =
        wrong > length
          ? { result: length === 7 ? 'equal' : 'same-outcomes', number: length }
          : {
              result: wrong <= oldest && oldest > 1 ? 'diverged-earlier' : 'diverged',
              number: Math.max(wrong, oldest),
            }
      assert.deepEqual(await right.compare((at) => other.digest(at)), expected)
      assert.deepEqual(await other.compare(async (at) => right.digest(at)), expected)
    }
  }
  const [short, pruned] = [await replicaOf(3, 1), await replicaOf(7, 4)]
  await assert.rejects(
    short.compare((at) => pruned.digest(at)),
    { code: 'pruned' },
  )
  await assert.rejects(
    pruned.compare((at) => short.digest(at)),
    { code: 'pruned' },
  )
  await assert.rejects(
    short.compare(() => ({ number: 3, digest: 'Not Found' })),
    TypeError,
  )
})

test('replicas with equal outcomes are equal only if their tables are, and say if those were not compared', async (t) => {
  const [log, file] = [logOf('a b'), aFile(t)]
  const [own, other] = [start(t, log, file), start(t, log)]
  await Promise.all([own.atTip(), other.atTip()])
  const resultWith = async (change: object) =>
    (await own.replica.compare((at) => ({ ...other.replica.digest(at), ...change }))).result
  assert.equal(await resultWith({}), 'equal')
  assert.equal(await resultWith({ tables: undefined }), 'same-outcomes')
  await assert.rejects(resultWith({ tables: 'none' }), TypeError)
  using writer = new Database(file)
  writer.exec("UPDATE lines SET text = 'c' WHERE text = 'b'")
  assert.equal(await resultWith({}), 'tables-differ')
  assert.deepEqual(Object.keys(own.replica.digest(1)), ['number', 'digest'])
})

test('replicas with equal rows are not equal if their counters differ, or the versions of their rules', async (t) => {
  const init = (db: Database) => db.exec('CREATE TABLE lines (id INTEGER PRIMARY KEY AUTOINCREMENT)')
  const apply = (db: Database) => db.exec('INSERT INTO lines DEFAULT VALUES; DELETE FROM lines')
  const log = logOf('a')
  const twice = (db: Database) => apply(db) ?? apply(db)
  const raising = (db: Database) => apply(db) ?? db.exec('UPDATE diseq_rules SET version = 2')
  const all = [{}, {}, { apply: twice }, { strict: true }, { apply: raising, version: 2 }].map((options) =>
    start(t, log, ':memory:', { init, apply, ...options }),
  )
  await Promise.all(all.map(({ atTip }) => atTip()))
  const [own, ...others] = all.map(({ replica }) => replica)
  const found = await Promise.all(others.map((other) => own.compare((at) => other.digest(at))))
  assert.deepEqual(
    found.map(({ result }) => result),
    ['equal', 'tables-differ', 'tables-differ', 'tables-differ'],
  )
  assert.deepEqual([own.digest().tables, others[2].digest().tables], tables.counters.digests)
  // An audit in an old log keeps its outcome.
  assert.equal(digestTables(all[3].db), '0'.repeat(64))
})

test('a replica waits for another writer without blocking the thread, and does not look current meanwhile', async (t) => {
  const [log, file] = [logOf('a'), aFile(t)]
  const exec = t.mock.method(Database.prototype, 'exec').mock
  const open = () => new Database(file, { timeout: 2 ** 31 - 1 })
  const { replica, submit } = start(t, log, file, { open })
  using db = new Database(file)
  await replica.caughtUp()
  assert.equal(replica.status.lag, 0)
  exec.resetCalls()
  db.exec('BEGIN IMMEDIATE')
  const waiting = submit('b', 'b')
  await waitFor('the replica has met the lock', () => exec.calls.some(({ error }) => error))
  assert.equal(replica.status.lag, undefined)
  await assert.rejects(submit('c', 'c', 20), { code: 'timeout', message: /database is locked/ })
  db.exec('COMMIT')
  assert.deepEqual(await waiting, { text: 'b', count: 2 })
})

test("neither a query nor a rollback on the program's connection affects the replica", async (t) => {
  const file = aFile(t)
  const { db, replica, submit, lines } = start(t, logOf('a b'), file)
  await replica.caughtUp()
  const rows = db.prepare('SELECT text FROM lines').iterate()
  rows.next()
  await submit('c', 'c')
  assert.ok(statSync(`${file}-wal`).size > 0)
  rows.return?.()
  await waitFor('the WAL is empty', () => statSync(`${file}-wal`).size === 0)
  db.exec('BEGIN')
  await submit('d', 'd')
  db.exec('ROLLBACK')
  assert.equal(lines(), 'a b c d')
})

test("the program's connection is read-only until the last replica that runs on it has closed", async (t) => {
  const log = logOf('a')
  const { db, replica, lines } = start(t, log, aFile(t))
  const second = replicate(log.connect(), db, { namespaces: ['app'], apply: append, owner })
  await replica.caughtUp()
  for (const each of [replica, second]) {
    assert.throws(() => db.exec('DELETE FROM lines'), /readonly database/)
    assert.equal(lines(), 'a')
    await each.close()
  }
  assert.equal(db.prepare('DELETE FROM lines').run().changes, 1)
})

test('a connection that was read-only stays so, and one that the program has closed is left alone', async (t) => {
  const db = new Database(aFile(t))
  const run = () => replicate(logOf('a').connect(), db, { namespaces: ['app'], apply: () => null, owner })
  db.exec('PRAGMA query_only = ON')
  await run().close()
  assert.equal(db.prepare('PRAGMA query_only').get()?.query_only, 1)
  const replica = run()
  db.close()
  await replica.caughtUp()
  await replica.close()
})

test('an ArrayBuffer is bound as a BLOB', async (t) => {
  const apply = (db: Database) =>
    [new Uint8Array([7]).buffer, new ArrayBuffer(0)].map(
      (buffer) => db.prepare('SELECT quote(?) AS text').get(buffer as never)?.text,
    )
  assert.deepEqual(await start(t, logOf(), ':memory:', { apply }).submit('a', 'a'), ["X'07'", "X''"])
})

test("rules that use the program's connection are refused, unless open returns it", async (t) => {
  silence(t)
  for (const sql of ["SELECT 1 FROM lines WHERE text = 'none'", "INSERT INTO lines VALUES ('outer')"]) {
    using db = new Database(aFile(t))
    db.exec('CREATE TABLE lines (text TEXT)')
    const statement = db.prepare(sql)
    const rule = () => void statement.all()
    const run = (options: object) =>
      replicate(logOf('a').connect(), db, { namespaces: ['app'], apply: rule, owner, ...options })
    const refusal = { code: 'bad-database', message: /use their argument db/ }
    assert.throws(() => run({ init: rule }), refusal)
    await assert.rejects(run({}).caughtUp(), refusal)
    await using replica = run({ open: () => db })
    assert.equal(replica.status.number, 0)
    await replica.caughtUp()
  }
})

test('a connection with its own functions or integer type needs the option open', async (t) => {
  const withFunction = (file: string) => {
    const db = new Database(file)
    db.function('answer', () => 42)
    return db
  }
  const withBigInts = (file: string) => new Database(file, { readBigInts: true })
  for (const [connect, sql, message, expected] of [
    [withFunction, 'SELECT answer() AS value', /the function answer, .* option open/, 'number'],
    [withBigInts, 'SELECT 1 AS value', /as bigint, .* option open/, 'bigint'],
  ] as const) {
    const file = aFile(t)
    using db = connect(file)
    const apply = (db: Database) => typeof db.prepare(sql).get()?.value
    const run = (open?: () => Database) =>
      replicate(logOf().connect(), db, { namespaces: ['app'], apply, owner: () => 'acme', open })
    assert.throws(() => run(), { code: 'bad-database', message })
    assert.throws(() => run(() => connect(aFile(t))), /^TypeError: open: expected a connection to the file/)
    await using replica = run(() => connect(file))
    assert.equal(await replica.submit({ namespace: 'app', data: '' }, { key: 'k' }), expected)
  }
})

test('a replica leaves an empty WAL after each page, and none once every connection is closed', async (t) => {
  const file = aFile(t)
  const db = new Database(file)
  const replica = replicate(logOf('a').connect(), db, { namespaces: ['app'], apply: () => 1, owner })
  await replica.caughtUp()
  assert.equal(statSync(`${file}-wal`).size, 0)
  await replica.close()
  assert.equal(replica.status.number, 1)
  db.close()
  assert.ok(!existsSync(`${file}-wal`))
})

test('a replica recovers from a failure at any of its statements, and applies a request once', async (t) => {
  silence(t)
  let failedCount = 0
  // The countdown stays positive once a run has fewer statements than that.
  for (let countdown = 0; countdown <= 0; failedCount++) {
    const log = logOf('a b', 'c')
    using db = new Database(':memory:')
    countdown = failedCount + 1
    const step = <T>(run: () => T) => (--countdown === 0 ? assert.fail('disk full') : run())
    const failing = {
      exec: (sql: string) => (sql.startsWith('ROLLBACK') ? db.exec(sql) : step(() => db.exec(sql))),
      prepare: (sql: string) => {
        const statement = db.prepare(sql)
        const run = statement.run.bind(statement)
        return Object.assign(statement, { run: (...values: never[]) => step(() => run(...values)) })
      },
      function: () => undefined,
      get inTransaction() {
        return db.isTransaction
      },
    }
    const run = async () => {
      const init = () => failing.exec('CREATE TABLE lines (text TEXT)')
      const apply = (_: unknown, entry: Entry) => step(() => append(db, entry))
      await using replica = replicate(log.connect(), failing, {
        namespaces: ['app'],
        init,
        apply,
        owner: () => 'a',
      })
      return await replica.submit({ namespace: 'app', data: 'd' }, { key: 'k' })
    }
    assert.deepEqual(await run().catch(run), { text: 'd', count: 4 }, `statement ${failedCount}`)
    assert.equal(db.prepare('SELECT * FROM lines').all().length, 4)
  }
  assert.ok(failedCount > 20)
})

test('a lag that has waited behind apply is not reported', async (t) => {
  const log = logOf('slow')
  const clock = t.mock.method(performance, 'now', () => 0).mock
  const apply = (_: unknown, { text }: Entry) => {
    if (text !== 'slow') return
    clock.mockImplementation(() => 1_001)
    for (const later of 'abc') log.add(later)
  }
  log.pageBlocks = 1
  // The consumer has its report before the page is applied.
  const { replica } = start(t, log, ':memory:', { apply })
  await replica.caughtUp()
  assert.deepEqual([replica.status.height, replica.status.lag], [4, 0])
})

test('the step before a change of namespaces is refused if the database began after it', async (t) => {
  const [log, file] = [logOf('a', 'b'), aFile(t)]
  await start(t, log, file, { namespaces: ['*'], from: 2 }).atTip()
  assert.throws(() => start(t, log, file, { to: 1 }), { code: 'bad-database', message: /from block 2/ })
})

test('timers run between the pages of a backlog', async (t) => {
  const log = Object.assign(logOf(...'abcdefgh'), { pageBlocks: 1 })
  const { replica } = start(t, log)
  await new Promise((resolve) => setTimeout(resolve))
  assert.ok(Number(replica.status.lag) > 0)
})

test('an unknown option, and strict: false, are refused', async (t) => {
  assert.throws(
    () => start(t, logOf(), ':memory:', { sendersFile: 'a' } as object),
    /no option "sendersFile"/,
  )
  assert.throws(() => start(t, logOf(), ':memory:', { strict: false }), /restart all with strict: true/)
  const { replica } = start(t, logOf())
  await assert.rejects(replica.caughtUp({ timeout: 1 } as object), /no option "timeout"/)
})
