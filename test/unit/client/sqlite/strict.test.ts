// The means for replicas to agree: the JSON reader, the strict setting and the digest of tables.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { type TestContext, test } from 'node:test'
import { type Entry, readJson } from '../../../../src/client/connect/index.ts'
import { consumedOf } from '../../../../src/client/connect/messages.ts'
import { digestTables, type ReplicateOptions, replicate } from '../../../../src/client/sqlite/index.ts'
import { withoutNul } from '../../../../src/client/sqlite/strict.ts'
import { ModelLog } from '../../../support/model-log.ts'
import { defer, tempDir } from '../../../support/scope.ts'
import json from '../../../vectors/message-json.json' with { type: 'json' }
import tables from '../../../vectors/replica-tables.json' with { type: 'json' }

function open(t: TestContext, script = '', file = ':memory:'): DatabaseSync {
  const db = new DatabaseSync(file)
  defer(t, () => db.close())
  db.exec(script)
  return db
}

/** Applies one block of three messages, and resolves to the first outcome. */
async function run(db: DatabaseSync, options: Partial<ReplicateOptions<DatabaseSync, unknown>> = {}) {
  const log = new ModelLog()
  log.add({ namespace: 'app\0', data: 'a\0' }, 'b', 'c')
  await using replica = replicate(log.connect(), db, {
    namespaces: ['app*'],
    apply: () => null,
    strict: true,
    ...options,
  })
  await replica.caughtUp()
  return (await replica.outcomes({ after: 0 }).next()).value?.outcome
}

const atSecond =
  (sql: string) =>
  (db: DatabaseSync, { number }: Entry) =>
    number === 2 && db.exec(sql)

