// Request keys in the log, and versions of the rules, on a model log.
import assert from 'node:assert/strict'
import type { Database } from 'node:sqlite'
import { type TestContext, test } from 'node:test'
import type { Entry } from '../../../../src/client/connect/index.ts'
import { ClientError } from '../../../../src/client/index.ts'
import { hashOfKey } from '../../../../src/client/sqlite/keys.ts'
import { encodeKeyedContent } from '../../../../src/core/codec/index.ts'
import type { ModelLog } from '../../../support/model-log.ts'
import {
  aFile,
  append,
  logOf,
  type Options,
  silence,
  start,
} from '../../../support/replicas/model-replica.ts'
import { waitFor } from '../../../support/wait.ts'

const keyed = (key: string, text: string) => ({
  namespace: 'app',
  data: encodeKeyedContent({ keyHash: hashOfKey(key), content: Buffer.from(text) }),
})
const down = () =>
  Promise.reject(new ClientError('unreachable', 'down', { node: 'node', mayBecomeFinal: false }))

/** The signing keys `a` and `b` are Acme's. */
const owner = (_: unknown, sender: string) => ('ab'.includes(sender[0] as string) ? 'acme' : null)

test('a key stands for one request: equal content under another key counts, and other content is refused', async (t) => {
  const log = logOf()
  const { replica, submit, lines } = start(t, log, ':memory:', { namespaces: ['app', 'more/*'] })
  await Promise.all([submit('é', 'one'), submit('é', 'two')])
  assert.deepEqual(await submit('é', 'one'), { text: 'é', count: 1 })
  const conflict = { code: 'key-conflict', mayBecomeFinal: false }
  await assert.rejects(submit('e', 'one'), conflict)
  await assert.rejects(replica.submit({ namespace: 'more/x', data: 'é' }, { key: 'one' }), conflict)
  assert.equal(log.sent.length, 2)
  const racing = await Promise.allSettled([submit('x', 'three'), submit('y', 'three')])
  assert.deepEqual(
    [lines(), ...racing.map((each) => each.reason?.code)],
    ['é é x', undefined, 'key-conflict'],
  )
})

test('a key is applied once, although it is repeated from an empty file that has not caught up', async (t) => {
  const log = Object.assign(logOf(...'abcdefgh'), { pageBlocks: 1 })
  const first = start(t, log)
  const outcome = await first.submit('pay', 'k')
  const rebuilt = start(t, log)
  assert.deepEqual(await rebuilt.submit('pay', 'k'), outcome)
  assert.equal(log.sent.length, 2)
  await first.submit('z', 'l')
  await rebuilt.atTip()
  assert.deepEqual([first.lines(), rebuilt.lines()], Array(2).fill('a b c d e f g h pay z'))
  const items = rebuilt.replica.outcomes({ after: 8 })
  assert.deepEqual([(await items.next()).value?.number, (await items.next()).value?.number], [9, 11])
})

test("a key holds across an owner's signing keys, even if the first attempt arrives last", async (t) => {
  const log = logOf()
  const [old, rotated] = ['a', 'b'].map((sender) => start(t, log, ':memory:', { sender, owner }))
  assert.deepEqual(await old.submit('one', 'k'), await rotated.submit('one', 'k'))
  const deliver = log.onSend
  log.onSend = down
  await assert.rejects(old.submit('two', 'l'), { code: 'unreachable', mayBecomeFinal: true })
  const delayed = log.sent.at(-1)
  log.onSend = deliver
  await rotated.submit('two', 'l')
  log.add(delayed)
  await old.atTip()
  assert.deepEqual([await old.submit('two', 'l'), old.lines()], [{ text: 'two', count: 2 }, 'one two'])
})

test("nobody takes another's key: not an outsider, a snapshot's giver, or a member named like a signing key", async (t) => {
  const [log, copy] = [logOf(), aFile(t)]
  const named = (_: unknown, sender: string) => (sender[0] === 'd' ? 'a'.repeat(64) : null)
  const giver = start(t, log, ':memory:', { sender: 'c', owner: named })
  await start(t, log, ':memory:', { sender: 'd', owner: named }).submit('pay', 'k')
  await giver.submit('pay', 'k')
  giver.db.prepare('VACUUM INTO ?').run(copy)
  assert.deepEqual(await start(t, log, copy, { owner: named }).submit('pay', 'k'), { text: 'pay', count: 3 })
})

