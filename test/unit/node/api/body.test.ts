import assert from 'node:assert/strict'
import { PassThrough, Readable } from 'node:stream'
import { test } from 'node:test'
import { BodyBudget } from '../../../../src/node/api/budget/write-budget.ts'
import { BodyReader, linesOf, parseJson } from '../../../../src/node/api/body.ts'

async function* pieces(...texts: string[]): AsyncGenerator<Buffer> {
  for (const text of texts) yield Buffer.from(text)
}

async function linesIn(texts: string[], maxLineBytes = 100): Promise<string[]> {
  const lines: string[] = []
  for await (const line of linesOf(pieces(...texts), maxLineBytes)) lines.push(line.toString())
  return lines
}

test('finds lines across any chunk boundaries, and skips blank ones', async () => {
  assert.deepEqual(await linesIn(['a\nb', 'c', 'd\n\n', ' \r\n', 'e']), ['a', 'bcd', 'e'])
  assert.deepEqual(await linesIn(['', '\n\n']), [])
  assert.deepEqual(await linesIn(['last\n']), ['last'])
  assert.deepEqual(await linesIn([' \r', '\n\t', ' a b ', '\r', '\n', ' ']), ['a b \r'])
  assert.deepEqual(await linesIn(['\n'.repeat(1000), ' '.repeat(1000), 'a']), ['a'])
})

test('refuses a line over the bound before its end has come, and takes one at the bound', async () => {
  assert.deepEqual(await linesIn(['abcd\nef'], 4), ['abcd', 'ef'])
  await assert.rejects(linesIn(['abcde\n'], 4), { code: 'message-too-large' })
  await assert.rejects(linesIn(['abc', 'de'], 4), { code: 'message-too-large' })
})

test('reads a body up to the limit and gives its budget back', async () => {
  const budget = new BodyBudget(100)
  const reader = new BodyReader(budget)
  const body = await reader.read(Readable.from(pieces('12', '345')), Number.NaN, 5)
  assert.equal(body.toString(), '12345')
  assert.equal(budget.usedBytes, 5)
  reader.release()
  assert.equal(budget.usedBytes, 0)
})

test('refuses a body over the limit, announced or not', async () => {
  const reader = new BodyReader(new BodyBudget(100))
  await assert.rejects(reader.read(Readable.from(pieces('12')), 6, 5), { code: 'body-too-large' })
  await assert.rejects(reader.read(Readable.from(pieces('123', '456')), Number.NaN, 5), {
    code: 'body-too-large',
  })
})

test('refuses a body where all bodies together are more than the budget, unless it is small', async () => {
  const budget = new BodyBudget(10_000)
  const read = (bytes, announcedBytes = bytes) =>
    new BodyReader(budget).read(Readable.from(pieces('1'.repeat(bytes))), announcedBytes, 10_000)
  await read(9_000)
  await assert.rejects(read(4_097, Number.NaN), { code: 'busy' })
  // Refused for its announced size, unread.
  await assert.rejects(read(0, 4_097), { code: 'busy' })
  await read(4_096)
})

test('refuses a body that is cut off', async () => {
  const payload = new Readable({ read() {} })
  const body = new BodyReader(new BodyBudget(100)).read(payload, 10, 100)
  payload.push('123')
  payload.destroy(new Error('aborted'))
  await assert.rejects(body, { code: 'invalid-json' })
})

test('takes JSON of well-formed UTF-8 only', () => {
  assert.deepEqual(parseJson(Buffer.from('{"a":"ü"}'), 'It'), { a: 'ü' })
  for (const bytes of [Buffer.from('{'), Buffer.from(''), Buffer.from([0x22, 0xff, 0x22])]) {
    assert.throws(() => parseJson(bytes, 'It'), { code: 'invalid-json' })
  }
})

test('a body that is read line by line may take any time as a whole, and only so long for a line', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const payload = new Readable({ read() {} })
  const reader = new BodyReader(new BodyBudget(100), { wholeMs: 60_000, lineMs: 30_000 })
  const lines = linesOf(reader.chunks(payload, 100), 100)
  for (let minutes = 0; minutes < 3; minutes += 1) {
    const line = lines.next()
    t.mock.timers.tick(29_999)
    payload.push('line\n')
    assert.equal((await line).value?.toString(), 'line')
    reader.lineCame()
  }
  const stalled = assert.rejects(lines.next(), { code: 'request-timeout' })
  t.mock.timers.tick(30_000)
  await stalled
})

test('a body that is read whole has its time', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const patience = { wholeMs: 60_000, lineMs: 30_000 }
  const payload = new Readable({ read() {} })
  const body = new BodyReader(new BodyBudget(100), patience).read(payload, 10, 100)
  const slow = assert.rejects(body, { code: 'request-timeout' })
  t.mock.timers.tick(60_000)
  await slow
})

test('a body that arrives steadily gets more time, unless the budget is half used', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const outcomeOf = async (budgetBytes: number, chunkBytes: number) => {
    const payload = new PassThrough()
    const reader = new BodyReader(new BodyBudget(budgetBytes), { wholeMs: 80, lineMs: 80 })
    const outcome = reader.read(payload, Number.NaN, 10_000).then(
      ({ length }) => length,
      ({ code }) => code,
    )
    for (let count = 0; count < 3; count++) {
      payload.write(Buffer.alloc(chunkBytes))
      await new Promise(setImmediate)
      t.mock.timers.tick(80)
    }
    payload.end()
    return outcome
  }
  assert.equal(await outcomeOf(6_001, 1_000), 3_000)
  assert.equal(await outcomeOf(6_001, 999), 'request-timeout')
  assert.equal(await outcomeOf(6_000, 1_000), 'request-timeout')
})
