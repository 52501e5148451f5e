// The means for replicas to agree: the JSON reader, the connection's settings and functions, and the digest of tables.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { Database } from 'node:sqlite'
import { type TestContext, test } from 'node:test'
import { type Entry, readJson } from '../../../../src/client/connect/index.ts'
import { digestTables, type ReplicateOptions, replicate } from '../../../../src/client/sqlite/index.ts'
import { ModelLog } from '../../../support/model-log.ts'
import { defer, tempDir } from '../../../support/scope.ts'
import { jsonErrorOf } from '../../../../src/client/connect/json.ts'
import json from '../../../vectors/message-json.json' with { type: 'json' }
import tables from '../../../vectors/replica-tables.json' with { type: 'json' }

const owner = (_: unknown, sender: string) => sender

function open(t: TestContext, script = '', file = ':memory:'): Database {
  const db = new Database(file)
  defer(t, () => db.close())
  db.exec(script)
  return db
}

/** Applies one block of three messages, and resolves to the first outcome. */
async function run(db: Database, options: Partial<ReplicateOptions<Database, unknown>> = {}) {
  const log = new ModelLog()
  log.add({ namespace: 'app\0', data: 'a\0' }, 'b', 'c')
  await using replica = replicate(log.connect(), db, {
    namespaces: ['app*'],
    apply: () => null,
    owner,
    ...options,
  })
  await replica.caughtUp()
  return (await replica.outcomes({ after: 0 }).next()).value?.outcome
}

const atSecond =
  (sql: string) =>
  (db: Database, { number }: Entry) =>
    number === 2 && db.exec(sql)

test('readJson gives the values of the vectors, and null for anything else', () => {
  for (const { text, value, error } of json.texts) {
    assert.equal(jsonErrorOf(Buffer.from(text)), error, text)
    assert.equal(JSON.stringify(readJson(text)), value, text)
    assert.deepEqual(readJson(Buffer.from(text)), JSON.parse(value), text)
  }
  const invalid = json.invalidUtf8.map((hex) => Buffer.from(hex, 'hex'))
  for (const data of [...invalid, '['.repeat(100_000), '9'.repeat(5_000), '"\ud83d"', null as never])
    assert.equal(readJson(data), null)
})

test('digestTables gives the digests of the vectors', (t) => {
  for (const { scripts, digest } of tables.digests)
    for (const script of scripts) {
      const db = open(t, script)
      assert.equal(digestTables(db), digest, script)
      assert.equal(digestTables(db, []), '0'.repeat(64))
      assert.throws(() => digestTables(db, ['missing']), RangeError)
    }
})

test("a replica resets each of SQLite's flags, unless it is known to change no result", async (t) => {
  const harmless =
    `analysis_limit application_id auto_vacuum automatic_index cell_size_check checkpoint_fullfsync
    empty_result_callbacks fullfsync read_uncommitted secure_delete temp_store threads user_version
    writable_schema`.split(/\s+/)
  // These are not flags, or they make a replica fail.
  const skipped = /_(version|count|limit|check|timeout)$|^query_only$/
  const flagOf = (db: Database, name: string) => Object.values(db.prepare(`PRAGMA ${name}`).get() ?? {})[0]
  const reference = open(t)
  await run(reference)
  const flags = reference
    .prepare('PRAGMA pragma_list')
    .all()
    .map(({ name }) => String(name))
    .filter((name) => !harmless.includes(name) && !skipped.test(name))
    .filter((name) => flagOf(reference, name) === 0 || flagOf(reference, name) === 1)
  assert.ok(flags.length >= 8, flags.join())
  for (const name of flags) {
    const db = open(t, `PRAGMA ${name} = ${1 - flagOf(reference, name)}`)
    await run(db)
    assert.equal(flagOf(db, name), flagOf(reference, name), name)
  }
})

test('a replica takes LIKE in an index, and resets its case sensitivity', async (t) => {
  const apply = (db) => db.prepare("SELECT 'a' LIKE 'A' AS isLike").get().isLike
  const init = (db) => db.exec("CREATE TABLE t (a TEXT) STRICT; CREATE INDEX i ON t (a) WHERE a LIKE 'x%'")
  assert.equal(await run(open(t), { init, apply }), 1)
  const sensitive = open(t)
  sensitive.exec('PRAGMA case_sensitive_like = ON')
  const unfinished = sensitive.prepare('VALUES (1), (2)').iterate()
  unfinished.next()
  await assert.rejects(run(sensitive, { apply }), /finish every query first/)
  unfinished.return()
  assert.equal(await run(sensitive, { apply }), 1)
})