test("a signing key that was rejected before its admission gets its owner's outcome afterwards", async (t) => {
  const log = logOf()
  const options: Options = {
    owner: (db, sender) =>
      sender[0] === 'a' || db.prepare("SELECT 1 FROM lines WHERE text = 'admit'").get() ? 'acme' : null,
    apply: (db, entry) => (entry.sender?.[0] === 'b' ? 'not a member' : append(db, entry)),
  }
  const [old, rotated] = ['a', 'b'].map((sender) => start(t, log, ':memory:', { ...options, sender }))
  const outcome = await old.submit('pay', 'k')
  assert.equal(await rotated.submit('pay', 'k'), 'not a member')
  log.add('admit')
  await rotated.atTip()
  assert.deepEqual(await rotated.submit('pay', 'k'), outcome)
})

test("a request that admits its own sender holds across that owner's signing keys", async (t) => {
  const log = logOf()
  const owner = (db: Database) => (db.prepare('SELECT 1 FROM lines').get() ? 'acme' : null)
  const [old, rotated] = ['a', 'b'].map((sender) => start(t, log, ':memory:', { sender, owner }))
  assert.deepEqual(await old.submit('open', 'k'), await rotated.submit('open', 'k'))
})

test('only a whole header in signed content is a key, and only from version 1', async (t) => {
  const log = logOf()
  const { sign } = log.connect()
  const whole = keyed('k', '[1]')
  log.add(whole, await sign({ ...whole, data: whole.data.subarray(0, 47) }), await sign(whole))
  log.add(await sign({ ...whole, timestamp: 1 }))
  const apply = (_: unknown, { content, json }: Entry) => `${content.length}${JSON.stringify(json ?? '')}`
  for (const [strict, expected] of [
    [undefined, '51"" 47"" 3[1] -'],
    [true, '51"" 47"" 51"" 51""'],
  ] as const) {
    const { db, atTip } = start(t, log, ':memory:', { apply, strict })
    await atTip()
    const outcomes = db.prepare('SELECT outcome FROM diseq_outcomes').all()
    assert.equal(outcomes.map(({ outcome }) => (outcome ? JSON.parse(outcome) : '-')).join(' '), expected)
  }
})

test('a pruned key is never new', async (t) => {
  const log = logOf()
  const [{ replica, submit, lines, atTip }, whole] = [start(t, log), start(t, log)]
  await replica.prune(new Date())
  await submit('a', 'k')
  await submit('b', 'l')
  await replica.prune(new Date(1_000))
  assert.equal(replica.digest(1).number, 1)
  await replica.prune(new Date())
  await assert.rejects(submit('a', 'k'), { code: 'pruned', mayBecomeFinal: true })
  log.add({ ...log.sent[0], timestamp: 0 })
  await Promise.all([atTip(), whole.atTip()])
  assert.deepEqual([lines(), replica.status], ['a b', whole.replica.status])
})

test('a request is signed again when the replica passes its last block, unless it has its own expiry', async (t) => {
  const log = logOf()
  const { replica, submit, atTip } = start(t, log)
  const verdicts = [
    new ClientError('refused', 'expired', { node: 'node', status: 422 }),
    new ClientError('outcome-unknown', 'expired', { node: 'node', problemCode: 'expired' }),
  ]
  const deliver = log.onSend
  log.onSend = () => Promise.reject(verdicts[log.sent.length % 2])
  const lost = submit('lost', 'lost')
  const limited = replica.submit({ namespace: 'app', data: 'limited', expiresAt: 3 }, { key: 'limited' })
  await waitFor('both are sent', () => log.sent.length === 2)
  log.onSend = deliver
  log.add()
  log.add()
  await atTip()
  assert.equal(log.sent.length, 2)
  log.add()
  await assert.rejects(limited, { code: 'expired', mayBecomeFinal: true })
  assert.deepEqual(await lost, { text: 'lost', count: 1 })
  assert.deepEqual(await submit('limited', 'limited'), { text: 'limited', count: 2 })
})

test('a replica that knows requests needs the option owner, which must return a name', async (t) => {
  silence(t)
  const log = logOf()
  for (const options of [{}, { strict: true, version: 1 }])
    assert.throws(() => start(t, log, ':memory:', { ...options, owner: undefined }), /needs the option owner/)
  start(t, logOf(), ':memory:', { strict: true, owner: undefined })
  log.add(await log.connect().sign(keyed('k', 'a')))
  const { replica } = start(t, log, ':memory:', { owner: () => 7 as never })
  await assert.rejects(replica.join(), { code: 'apply-failed', message: /owner must return a string/ })
})

/** A message that is a number sets the version. */
function versioned(t: TestContext, log: ModelLog, file: string, options: Options) {
  const apply = (db: Database, entry: Entry) => {
    if (/^\d$/.test(entry.text)) db.prepare('UPDATE diseq_rules SET version = ?').run(Number(entry.text))
    return append(db, entry)
  }
  return start(t, log, file, { apply, ...options })
}

