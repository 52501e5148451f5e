// `replicate` on a model log. test/full/ledger.test.ts has real nodes, kills and Python.
import assert from 'node:assert/strict'
import fs from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { type TestContext, test } from 'node:test'
import { ClientError } from '../../../../src/client/index.ts'
import { type Entry, NotSequencedError } from '../../../../src/client/connect/index.ts'
import { type ReplicateOptions, replicate } from '../../../../src/client/sqlite/index.ts'
import { ModelLog } from '../../../support/model-log.ts'
import { defer, tempDir } from '../../../support/scope.ts'
import { waitFor } from '../../../support/wait.ts'

function append(db: DatabaseSync, { text }: Entry): unknown {
  db.prepare('INSERT INTO lines VALUES (?)').run(text)
  return { text, count: Number(db.prepare('SELECT count(*) AS n FROM lines').get()?.n) }
}

type Options = Partial<ReplicateOptions<DatabaseSync, unknown>> & { sender?: string }

function start(t: TestContext, log: ModelLog, file = ':memory:', { sender, ...options }: Options = {}) {
  const db = new DatabaseSync(file)
  defer(t, () => db.close())
  const init = () => db.exec('CREATE TABLE lines (text TEXT) STRICT')
  const replica = replicate(log.connect(sender), db, { namespaces: ['app'], init, apply: append, ...options })
  defer(t, () => replica.close())
  return {
    db,
    replica,
    lines: () =>
      db
        .prepare('SELECT text FROM lines')
        .all()
        .map(({ text }) => text)
        .join(' '),
    submit: (data: string, key: string, timeoutMs?: number) =>
      replica.submit({ namespace: 'app', data }, { key, timeoutMs }),
    atTip: () => waitFor('the last block is applied', () => replica.status.height === log.blocks.length),
  }
}

/** Each argument is a block, and each of its words a message. */
function logOf(...blocks: string[]): ModelLog {
  const log = new ModelLog()
  for (const block of blocks) log.add(...block.split(' ').filter(Boolean))
  return log
}

const aFile = (t: TestContext) => join(tempDir(t), 'app.sqlite')
const silence = (t: TestContext) => t.mock.method(console, 'error', () => undefined).mock

