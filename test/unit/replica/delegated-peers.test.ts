import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeDelegation, encodeDelegation } from '../../../src/codec/index.ts'
import { PeerHeights } from '../../../src/replica/peers/peer-heights.ts'
import { ValidatorSets } from '../../../src/replica/validator-sets.ts'
import type { PeerId } from '../../../src/types/index.ts'
import { ChainBuilder } from '../../support/chain-builder.ts'

const now = 1_000
const later = now + 1e6
const peer = (name: string) => name as PeerId

test('a delegated peer counts as a node of its validator, within limits of number and time', async () => {
  const { genesis } = await ChainBuilder.create()
  const sets = new ValidatorSets(genesis)
  let changes = 0
  sets.onChange(() => changes++)
  for (const name of ['a', 'b', 'c', 'd', 'e'])
    sets.addDelegation(peer(name), { validator: 1, until: later }, now)
  sets.addDelegation(peer('f'), { validator: 9, until: later }, now)
  assert.deepEqual(
    [...'abcdef'].map((name) => sets.members.get(peer(name))),
    [undefined, 1, 1, 1, 1, undefined],
  )
  assert.deepEqual([sets.isRecentMember(peer('b')), sets.isRecentMember(peer('a'))], [true, false])
  assert.ok(changes > 0)
  // A validator's own node key says more than any voucher.
  const own = genesis.validators[0]?.peerId ?? assert.fail()
  sets.addDelegation(own, { validator: 1, until: later }, now)
  assert.equal(sets.members.get(own), 0)
  sets.addDelegation(peer('b'), { validator: 1, until: 5 }, now)
  sets.addDelegation(peer('c'), { validator: 1, until: later }, now)
  assert.equal(sets.members.get(peer('b')), undefined)
})

test('a delegated peer that disconnected is not a member until it returns, and is accepted then', async () => {
  const { genesis } = await ChainBuilder.create()
  const sets = new ValidatorSets(genesis)
  sets.addDelegation(peer('a'), { validator: 1, until: later }, now)
  sets.noteGone(peer('a'))
  assert.deepEqual([sets.members.has(peer('a')), sets.isRecentMember(peer('a'))], [false, true])
  sets.addDelegation(peer('a'), { validator: 1, until: later }, now)
  assert.equal(sets.members.get(peer('a')), 1)
  const own = genesis.validators[0]?.peerId ?? assert.fail()
  sets.noteGone(own)
  assert.equal(sets.members.get(own), 0, 'the node that genesis names is always missed')
})

test("delegations expire by the caller's clock, however far it is from the system's", async () => {
  const { genesis } = await ChainBuilder.create()
  for (const start of [0, 1e14]) {
    const sets = new ValidatorSets(genesis)
    const isMemberAt = (nowMs: number) => {
      sets.addDelegation(peer('other'), { validator: 2, until: nowMs + 1 }, nowMs)
      return sets.members.has(peer('a'))
    }
    sets.addDelegation(peer('a'), { validator: 1, until: start + 100 }, start)
    assert.deepEqual([isMemberAt(start + 99), isMemberAt(start + 100)], [true, false])
  }
})

test('several nodes of one validator have one say about heights, the highest of theirs', async () => {
  const { genesis } = await ChainBuilder.create()
  const sets = new ValidatorSets(genesis)
  const heights = new PeerHeights(sets)
  const notify = (from: PeerId, finalHeight: number) =>
    heights.note(from, { finalHeight, holding: { height: finalHeight + 1 } })
  for (const name of ['a', 'b', 'c']) sets.addDelegation(peer(name), { validator: 1, until: later }, now)
  for (const [at, name] of ['a', 'b', 'c'].entries()) notify(peer(name), 10 + at)
  assert.equal(heights.knownFinal, 0)
  notify(genesis.validators[2]?.peerId ?? assert.fail(), 11)
  assert.equal(heights.knownFinal, 11)
})

test('a delegation has one encoding', () => {
  const delegation = { validator: 258, until: 5, signature: new Uint8Array(64).fill(9) }
  const bytes = encodeDelegation(delegation)
  assert.equal(Buffer.from(bytes).toString('hex'), `01020000000000000005${'09'.repeat(64)}`)
  assert.deepEqual(decodeDelegation(bytes), { ok: true, value: delegation })
  assert.equal(decodeDelegation(bytes.subarray(1)).ok, false)
})