test('a replica stops before a version that it does not know, and an upgraded one resumes there', async (t) => {
  silence(t)
  const [log, file] = [logOf('a', 'b 2 c'), aFile(t)]
  for (const _ of ['first', 'restarted']) {
    const { replica, lines } = versioned(t, log, file, {})
    await assert.rejects(replica.join(), { code: 'outdated', message: /message 3 .* needs version 2/ })
    assert.deepEqual([lines(), replica.status.lag], ['a b', undefined])
  }
  const upgraded = versioned(t, log, file, { version: 2 })
  await upgraded.atTip()
  assert.equal(upgraded.lines(), 'a b 2 c')
  assert.throws(() => versioned(t, log, file, {}), { code: 'outdated' })
  log.add('1')
  await assert.rejects(upgraded.replica.join(), { code: 'apply-failed', message: /must not fall below 2/ })
})

test('a replica starts only at a version that it knows', (t) => {
  const init = (db: Database) => db.exec('UPDATE diseq_rules SET version = 2')
  assert.throws(() => start(t, logOf(), ':memory:', { init }), { code: 'outdated' })
  start(t, logOf(), ':memory:', { init, version: 2 })
})

test('version 0 does not stand in for strict, which an earlier database needs', (t) => {
  assert.throws(() => start(t, logOf(), ':memory:', { version: 0 }), /^RangeError: version: .* strict: true/)
  start(t, logOf(), ':memory:', { version: 0, strict: true })
})

test('an outdated worker stops when another has raised the version of their database', async (t) => {
  silence(t)
  const [log, behind, file] = [logOf('2'), logOf(), aFile(t)]
  const outdated = versioned(t, behind, file, {})
  await versioned(t, log, file, { version: 2 }).atTip()
  behind.add('2')
  await assert.rejects(outdated.replica.join(), { code: 'outdated' })
})

test('submit refuses new keys at version 0, but not while the replica may still reach version 1', async (t) => {
  const [log, file] = [Object.assign(logOf(...'abc'), { pageBlocks: 1 }), aFile(t)]
  const options = { strict: true, version: 1 }
  const refusal = { code: 'outdated', message: /upgrade every member/ }
  await assert.rejects(versioned(t, log, file, options).submit('d', 'k'), refusal)
  assert.deepEqual(log.sent, [])
  log.add('1')
  assert.deepEqual(await versioned(t, log, ':memory:', options).submit('d', 'k'), { text: 'd', count: 5 })
  assert.throws(() => versioned(t, log, file, { version: 1 }), {
    code: 'bad-database',
    message: /strict: true/,
  })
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

test('a node that has pruned does not end a request', async (t) => {
  const log = logOf()
  log.onSend = () => Promise.reject(new ClientError('refused', 'pruned', { node: 'node', status: 410 }))
  await assert.rejects(start(t, log).submit('a', 'k', 100), { code: 'timeout' })
})

test('requests keep the order of their calls, although an earlier one takes longer to sign', async (t) => {
  const log = logOf()
  const connect = log.connect.bind(log)
  const signatures: (() => void)[] = []
  log.connect = () => {
    const diseq = connect()
    const sign = (message) => new Promise((resolve) => signatures.push(() => resolve(diseq.sign(message))))
    return { ...diseq, sign }
  }
  const { submit } = start(t, log)
  const outcomes = Promise.all(['a', 'b', 'c'].map((text) => submit(text, text)))
  await waitFor('all are being signed', () => signatures.length === 3)
  for (const finish of signatures.toReversed()) finish()
  await outcomes
  assert.deepEqual(
    log.sent.map(({ data }) => Buffer.from(data).toString().at(-1)),
    ['a', 'b', 'c'],
  )
})

test('a request ends at a refusal, at its signal and at close', async (t) => {
  const log = logOf()
  const { replica, submit } = start(t, log)
  log.onSend = () => Promise.reject(new ClientError('refused', 'too large', { node: 'node', status: 413 }))
  await assert.rejects(submit('a', 'k'), { status: 413, mayBecomeFinal: true })
  log.onSend = () => undefined
  const caller = new AbortController()
  const aborted = replica.submit({ namespace: 'app', data: 'a' }, { key: 'k', signal: caller.signal })
  const closed = assert.rejects(submit('a', 'k', Infinity), { code: 'aborted', message: /closed/ })
  await waitFor('both are sent', () => log.sent.length === 3)
  caller.abort()
  await assert.rejects(aborted, { code: 'aborted' })
  await Promise.all([replica.close(), closed])
})

test('a replica takes a request for a name that its options spell with brackets', async (t) => {
  const log = logOf('before')
  const { replica } = start(t, log, ':memory:', { namespaces: ['a[,]b'] })
  await replica.submit({ namespace: 'a,b', data: 'a' }, { key: 'k' })
  assert.equal(log.sent.length, 1)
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
