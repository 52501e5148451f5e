// Homes that released builds wrote are migrated in old-homes.test.ts. These are larger, and interrupted.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { checked } from '../../../../../src/state/storage/checked-store.ts'
import { putChecksummed } from '../../../../../src/state/storage/checksummed.ts'
import { readFormat } from '../../../../../src/state/storage/format.ts'
import { ChainStore } from '../../../../../src/state/storage/index.ts'
import { kindOf } from '../../../../../src/state/storage/key-names.ts'
import { formatVersion, kinds, messagePositionKey } from '../../../../../src/state/storage/keys.ts'
import type { Entry } from '../../../../../src/state/storage/message-index/entries.ts'
import { entriesOf, formatOperations } from '../../../node/replica/full-store.ts'
import { genesis } from '../chain-fixture.ts'
import { blockOf, FrailStore, problemsOf } from './index-fixture.ts'

function oldValue(places: readonly Entry[]): Uint8Array {
  const value = Buffer.alloc(12 * places.length)
  for (const [at, { height, index }] of places.entries()) {
    value.writeUInt32BE(height, 12 * at + 4)
    value.writeUInt32BE(index, 12 * at + 8)
  }
  return value
}

/** A database of format 7 in which each block is a part. Each message is given with its places, newest first. */
async function anOldStore(messages: readonly (readonly Entry[])[]): Promise<FrailStore> {
  const store = new FrailStore()
  await ChainStore.open({ store, genesis })
  const puts = messages.map((places) => {
    const { id, height } = places[0] ?? assert.fail()
    return { type: 'put', key: messagePositionKey(height, id), value: oldValue(places) } as const
  })
  const filter = putChecksummed(Uint8Array.of(kinds.messageFilter, 0, 0, 0, 1), new Uint8Array(64))
  await checked(store).write([...puts, filter, ...formatOperations(7)], { sync: true })
  return store
}

test('a migration that is interrupted after every write resumes, reports its progress and misses no id', async () => {
  const entries = [1, 2, 3].flatMap((height) => blockOf(height, 3_000))
  const store = await anOldStore(entries.map((entry) => [entry]))
  const percents: number[] = []
  const open = () =>
    ChainStore.open({ store, genesis, partMessages: 5_000, onMigration: (at) => percents.push(at) })
  // The format; then each start deletes the filters and moves one piece.
  store.writesLeft = 1
  await assert.rejects(open(), { code: 'write-failed' })
  assert.equal(readFormat(store), formatVersion, 'older releases refuse it before its index changes')
  store.writesLeft = 2
  await assert.rejects(open(), { code: 'write-failed' })
  assert.deepEqual(await problemsOf(store, entries), [])
  store.writesLeft = 2
  const chain = await open()
  assert.deepEqual(percents, [0, 0, 90, 0, 100])

  const places = await chain.messagePositions(entries.map(({ id }) => id))
  assert.ok(
    entries.every(({ height, index }, at) => places[at]?.height === height && places[at].index === index),
  )
  const left = new Set((await entriesOf(store)).map(([key]) => kindOf(key)))
  assert.deepEqual(left, new Set(['meta', 'indexPage']))
  await open()
  assert.equal(percents.length, 5, 'the next start has nothing to do')
})

test('a message that came again keeps each of its places', async () => {
  const [first = assert.fail()] = blockOf(1, 1)
  const again = { ...first, height: 5 }
  const chain = await ChainStore.open({ store: await anOldStore([[again, first]]), genesis })
  const heights = [5, 4, 0].map(async (upTo) => (await chain.messagePositions([first.id], upTo))[0]?.height)
  assert.deepEqual(await Promise.all(heights), [5, 1, undefined])
})

test('the audit reads an old index as it is', async () => {
  const [first = assert.fail(), other = assert.fail()] = blockOf(1, 2)
  const again = { ...first, height: 5 }
  const store = await anOldStore([[again]])
  assert.deepEqual(await problemsOf(store, [first, again]), [], 'older releases kept only the newest place')
  assert.match(String(await problemsOf(store, [again, other])), /^message position \(.*height 1\): missing$/)
  assert.match(String(await problemsOf(store, [first])), /height 5\): not of this chain$/)
})

test('a damaged entry stops the migration, so that the database is repaired', async () => {
  const [entry = assert.fail()] = blockOf(1, 1)
  const store = await anOldStore([[entry]])
  const key = messagePositionKey(1, entry.id)
  await store.write([{ type: 'put', key, value: (store.get(key) ?? assert.fail()).with(7, 2) }])
  await assert.rejects(ChainStore.open({ store, genesis }), { code: 'corrupted' })
})
