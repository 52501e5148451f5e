// Which account pays for a batch, and what happens to a batch that it may not write.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type AccountEntry, Accounts, type AccountsFile } from '../../../../../src/state/accounts/index.ts'
import { encodeFrame, peerIdOf, trailerOf } from '../../../../../src/core/codec/index.ts'
import { createSigner } from '../../../../../src/core/crypto/native/index.ts'
import { TimeBudget } from '../../../../../src/node/network/peers/time-budget.ts'
import type { Batch, Message, PeerId } from '../../../../../src/core/types/index.ts'
import { closed } from '../../../../support/accounts.ts'
import { BudgetTestClock } from '../budget-clock.ts'
import { anAdmission, chain, listedPeer, peer } from './admission-fixture.ts'

const author = createSigner(new Uint8Array(32).fill(77))
const bolt = peerIdOf(author.publicKey)
const validator = chain.genesis.validators[1]?.peerId as PeerId
let made = 0
const inNamespace = (namespace: string): Message => ({
  namespace,
  data: new Uint8Array(0),
  timestamp: made++,
})
const aBatch = (messages = [inNamespace('bolt/a')]) => chain.batch({ author, messages })

function aHost(terms: AccountEntry, more: AccountsFile = {}, untrustedMessagesPerSecond = 1e9) {
  let clock = new BudgetTestClock()
  const accounts = new Accounts({ now: () => clock.ms, validatorCount: () => 4 })
  const host = anAdmission({ accounts, untrustedMessagesPerSecond })
  clock = host.clock
  const replace = (entry: AccountEntry) =>
    accounts.replace({ ...closed, ...more, accounts: { bolt: { peers: [bolt], ...entry } } })
  replace(terms)
  const verifyEach = (batch: Batch, from: PeerId, isAskedFor = false) =>
    host.admission.verifyEach({
      frames: [encodeFrame({ kind: 'batch', batch })],
      kinds: ['batch'],
      from,
      isAskedFor,
    }).length === 1
  const released = async (afterMs: number) => {
    host.clock.advance(afterMs)
    await Promise.resolve()
    return host.frames.splice(0).length
  }
  return { ...host, accounts, replace, push: verifyEach, released, usage: accounts.peers.get(bolt)?.usage }
}

/** Three small batches at once, then one per second. */
const small = { bytesPerDay: 3_500 * 86_400, burstBytes: 10_500 }

test("a batch belongs to a peer's account only if the peer is its author and its sender", () => {
  const { push, admit } = aHost({})
  assert.equal(push(aBatch(), bolt), true)
  assert.equal(push(aBatch(), peer), false)
  assert.equal(admit({ kind: 'batch', batch: aBatch() }, 'direct', peer), 'ignore')
  assert.equal(push(chain.batch({ author: createSigner(new Uint8Array(32).fill(78)) }), bolt), false)
})

test('accounts do not apply to a batch that was asked for, or that a trusted node made or sent', () => {
  const { push, usage } = aHost({ bytesPerDay: 0 })
  assert.equal(push(aBatch(), bolt), false)
  assert.equal(push(aBatch(), bolt, true), true)
  for (const from of [validator, listedPeer]) assert.equal(push(aBatch(), from), true)
  assert.equal(push(chain.batch({ author: 2 }), peer), true)
  assert.equal(usage?.bytes, 0)
})

test('a batch over the quota waits, and a copy is free', async () => {
  const { push, released, usage, replace } = aHost(small)
  const batches = Array.from({ length: 7 }, () => aBatch())
  for (let copies = 0; copies < 5; copies++) assert.equal(push(batches[0], bolt), true)
  assert.deepEqual(
    batches.slice(1).map((batch) => push(batch, bolt)),
    [true, true, false, false, false, false],
  )
  assert.equal(await released(2_000), 2)
  replace({ bytesPerDay: 0 })
  assert.equal(await released(10_000), 0)
  assert.equal(usage?.messages, 5)
})

test("a batch with one message outside the account's namespaces is refused, but a trailer is not", () => {
  const { push, usage, peerScores } = aHost({ namespaces: ['bolt/*'] })
  const mixed = aBatch([inNamespace('bolt/a'), inNamespace('acme/a')])
  for (const from of [bolt, bolt, peer]) assert.equal(push(mixed, from), false)
  assert.equal(push(chain.batch({ author }), bolt), false)
  assert.deepEqual([usage?.bytes, usage?.refusals.forbidden, peerScores.invalidCountOf(bolt)], [0, 3, 0])
  assert.equal(push(aBatch([inNamespace('bolt/a'), trailerOf([mixed.id])]), bolt), true)
})

test('anonymous batches must pass both the message budget and the quota, which peers share fairly', async () => {
  const large = () => chain.batch({ author, messageCount: 10_000, text: `${made++}` })
  const unlimited = aHost({}, { anonymousPeers: {} }, 100)
  assert.deepEqual(
    [peer, peer, bolt].map((from) => unlimited.push(large(), from)),
    [true, false, true],
  )

  const { push, clock, frames } = aHost({}, { anonymousPeers: small })
  for (let count = 0; count < 50; count++) push(aBatch(), peer)
  assert.equal(push(aBatch([inNamespace('honest')]), 'honest' as PeerId), false)
  clock.advance(2_000)
  await Promise.resolve()
  const namespaces = frames.map((frame) => frame.kind === 'batch' && frame.batch.messages[0]?.namespace)
  assert.deepEqual(namespaces.sort(), ['bolt/a', 'honest'])
})

test('peers with an account do not wait for the CPU time of other peers', () => {
  const clock = new BudgetTestClock()
  const rules = { percent: 10, cpuMs: clock.now, isTrusted: () => false, isIndependent: () => true }
  const budget = new TimeBudget({ ...rules, ...clock, hasAccount: (each) => each === bolt })
  for (const each of [peer, bolt]) budget.connect(each)
  void budget.pay(peer, 10_000)
  assert.deepEqual(
    [peer, bolt].map((each) => budget.pay(each, 50) === undefined),
    [false, true],
  )
})
