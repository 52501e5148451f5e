import assert from 'node:assert/strict'
import { test } from 'node:test'
import { openFileLimit, sharesOf } from '../../../../src/node/process/open-files.ts'

test('the shares of database, peers and clients stay below the limit together', () => {
  for (const limit of [512, 1_024, 4_096, 1_048_576]) {
    const { database, http } = sharesOf(limit, 172)
    assert.ok(database + http + 172 + 100 <= limit, `${limit}: ${database} + ${http}`)
  }
  assert.deepEqual(sharesOf(1_024, 172), { database: 256, http: 496 })
  assert.deepEqual(sharesOf(1_048_576, 172), { database: 1_000, http: 2_000 })
})

test('a tiny limit leaves some connections all the same', () => {
  assert.deepEqual(sharesOf(128, 172), { database: 74, http: 16 })
})

test('reads the limit of the process, whatever the system says', () => {
  const line = (limit: string) => () =>
    `Max processes  1 1 processes\nMax open files            ${limit}  4096  files\n`
  assert.equal(openFileLimit(line('1024')), 1_024)
  assert.equal(openFileLimit(line('unlimited')), Number.MAX_SAFE_INTEGER)
  assert.equal(
    openFileLimit(() => ''),
    1_024,
  )
  const withoutFile = () => {
    throw new Error('ENOENT')
  }
  assert.ok(openFileLimit(withoutFile) > 0)
})
