import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Pending } from '../../../../../src/node/replica/pool/prepared.ts'
import { WaitingShares } from '../../../../../src/node/replica/pool/waiting-shares.ts'
import type { Batch, BatchId, MessageId } from '../../../../../src/core/types/index.ts'

function pending(namespace: string | undefined, sizeBytes = 100, group?: { size: number }): Pending {
  const message = { data: new Uint8Array(), timestamp: 0, ...(namespace === undefined ? {} : { namespace }) }
  return { id: '' as MessageId, message, sizeBytes, ...(group === undefined ? {} : { group }) }
}

function aBatch(id: string, namespaces: readonly string[], sizeBytes: number): Batch {
  const messages = namespaces.map((namespace) => pending(namespace).message)
  return { id: id as BatchId, messages, bytes: new Uint8Array(sizeBytes) } as unknown as Batch
}

test('a namespace has room until it has an equal share of what may wait', () => {
  const shares = new WaitingShares()
  shares.add(aBatch('1', ['busy'], 2_900), [pending('busy')])
  shares.add(aBatch('2', ['quiet', 'busy'], 400), [pending('quiet'), pending('busy')])
  assert.equal(shares.haveRoomFor([pending('busy')], 6_000), false)
  assert.equal(shares.haveRoomFor([pending('quiet')], 6_000), true)
  assert.equal(shares.haveRoomFor([pending(undefined)], 6_000), true)
  assert.equal(shares.haveRoomFor([pending('quiet'), pending('busy')], 6_000), false)
  shares.settle((id) => id === '2')
  assert.equal(shares.haveRoomFor([pending('busy')], 6_000), true)
})

test('a client that invents a namespace for each message has one share, and others still find room', () => {
  const shares = new WaitingShares()
  const flood = Array.from({ length: 50 }, (_, at) => `flood ${at}`)
  const from = (client: string, namespace: string) => ({ ...pending(namespace), client })
  for (const name of flood) shares.add(aBatch(name, [name], 100), [from('flooder', name)])
  shares.add(aBatch('other', ['other'], 100), [from('somebody', 'other')])
  const maxBytes = 6_000
  assert.equal(shares.haveRoomFor([from('flooder', 'one more')], maxBytes), false)
  assert.equal(shares.haveRoomFor([from('incoming', 'quiet')], maxBytes), true)
  assert.equal(shares.haveRoomFor([from('somebody', 'quiet')], maxBytes), true)
  shares.settle(() => false)
  assert.equal(shares.haveRoomFor([from('flooder', 'one more')], maxBytes), true)
})

test('namespaces share a batch only if they have few bytes and similar backlogs, and a group stays whole', () => {
  const shares = new WaitingShares()
  shares.add(aBatch('1', ['backlogged'], 5_000), [pending('backlogged', 5_000)])
  const group = { size: 2 }
  const items = [
    pending('busy', 600),
    pending('a'),
    pending('b', 50, group),
    pending('busy', 50, group),
    pending('busy', 600),
    pending('backlogged'),
    pending(undefined, 120),
  ]
  assert.deepEqual(
    shares.separate(items, 1_600).map((list) => list.map((item) => items.indexOf(item))),
    [[0, 4], [1, 6], [2, 3], [5]],
  )
})