test('readJson gives the values of the vectors, and null for anything else', () => {
  for (const { text, value } of json.texts) {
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

test('a strict replica refuses the schemas of the vectors, and by default they get a warning', async (t) => {
  const warnings = t.mock.method(console, 'warn', () => undefined).mock
  for (const { script, problem } of tables.schemas) {
    const [db, init] = [open(t), (db: DatabaseSync) => db.exec(script)]
    if (problem === null) {
      await run(db, { init })
      continue
    }
    const refusal = { code: 'bad-database', message: `strict: ${problem}` }
    await assert.rejects(run(db, { init }), refusal)
    warnings.resetCalls()
    await run(db, { init, strict: false })
    await run(db, { strict: undefined })
    assert.deepEqual(
      warnings.calls.map(({ arguments: [text] }) => text.includes(problem)),
      [true],
    )
    await assert.rejects(run(db), refusal)
  }
  await assert.rejects(run(open(t, "PRAGMA encoding = 'UTF-16'")), /not in UTF-8/)
})

test('a strict replica turns on foreign keys and WAL mode, and no other does', async (t) => {
  const db = open(t, 'PRAGMA foreign_keys = OFF', join(tempDir(t), 'app.sqlite'))
  for (const [strict, expected] of [
    [undefined, '0,delete'],
    [true, '1,wal'],
  ] as const) {
    await run(db, { strict })
    assert.equal(
      Object.values(db.prepare('SELECT * FROM pragma_foreign_keys, pragma_journal_mode').get()).join(),
      expected,
    )
  }
})

test("a strict replica resets each of SQLite's flags, unless it is known to change no result", async (t) => {
  const harmless =
    `analysis_limit application_id auto_vacuum automatic_index cell_size_check checkpoint_fullfsync
    empty_result_callbacks fullfsync read_uncommitted secure_delete temp_store threads trusted_schema user_version
    writable_schema`.split(/\s+/)
  // These are not flags, or they make a replica fail.
  const skipped = /_(version|count|limit|check|timeout)$|^(query_only|defer_foreign_keys)$/
  const flagOf = (db: DatabaseSync, name: string) =>
    Object.values(db.prepare(`PRAGMA ${name}`).get() ?? {})[0]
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

test('a strict replica takes LIKE in an index, and resets its case sensitivity', async (t) => {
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

test('a message with NUL in its namespace is parsed at each access, as any other is', () => {
  const entry = { content: new Uint8Array(), namespace: 'a\0', text: '' }
  const copy = withoutNul(Object.defineProperty(entry, 'json', { get: () => [1, 2] }))
  assert.deepEqual([copy.json.pop(), copy.json.length], [2, 2])
})

test('a strict replica warns of named parameters that it does not convert', async (t) => {
  const warn = t.mock.method(console, 'warn', () => undefined)
  class Payment {
    amount = 50
  }
  const apply = (db) => db.prepare('SELECT typeof(:amount) AS type').get(new Payment()).type
  assert.equal(await run(open(t), { apply }), 'real')
  assert.match(warn.mock.calls.at(-1).arguments[0], /only in a plain object/)
})

test('a strict replica binds values as Python does, and replaces NUL in text', async (t) => {
  const apply = (db: DatabaseSync, { text, namespace }: Entry) =>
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
  const plain = (db: DatabaseSync, { text }: Entry) => [
    db.prepare('SELECT typeof(?) AS type').get(15)?.type,
    text,
  ]
  assert.deepEqual(await run(open(t), { apply: plain, strict: undefined }), ['real', 'a\0'])
})

test('a strict replica stops at a message that defers keys or creates a loose table, and can resume', async (t) => {
  t.mock.method(console, 'error', () => undefined)
  for (const sql of ['PRAGMA defer_foreign_keys = ON', 'CREATE TABLE loose (a)']) {
    const db = open(t)
    await assert.rejects(run(db, { apply: atSecond(sql) }), {
      code: 'apply-failed',
      message: /message 2 .* strict: /,
    })
    await run(db, { apply: atSecond('CREATE TABLE loose (a INT) STRICT') })
  }
})

test('a strict replica stops at a loose table that a later message of the page drops', async (t) => {
  t.mock.method(console, 'error', () => undefined)
  const apply = (db: DatabaseSync, { number }: Entry) =>
    db.exec(number === 2 ? 'CREATE TABLE loose (a)' : 'DROP TABLE IF EXISTS loose')
  await assert.rejects(run(open(t), { apply }), { code: 'apply-failed', message: /message 2 .* strict: / })
})

test('a transaction that apply replaces with another stops the replica', async (t) => {
  t.mock.method(console, 'error', () => undefined)
  const commitThenRollBack = (db: DatabaseSync, { number }: Entry) =>
    db.exec(`${number === 2 ? 'ROLLBACK' : 'COMMIT'}; BEGIN`)
  for (const options of [
    { apply: atSecond('ROLLBACK; BEGIN') },
    { apply: atSecond('COMMIT; BEGIN') },
    { apply: commitThenRollBack, strict: undefined },
  ]) {
    const db = open(t)
    await assert.rejects(run(db, options), /must not commit or roll back/)
    await assert.rejects(run(db), /rebuild it/)
  }
})

test('a build of SQLite that changes the case of non-ASCII letters gets a warning', async (t) => {
  const warnings = t.mock.method(console, 'warn', () => undefined).mock
  for (const strict of [true, undefined, false]) {
    const db = open(t)
    db.function('lower', (text) => String(text).toLowerCase())
    warnings.resetCalls()
    await run(db, { strict })
    assert.deepEqual(
      warnings.calls.map(({ arguments: [text] }) => text.includes('ICU')),
      strict === false ? [] : [true],
    )
  }
})

test('a changed first block is refused by a strict replica, and otherwise gets a warning', async (t) => {
  const [db, warnings] = [open(t), t.mock.method(console, 'warn', () => undefined).mock]
  await run(db)
  await assert.rejects(run(db, { from: 2 }), { code: 'bad-database', message: /^from is 2, .* from block 1/ })
  await run(db, { from: 2, strict: undefined })
  assert.equal(warnings.callCount(), 1)
})

test("a NUL does not keep a strict replica's rules from reading or assigning json", () => {
  const item = { kind: 'message', namespace: 'app\0', data: new TextEncoder().encode('[1]') }
  const entry = withoutNul(consumedOf(item as Entry) as Entry)
  assert.deepEqual(entry.json, [1])
  assert.equal(Object.assign(entry, { json: 'own' }).json, 'own')
})
