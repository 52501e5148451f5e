import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeDelegation, encodeDelegation } from '../../../../src/core/codec/index.ts'
import { PeerHeights } from '../../../../src/node/replica/peers/peer-heights.ts'
import { ValidatorSets } from '../../../../src/node/replica/validator-sets.ts'
import type { PeerId } from '../../../../src/core/types/index.ts'
import { ChainBuilder } from '../../../support/chain-builder.ts'

const later = 1e6
const peer = (name: string) => name as PeerId

test('a delegated peer counts as a node of its validator, up to four per validator', async () => {
  const { genesis } = await ChainBuilder.create()
  const sets = new ValidatorSets(genesis)
  let changes = 0
  sets.onChange(() => changes++)
  for (const name of ['a', 'b', 'c', 'd', 'e']) sets.addDelegation(peer(name), { validator: 1, until: later })
  sets.addDelegation(peer('f'), { validator: 9, until: later })
  assert.deepEqual(
    [...'abcdef'].map((name) => sets.members.get(peer(name))),
    [undefined, 1, 1, 1, 1, undefined],
  )
  assert.deepEqual([sets.isRecentMember(peer('b')), sets.isRecentMember(peer('a'))], [true, false])
  assert.ok(changes > 0)
  // The node key in the validator set takes precedence over a delegation.
  const own = genesis.validators[0]?.peerId ?? assert.fail()
  sets.addDelegation(own, { validator: 1, until: later })
  assert.equal(sets.members.get(own), 0)
})

test('a delegated peer that disconnected is not a member until it returns, and is accepted then', async () => {
  const { genesis } = await ChainBuilder.create()
  const sets = new ValidatorSets(genesis)
  sets.addDelegation(peer('a'), { validator: 1, until: later })
  sets.noteGone(peer('a'))
  assert.deepEqual([sets.members.has(peer('a')), sets.isRecentMember(peer('a'))], [false, true])
  sets.addDelegation(peer('a'), { validator: 1, until: later })
  assert.equal(sets.members.get(peer('a')), 1)
  const own = genesis.validators[0]?.peerId ?? assert.fail()
  sets.noteGone(own)
  assert.equal(sets.members.get(own), 0, 'the node that genesis names is always missed')
})

test('a delegation expires at its time, also while its peer is offline', async () => {
  const { genesis } = await ChainBuilder.create()
  const sets = new ValidatorSets(genesis)
  for (const name of ['a', 'gone']) sets.addDelegation(peer(name), { validator: 1, until: 100 })
  sets.addDelegation(peer('b'), { validator: 1, until: later })
  sets.noteGone(peer('gone'))
  const trustedAt = (nowMs: number) => {
    sets.expireDelegations(nowMs)
    return ['a', 'b', 'gone'].filter((name) => sets.isRecentMember(peer(name)))
  }
  assert.deepEqual(trustedAt(99), ['a', 'b', 'gone'])
  assert.deepEqual(trustedAt(100), ['b'])
  assert.deepEqual([sets.members.get(peer('a')), sets.members.get(peer('b'))], [undefined, 1])
})

test('several nodes of one validator have one say about heights, the highest of theirs', async () => {
  const { genesis } = await ChainBuilder.create()
  const sets = new ValidatorSets(genesis)
  const heights = new PeerHeights(sets)
  const notify = (from: PeerId, finalHeight: number) =>
    heights.note(from, { finalHeight, holding: { height: finalHeight + 1 } })
  for (const name of ['a', 'b', 'c']) sets.addDelegation(peer(name), { validator: 1, until: later })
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