test('a replica binds values as Python does, and replaces NUL in text', async (t) => {
  const apply = (db: Database, { text, namespace }: Entry) =>
    [15, 1.5, true, undefined, new Uint8Array(), text, namespace].map(
      (value) => db.prepare("SELECT quote(:value) || ' ' || typeof(?) AS found").get({ value }, value)?.found,
    )
  const expected = [
    '15 integer',
    '1.5 real',
    '1 integer',
    'NULL null',
    "X'' blob",
    "'a\ufffd' text",
    "'app\ufffd' text",
  ]
  assert.deepEqual(await run(open(t), { apply }), expected)
})

test("the connection of open binds as the rules' argument does, unless old logs depend on its own way", async (t) => {
  for (const [strict, expected] of [
    [undefined, 19],
    [true, 19.5],
  ] as const) {
    const file = join(tempDir(t), 'app.sqlite')
    const own = new Database(file)
    const prepare = (db: Database) => db.prepare('SELECT ? / 100 AS euros')
    const earlier = prepare(own)
    const apply = () => [earlier, prepare(own)].map((each) => each.get(1_950)?.euros)
    const db = open(t, '', file)
    assert.deepEqual(await run(db, { open: () => own, apply, strict }), [expected, expected])
    assert.equal(prepare(db).get(1_950)?.euros, 19.5)
  }
})

test('a write that the rules prepare again is as new, whatever they did with the earlier one', async (t) => {
  const init = (db: Database) => db.exec('CREATE TABLE t (a)')
  const apply = (db: Database, { number }: Entry) => {
    if (number > 1) return null
    const insert = () => db.prepare('INSERT INTO t VALUES (?) RETURNING typeof(a) AS type')
    const [plain, big, closed] = [insert(), insert(), insert()]
    big.setReadBigInts(true)
    closed.close()
    const counts = [plain, big, insert()].map((each) => typeof each.run(1).changes)
    const { type } = insert().get(1)
    db.exec('DROP TABLE t')
    assert.throws(insert, /no such table/)
    return [...counts, type]
  }
  const db = open(t, '', join(tempDir(t), 'app.sqlite'))
  assert.deepEqual(await run(db, { init, apply }), ['number', 'bigint', 'number', 'integer'])
})

test('a replica refuses a tag store, which binds integers as REAL', async (t) => {
  t.mock.method(console, 'error', () => undefined)
  const apply = (db: Database) => db.createTagStore().get`SELECT ${1_950} / 100 AS euros`
  await assert.rejects(run(open(t), { apply }), /tag store .* use prepare/)
})

test('a transaction that apply replaces with another stops the replica', async (t) => {
  t.mock.method(console, 'error', () => undefined)
  const commitThenRollBack = (db: Database, { number }: Entry) =>
    db.exec(`${number === 2 ? 'ROLLBACK' : 'COMMIT'}; BEGIN`)
  for (const options of [
    { apply: atSecond('ROLLBACK; BEGIN') },
    { apply: atSecond('COMMIT; BEGIN') },
    { apply: commitThenRollBack },
  ]) {
    const db = open(t)
    await assert.rejects(run(db, options), /must not commit or roll back/)
    await assert.rejects(run(db), /rebuild it/)
  }
})

test('a rollback to the savepoint of an earlier message stops the replica', async (t) => {
  t.mock.method(console, 'error', () => undefined)
  const apply = (db: Database, { number }: Entry) => db.exec(number === 1 ? 'SAVEPOINT s' : 'ROLLBACK TO s')
  const db = open(t)
  await assert.rejects(run(db, { apply }), /must not commit or roll back/)
  await assert.rejects(run(db), /rebuild it/)
})

test('a replica stops at the statements of the vectors, wherever its page ends, and can resume', async (t) => {
  t.mock.method(console, 'error', () => undefined)
  for (const { script, problem } of tables.statements) {
    const db = open(t)
    const apply = atSecond(script)
    if (problem === null) await run(db, { apply })
    else {
      await assert.rejects(
        run(db, { apply }),
        { code: 'apply-failed', message: RegExp(`message 2 .*${problem}`) },
        script,
      )
      await assert.rejects(run(open(t), { init: (db) => db.exec(script) }), RegExp(problem), script)
      assert.equal(db.prepare('SELECT count(*) AS n FROM diseq_outcomes').get()?.n, 1, script)
    }
  }
  await assert.rejects(run(open(t, "PRAGMA encoding = 'UTF-16'")), /not in UTF-8/)
})

test("a replica's own connection refuses the same statements, even if the next message undoes them", async (t) => {
  t.mock.method(console, 'error', () => undefined)
  for (const { script, undo } of tables.statements.filter((each) => 'undo' in each)) {
    const db = open(t, '', join(tempDir(t), 'app.sqlite'))
    const apply = (db: Database, { number }: Entry) =>
      number > 1 && db.prepare(number === 2 ? script : undo).run().changes
    await assert.rejects(run(db, { apply }), { code: 'apply-failed', message: /message 2 / }, script)
    await run(db)
  }
})