test('a replica shows its lag, catches up, and resumes with the same digest as one that never stopped', async (t) => {
  const [log, file] = [logOf('a b', '', 'c'), aFile(t)]
  log.pageBlocks = 1
  const first = start(t, log, file)
  const other = start(t, log)
  assert.deepEqual(first.replica.status, { number: 0, digest: '0'.repeat(64), height: 0, lag: undefined })
  while (first.replica.status.height === 0) await undefined
  assert.deepEqual(first.replica.status, { ...first.replica.digest(2), height: 1, lag: 2 })
  await first.replica.caughtUp()
  assert.deepEqual(first.replica.status, { ...first.replica.digest(3), height: 3, lag: 0 })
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

test('a replica makes commits durable, and waits for locks', async (t) => {
  using db = new DatabaseSync(aFile(t))
  db.exec('PRAGMA synchronous = NORMAL')
  await replicate(logOf().connect(), db, { namespaces: ['app'], apply: append }).close()
  const settings = ['synchronous', 'fullfsync', 'busy_timeout'].flatMap((name) =>
    Object.entries(db.prepare(`PRAGMA ${name}`).get() ?? {}),
  )
  assert.deepEqual(Object.fromEntries(settings), { synchronous: 3, fullfsync: 1, timeout: 5_000 })
})

test('a replica does not make SQLite sync a directory if the file system cannot', (t) => {
  t.mock.method(fs, 'fsyncSync', () => {
    throw new Error('EINVAL: invalid argument, fsync')
  })
  const { db } = start(t, logOf(), aFile(t))
  assert.equal(db.prepare('PRAGMA synchronous').get()?.synchronous, 2)
})

test("submit ignores a row's own timestamp and id", async (t) => {
  const { replica } = start(t, logOf())
  const rows = [
    { namespace: 'app', data: 'a', timestamp: Number.NaN },
    { namespace: 'app', data: 'DmRpc2VxLzEvc2lnbmVk', id: 'ab'.repeat(32) },
  ]
  t.mock.method(console, 'warn', () => undefined)
  for (const [at, row] of rows.entries())
    assert.deepEqual(await replica.submit(row, { key: `${at}` }), { text: row.data, count: at + 1 })
})

test('a replica gives its connection a journal that can roll back', async (t) => {
  const apply = (db: DatabaseSync) => db.exec('SAVEPOINT s; DELETE FROM lines; ROLLBACK TO s; RELEASE s')
  for (const [file, mode, expected] of [
    [aFile(t), 'off', 'memory'],
    [aFile(t), 'memory', 'memory'],
    [aFile(t), 'wal', 'wal'],
    [':memory:', 'off', 'memory'],
  ] as const) {
    using db = new DatabaseSync(file, { defensive: false } as object)
    db.exec(`PRAGMA journal_mode = ${mode}; CREATE TABLE lines (text TEXT) STRICT`)
    db.exec("INSERT INTO lines VALUES ('kept')")
    await using replica = replicate(logOf('a').connect(), db, { namespaces: ['app'], apply })
    await replica.caughtUp()
    const found = db.prepare('SELECT * FROM lines, pragma_journal_mode').get()
    assert.deepEqual({ ...found }, { text: 'kept', journal_mode: expected })
  }
})

test('two replicas on one database apply each message once, and sign once for a key', async (t) => {
  const [log, file] = [logOf('a b', 'c', 'd e'), aFile(t)]
  log.pageBlocks = 2
  const both = [start(t, log, file), start(t, log, file)]
  const outcomes = await Promise.all([...both, ...both].map(({ submit }) => submit('f', 'k')))
  assert.deepEqual(outcomes, Array(4).fill({ text: 'f', count: 6 }))
  assert.equal(both[0].lines(), 'a b c d e f')
})

test('a replica waits while another connection holds the write lock', async (t) => {
  const [log, file] = [logOf('a'), aFile(t)]
  const { db, lines, atTip } = start(t, log, file)
  await atTip()
  db.exec('PRAGMA busy_timeout = 0')
  using holder = new DatabaseSync(file)
  holder.exec('BEGIN IMMEDIATE')
  const attempts = t.mock.method(db, 'exec').mock
  log.add('b')
  await waitFor('the replica has tried twice', () => attempts.callCount() >= 2)
  holder.exec('COMMIT')
  await atTip()
  assert.equal(lines(), 'a b')
})

test('a database is refused for other namespaces, and a connection with an open transaction too', async (t) => {
  silence(t)
  const [log, file] = [logOf('a'), aFile(t)]
  const [first, second] = [start(t, log, file), start(t, log, file, { namespaces: ['*'] })]
  await assert.rejects(second.replica.join(), { code: 'bad-database', message: /other namespaces/ })
  first.db.exec('BEGIN')
  await assert.rejects(first.submit('b', 'k'), { code: 'bad-database', message: /open transaction/ })
  assert.deepEqual([first.db.isTransaction, log.sent], [true, []])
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
    const apply = (db: DatabaseSync, entry: Entry) => {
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
    assert.deepEqual(replica.status, { ...replica.digest(2), height: 1, lag: undefined })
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
  using db = new DatabaseSync(':memory:', { returnArrays: true } as object)
  assert.throws(
    () => replicate(logOf().connect(), db, { namespaces: ['app'], apply: append }),
    /returnArrays/,
  )
  assert.equal(db.prepare('SELECT * FROM sqlite_master').get(), undefined)
})

for (const statement of ['COMMIT', 'ROLLBACK', 'ROLLBACK; BEGIN'])
  test(`a database is not used again after a ${statement} in apply`, async (t) => {
    silence(t)
    const [log, file] = [logOf('a b'), aFile(t)]
    const apply = (db: DatabaseSync, entry: Entry) => db.exec(statement) ?? append(db, entry)
    await assert.rejects(
      start(t, log, file, { apply }).replica.caughtUp(),
      // The last rollback of a page erases the traces of the others.
      new RegExp(`message ${statement.endsWith('BEGIN') ? 2 : 1} .* must not commit or roll back`),
    )
    assert.throws(() => start(t, log, file), { code: 'bad-database', message: /rebuild it/ })
  })

test('a replica recovers from a failure at any of its writes, and applies a request once', async (t) => {
  silence(t)
  let failedCount = 0
  // The countdown stays positive once a run has fewer writes than that.
  for (let countdown = 0; countdown <= 0; failedCount++) {
    const log = logOf('a b', 'c')
    using db = new DatabaseSync(':memory:')
    countdown = failedCount + 1
    const step = <T>(run: () => T) => (--countdown === 0 ? assert.fail('disk full') : run())
    const failing = {
      exec: (sql: string) => step(() => db.exec(sql)),
      prepare: (sql: string) => ({
        run: (...values: never[]) => step(() => db.prepare(sql).run(...values)),
        get: (...values: never[]) => db.prepare(sql).get(...values),
      }),
      get inTransaction() {
        return db.isTransaction
      },
    }
    const run = async () => {
      const init = () => failing.exec('CREATE TABLE lines (text TEXT) STRICT')
      const apply = (_: unknown, entry: Entry) => step(() => append(db, entry))
      await using replica = replicate(log.connect(), failing, { namespaces: ['app'], init, apply })
      return await replica.submit({ namespace: 'app', data: 'd' }, { key: 'k' })
    }
    assert.deepEqual(await run().catch(run), { text: 'd', count: 4 }, `write ${failedCount}`)
    assert.equal(log.blocks.length, 3)
  }
  assert.ok(failedCount > 20)
})

test('a key stands for one message: equal content under another key counts, and other content is refused', async (t) => {
  const log = logOf()
  const { replica, submit, lines } = start(t, log, ':memory:', { namespaces: ['app', 'more/*'] })
  // Even if two requests draw the same nonce.
  const nonces = t.mock.method(crypto, 'getRandomValues').mock
  for (const call of [0, 1]) nonces.mockImplementationOnce(() => Uint32Array.of(7), call)
  await Promise.all([submit('é', 'one'), submit('é', 'two')])
  assert.deepEqual(await submit('é', 'one'), { text: 'é', count: 1 })
  await assert.rejects(submit('e', 'one'), { code: 'key-conflict' })
  await assert.rejects(replica.submit({ namespace: 'more/x', data: 'é' }, { key: 'one' }), {
    code: 'key-conflict',
  })
  const racing = await Promise.allSettled([submit('x', 'three'), submit('y', 'three')])
  assert.deepEqual(
    racing.map((each) => each.reason?.code),
    [undefined, 'key-conflict'],
  )
  assert.deepEqual([lines(), log.sent.length], ['é é x', 3])
})

test('a request expires when the replica passes its last block, whatever a node says', async (t) => {
  const log = logOf()
  const { submit, atTip } = start(t, log)
  const verdicts = [
    new ClientError('refused', 'expired', { node: 'node', status: 422 }),
    new NotSequencedError({ id: 'id', state: 'expired' }),
  ]
  log.onSend = () => Promise.reject(verdicts[log.sent.length % 2])
  const [late, lost] = [submit('late', 'late'), submit('lost', 'lost')]
  await waitFor('both are sent', () => log.sent.length === 2)
  log.add()
  log.add()
  await atTip()
  await assert.rejects(submit('lost', 'lost', 20), { code: 'timeout' })
  log.add(log.sent[0])
  await assert.rejects(lost, { code: 'expired' })
  assert.deepEqual(await late, { text: 'late', count: 1 })
  await assert.rejects(submit('lost', 'lost'), { code: 'expired' })
})

test('a node that has pruned does not end a request', async (t) => {
  const log = logOf()
  log.onSend = () => Promise.reject(new ClientError('refused', 'pruned', { node: 'node', status: 410 }))
  await assert.rejects(start(t, log).submit('a', 'k', 100), { code: 'timeout' })
})

test('a request ends at a refusal, at its signal and at close', async (t) => {
  const log = logOf()
  const { replica, submit } = start(t, log)
  log.onSend = () => Promise.reject(new ClientError('refused', 'too large', { node: 'node', status: 413 }))
  await assert.rejects(submit('a', 'k'), { status: 413 })
  log.onSend = () => undefined
  const caller = new AbortController()
  const aborted = replica.submit({ namespace: 'app', data: 'a' }, { key: 'k', signal: caller.signal })
  const closed = assert.rejects(submit('a', 'k', Infinity), { code: 'aborted', message: /closed/ })
  await waitFor('both are sent', () => log.sent.length === 3)
  caller.abort()
  await assert.rejects(aborted, { code: 'aborted' })
  await Promise.all([replica.close(), closed])
})

test('nothing is sent that the replica would not read', async (t) => {
  const log = logOf('before')
  const { replica, submit, lines } = start(t, log, ':memory:', { from: 3 })
  await assert.rejects(
    replica.submit({ namespace: 'app/x', data: 'a' }, { key: 'k' }),
    /^RangeError: namespace/,
  )
  await assert.rejects(submit('a', ''), /^TypeError: key/)
  await assert.rejects(submit('a', 'k', 20), { code: 'timeout' })
  assert.deepEqual(log.sent, [])
  log.add('before')
  log.add('first')
  await submit('a', 'k')
  assert.equal(lines(), 'first a')
  assert.throws(() => start(t, log, ':memory:', { apply: async () => 1 }), /^TypeError: apply/)
  assert.throws(() => start(t, log, ':memory:', { namespaces: 'app' as never }), /^RangeError: namespaces/)
})

test('a request for a reserved namespace fails at once, although a pattern matches it', async (t) => {
  const log = logOf()
  log.onSend = () => Promise.reject(new ClientError('refused', 'reserved', { node: 'node', status: 422 }))
  const { replica } = start(t, log, ':memory:', { namespaces: ['*'] })
  await assert.rejects(
    replica.submit({ namespace: 'diseq/x', data: 'a' }, { key: 'k', timeoutMs: 1_000 }),
    /^RangeError: namespace: "diseq\/x" is reserved/,
  )
})

test('a copy of the database starts another member, whose keys are its own', async (t) => {
  const [log, copy] = [logOf('a'), aFile(t)]
  const first = start(t, log)
  await first.submit('b', 'k')
  first.db.prepare('VACUUM INTO ?').run(copy)
  const late = start(t, log, copy, { sender: 'b' })
  assert.deepEqual(await late.submit('b', 'k'), { text: 'b', count: 3 })
  await first.atTip()
  assert.deepEqual(await late.replica.compare((at) => first.replica.digest(at)), {
    result: 'equal',
    number: 3,
  })
})

test('a replay with corrected rules keeps the keys', async (t) => {
  const [log, file] = [logOf('a'), aFile(t)]
  const wrong = start(t, log, file, { apply: () => undefined })
  assert.equal(await wrong.submit('b', 'k'), null)
  for (const _ of [1, 2, 3]) log.add()
  await wrong.replica.close()
  wrong.db.exec('DROP TABLE lines; DROP TABLE diseq_state; DROP TABLE diseq_outcomes')
  assert.deepEqual(await start(t, log, file).submit('b', 'k'), { text: 'b', count: 2 })
})

test('pruning keeps the digest and pending requests, and never turns an outcome into an expiry', async (t) => {
  const log = logOf()
  const [{ replica, db, submit, atTip }, whole] = [start(t, log), start(t, log)]
  const keys = () =>
    db
      .prepare('SELECT key FROM diseq_requests ORDER BY key')
      .all()
      .map(({ key }) => key)
  replica.prune(new Date())
  await submit('a', 'applied')
  log.onSend = () => Promise.reject(new ClientError('unreachable', 'down', { node: 'node' }))
  await assert.rejects(submit('b', 'expired'), { code: 'unreachable' })
  for (const text of 'cdef') log.add(text)
  await assert.rejects(submit('g', 'pending'), { code: 'unreachable' })
  await atTip()
  replica.prune(new Date(1_000))
  assert.deepEqual([keys(), replica.digest(1).number], [['applied', 'expired', 'pending'], 1])
  replica.prune(new Date(1_001))
  assert.deepEqual([keys(), replica.digest(1).number], [['expired', 'pending'], 2])
  replica.prune(new Date())
  assert.deepEqual([keys(), replica.digest(1).number], [['pending'], 5])
  log.add(log.sent[2])
  await Promise.all([atTip(), whole.atTip()])
  assert.deepEqual(await submit('g', 'pending'), { text: 'g', count: 6 })
  assert.deepEqual(replica.status, whole.replica.status)
})

test('pruning keeps a key that expired after its date, in a quiet application', async (t) => {
  const log = logOf('a')
  const { replica, submit, atTip } = start(t, log)
  await atTip()
  log.onSend = () => Promise.reject(new ClientError('unreachable', 'down', { node: 'node' }))
  await assert.rejects(submit('b', 'first'), { code: 'unreachable' })
  for (const _ of 'cdef') log.add()
  log.add('b')
  await atTip()
  await replica.prune(new Date(1_500))
  await assert.rejects(submit('b', 'first'), { code: 'expired' })
})

/** A member has sent `paid`, which is in block 2, and `lost`. It returns with its requests to another's database. */
async function returning(t: TestContext, number: number | null, laterBlocks: string, options?: Options) {
  const [log, file] = [logOf('a'), aFile(t)]
  const old = start(t, log, file)
  await old.submit('paid', 'paid')
  log.onSend = () => Promise.reject(new Error('down'))
  await assert.rejects(old.submit('lost', 'lost'))
  await old.replica.close()
  log.onSend = () => undefined
  old.db.prepare("UPDATE diseq_requests SET number = ? WHERE key = 'paid'").run(number)
  for (const text of laterBlocks) log.add(text)
  const member = start(t, log, ':memory:', options)
  await member.atTip()
  const addRequests = () => {
    member.db.prepare('ATTACH ? AS old').run(file)
    member.db.exec('INSERT INTO diseq_requests SELECT * FROM old.diseq_requests')
  }
  const verdictOf = (key: string) => member.submit(key, key, 5_000).catch(({ code }) => code)
  return { ...member, addRequests, verdictOf }
}

test('a request from another database finds its outcome by id, and is pruned only with it', async (t) => {
  for (const number of [null, 1, 2, 9])
    for (const later of ['bcd', '']) {
      const { replica, addRequests, verdictOf } = await returning(t, number, later)
      addRequests()
      replica.prune(new Date(2_000))
      assert.deepEqual(await verdictOf('paid'), { text: 'paid', count: 2 })
      if (later) assert.equal(await verdictOf('lost'), 'expired')
    }
})

test('a request in blocks whose outcomes the database lacks is neither expired nor new', async (t) => {
  for (const number of [null, 2])
    for (const later of ['bcde', 'b'])
      for (const from of [1, 3]) {
        const { replica, addRequests, verdictOf } = await returning(t, number, later, { from })
        if (from === 1) replica.prune(new Date())
        addRequests()
        replica.prune(new Date(1_000))
        assert.equal(await verdictOf('paid'), 'pruned')
        if (later !== 'b') assert.equal(await verdictOf('lost'), 'expired')
      }
})

test('a request that nodes may have forgotten is resent only by a replica that has caught up', async (t) => {
  const [log, file] = [logOf(...Array(50).fill('')), aFile(t)]
  const request = { namespace: 'app', data: 'a' }
  log.lifeBlocks = 1e6
  log.onSend = (message) => log.add(message)
  const first = start(t, log, file)
  await first.replica.submit(request, { key: 'k' })
  await first.replica.close()
  first.db.exec('DROP TABLE lines; DROP TABLE diseq_state; DROP TABLE diseq_outcomes')
  first.db.exec('UPDATE diseq_requests SET number = NULL')
  log.pageBlocks = 1
  const { replica, lines } = start(t, log, file)
  await replica.submit(request, { key: 'k' })
  assert.equal(log.sent.length, 1)
  log.onSend = (message) => (log.sent.length === 2 ? assert.fail('down') : log.add(message))
  await assert.rejects(replica.submit(request, { key: 'l' }), /down/)
  await replica.submit(request, { key: 'l' })
  assert.equal(lines(), 'a a')
})

test('a replica does not look current during an unfinished read, and resumes after it', async (t) => {
  const [log, file] = [logOf('a b'), aFile(t)]
  const [reader, writer] = [start(t, log, file), start(t, log, file)]
  reader.db.exec('PRAGMA journal_mode = WAL')
  await reader.replica.caughtUp()
  const query = reader.db.prepare('SELECT text FROM lines')
  const rows = query.iterate()
  rows.next()
  await writer.submit('c', 'c')
  assert.deepEqual([reader.replica.status.number, reader.replica.status.lag], [2, undefined])
  await assert.rejects(reader.submit('d', 'd', 20), { code: 'timeout', message: /not read to its end/ })
  rows.return?.()
  await reader.replica.caughtUp()
  assert.equal(query.all().length, 3)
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

/** The other writer is on the same thread, so a statement that waited for it would hang the test. */
const waitForEver = `PRAGMA busy_timeout = ${2 ** 31 - 1}`

test('a request waits for another writer without blocking the thread', async (t) => {
  for (const mode of ['WAL', 'DELETE']) {
    const [log, file] = [logOf(), aFile(t)]
    const { db, submit } = start(t, log, file)
    db.exec(`PRAGMA journal_mode = ${mode}`)
    using holder = new DatabaseSync(file)
    holder.exec('BEGIN EXCLUSIVE')
    db.exec(waitForEver)
    const waiting = submit('b', 'b')
    log.add('a')
    await assert.rejects(submit('c', 'c', 20), { code: 'timeout', message: /database is locked/ })
    holder.exec('COMMIT')
    assert.deepEqual(await waiting, { text: 'b', count: 2 })
  }
})

test('a request that has outlived its signature while waiting for a lock is signed again', async (t) => {
  const log = logOf()
  const { db, submit, atTip } = start(t, log)
  await atTip()
  db.function('guard', () => (log.blocks.length < 3 ? assert.fail('database is locked') : null))
  db.exec('CREATE TEMP TRIGGER guard BEFORE INSERT ON diseq_requests BEGIN SELECT guard(); END')
  const exec = t.mock.method(db, 'exec').mock
  const outcome = submit('a', 'k').catch(({ code }) => code)
  await waitFor('it waits', () => exec.calls.some(({ arguments: [sql] }) => sql === 'ROLLBACK'))
  for (const _ of [1, 2, 3]) log.add()
  assert.deepEqual(await outcome, { text: 'a', count: 1 })
})

test('a request with an expiry at which its signature would not count is refused', async (t) => {
  const log = logOf('a', 'b', 'c')
  log.pageBlocks = 1
  const { replica } = start(t, log)
  const submit = (expiresAt: number) =>
    replica.submit({ namespace: 'app', data: 'd', expiresAt }, { key: 'k' })
  await assert.rejects(submit(8_196), /^RangeError: expiresAt: expected a block height up to 8195/)
  assert.deepEqual(await submit(8_195), { text: 'd', count: 4 })
})

test('an expiry counts from the latest block, even if that has not reached the replica', async (t) => {
  const log = logOf('a')
  const { replica } = start(t, log)
  await replica.caughtUp()
  log.blocks.push([])
  const outcome = replica.submit({ namespace: 'app', data: 'b', expiresAt: 8_194 }, { key: 'k' })
  assert.deepEqual(await outcome.catch(String), { text: 'b', count: 2 })
})

test('an imported request with a far expiry finds its outcome before and after that block', async (t) => {
  for (const number of [null, 9])
    for (const laterBlocks of [2_000, 9_000]) {
      const log = Object.assign(logOf(), { lifeBlocks: 9_000, pageBlocks: 1e6 })
      const { db, submit, atTip } = start(t, log)
      await submit('a', 'k')
      log.add('b')
      for (let count = 0; count < laterBlocks; count++) log.add()
      await atTip()
      db.prepare('UPDATE diseq_requests SET number = ?').run(number)
      assert.deepEqual(await submit('a', 'k', 5_000).catch(String), { text: 'a', count: 1 })
    }
})

test('pruning waits for another writer without blocking the thread, and close waits for it', async (t) => {
  const file = aFile(t)
  const { db, replica } = start(t, logOf('a', 'b'), file)
  await replica.caughtUp()
  using holder = new DatabaseSync(file)
  holder.exec('BEGIN IMMEDIATE')
  db.exec(waitForEver)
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
          ? { result: 'equal', number: length }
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