test('time functions give the values and types of the built-in ones', async (t) => {
  const query = `SELECT ${tables.times.map((call) => `quote(${call})`).join(" || ' ' || ")} AS found`
  const apply = (db: Database) => db.prepare(query).get()?.found
  assert.equal(await run(open(t), { apply }), apply(open(t)))
})

test('the last rowid, the count of changes and a full-text table do not depend on where pages end', async (t) => {
  const digests = new Set<string>()
  for (const isRestarted of [false, true]) {
    const [log, file] = [new ModelLog(), join(tempDir(t), 'app.sqlite')]
    const init = (db: Database) => db.exec('CREATE VIRTUAL TABLE goods USING fts5(name)')
    const apply = (db: Database, { text }: Entry) => {
      const found = db.prepare('SELECT last_insert_rowid() AS id, changes() AS count').get()
      db.prepare('INSERT INTO goods VALUES (?)').run(text)
      return [found, digestTables(db)]
    }
    for (const text of ['red kettle', 'blue cup', 'green jug']) {
      log.add(text)
      if (!isRestarted && log.blocks.length < 3) continue
      await using replica = replicate(log.connect(), open(t, '', file), {
        namespaces: ['app'],
        init,
        apply,
        owner,
      })
      await replica.caughtUp()
      if (log.blocks.length === 3) digests.add(JSON.stringify(replica.digest()))
    }
    assert.notEqual(digestTables(open(t, '', file)), '0'.repeat(64))
  }
  assert.equal(digests.size, 1)
})

test('VACUUM renumbers no row, whenever its table was created, renamed or lost its index', async (t) => {
  const db = open(t, 'CREATE TABLE earlier (text)')
  const init = (db: Database) =>
    db.exec('CREATE TABLE "a ""b" (text); CREATE TABLE indexed (text); CREATE INDEX own ON indexed (text)')
  const tables = ['earlier', 'renamed', '"a ""b"', 'indexed']
  const steps = [
    'ALTER TABLE "a ""b" RENAME TO renamed; CREATE TABLE "a ""b" (text); CREATE TABLE copy (text)',
    tables
      .map((name) => `INSERT INTO ${name} VALUES (1), (2); DELETE FROM ${name} WHERE rowid = 1`)
      .join(';'),
    'DROP INDEX own; INSERT INTO copy SELECT * FROM renamed',
  ]
  await run(db, { init, apply: (db, { number }) => db.exec(String(steps[number - 1])) })
  db.exec('VACUUM')
  const rowids = [...tables, 'copy'].map((name) => db.prepare(`SELECT rowid FROM ${name}`).get()?.rowid)
  assert.deepEqual(rowids, [2, 2, 2, 2, 1])
})

test('a replica turns on foreign keys', async (t) => {
  const apply = (db: Database) => db.prepare('PRAGMA foreign_keys').get()?.foreign_keys
  assert.equal(await run(open(t, 'PRAGMA foreign_keys = OFF'), { apply }), 1)
})

test('a replica refuses named parameters that it does not convert', async (t) => {
  t.mock.method(console, 'error', () => undefined)
  class Payment {
    amount = 50
  }
  const apply = (db) => db.prepare('SELECT typeof(:amount) AS type').get(new Payment()).type
  await assert.rejects(run(open(t), { apply }), /in a plain object/)
})

test('lower and upper fail in a build of SQLite that changes the case of non-ASCII letters', async (t) => {
  t.mock.method(console, 'error', () => undefined)
  const db = open(t)
  db.function('lower', { varargs: true }, (text) => String(text).toLowerCase())
  for (const name of ['lower', 'upper'])
    await assert.rejects(run(db, { apply: atSecond(`SELECT ${name}('a')`) }), /without ICU/)
})

test('a changed first block is refused, even before any block is applied', async (t) => {
  const [db, refusal] = [open(t), { code: 'bad-database', message: /^from is 2, .* from block 1/ }]
  await replicate(new ModelLog().connect(), db, { namespaces: ['app*'], apply: () => null, owner }).close()
  await assert.rejects(run(db, { from: 2, namespaces: ['*'] }), refusal)
  await run(db)
  await assert.rejects(run(db, { from: 2 }), refusal)
})

test("a NUL does not keep a replica's rules from reading or assigning json", async (t) => {
  const apply = (_: unknown, entry: Entry) => [entry.json ?? null, Object.assign(entry, { json: 'own' }).json]
  assert.deepEqual(await run(open(t), { apply }), [null, 'own'])
})
