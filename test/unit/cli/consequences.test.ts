// What `validators propose`, `sign` and `submit` say about contracts and sealed messages.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  attesterWarnings,
  haltWarnings,
  sealedWarnings,
} from '../../../src/cli/commands/validators/consequences.ts'
import { reviewChange } from '../../../src/cli/commands/validators/review.ts'
import { setOfGenesis } from '../../../src/core/codec/index.ts'
import { announceGuards, attestsIn } from '../../../src/node/network/patches/user-agent.ts'
import { aChain } from '../node/network/signed-frames.ts'

const roll = setOfGenesis(aChain({ count: 5 }).genesis)
const setOf = (powers: readonly number[]) => ({
  ...roll,
  validators: powers.map((power, at) => ({ ...roll.validators[at], power })),
})
const changeTo = (after: readonly number[], before = [1, 1, 1, 1]) => ({
  before: setOf(before),
  after: setOf(after),
  faultModel: 'byzantine',
})
const keptOf = (bound: readonly number[]) => ({
  cards: bound.map((validator) => ({ validator })),
  changes: [],
})
const said = (after: readonly number[], attests?: boolean, bound = [0, 1, 2, 3]) =>
  attesterWarnings(changeTo(after), {
    kept: keptOf(bound),
    nodes: [{ peerId: roll.validators[4].peerId, attests }],
  }).join()
const five = [1, 1, 1, 1, 1]

test('an incoming validator that does not attest uses up the spare power', () => {
  assert.match(said(five, false), /^Warning: .* power 4 and needs 4, .* "attest: on" at v4\.$/)
  assert.match(said(five), /^Note: .* at v4\./)
  assert.equal(said(five, true), '')
})

test('removals, powers and cancelled bindings count against the attester list too', () => {
  assert.match(said([1, 1, 1, 0]), /power 3 and needs 3/)
  assert.match(said([3, 1, 1, 1]), /losing v0 would/)
  assert.match(said([100, 100, 100, 100, 100], false), /power 400 and needs 334/)
  assert.match(said([1, 1, 1, 1, 5], false), /cannot follow/)
  assert.match(said(five, true, [0, 1, 2, 3, 3]), /at v3\.$/)
  assert.equal(said([9, 9, 9, 9, 1], false), '')
})

test('a network without an attester list hears nothing of contracts', () => {
  for (const bound of [[], [0, 1]]) assert.equal(said(five, false, bound), '')
})

test('only the request that turns off sealed messages warns of that', () => {
  assert.match(sealedWarnings(changeTo([201, 100, 100, 100])).join(), /turns off sealed messages/)
  assert.deepEqual(sealedWarnings(changeTo([200, 100, 100, 100])), [])
  assert.deepEqual(sealedWarnings(changeTo([203, 100], [201, 100])), [])
})

test('a request that removes too many of those who can open earlier sealed messages warns of that', () => {
  assert.match(sealedWarnings(changeTo([1, 1, 0, 0, 1])).join(), /may not open without the outgoing v2, v3/)
  assert.deepEqual(sealedWarnings(changeTo([1, 1, 1, 0, 1])), [])
})

test('a request names the validators whose failure alone would halt the chain, if that is new', () => {
  assert.match(haltWarnings(changeTo([201, 100, 100, 100])).join(), /halts while v0 is offline/)
  assert.match(haltWarnings(changeTo([1, 1, 1, 0])).join(), /while v0 or v1 or v2 is/)
  assert.deepEqual(haltWarnings(changeTo(five)), [])
  assert.deepEqual(haltWarnings(changeTo([4, 1, 1, 1], [3, 1, 1, 1])), [])
})

test('one check reports all that a request breaks', async () => {
  for (const [powers, expected] of [
    [[201, 100, 100, 100], /halts while.*strand contracts.*turns off sealed/s],
    [[1, 1, 1, 0], /halts while.*strand contracts.*drops from 1 to 0/s],
    [[1, 1, 1, 1], /tolerates 1 faulty\nid +ID$/],
  ]) {
    const { before: set, after, faultModel } = changeTo(powers)
    const client = { peers: async () => [{ validator: 1 }], attesters: async () => keptOf([0, 1, 2, 3]) }
    const notes: string[] = []
    await reviewChange(
      { request: { ...after, until: 0 }, hash: 'ID' },
      { set, client, genesis: { faultModel }, status: {} },
      { note: (line) => notes.push(line) },
    )
    assert.match(notes.join('\n'), expected)
  }
})

test('a user agent says whether its node attests', () => {
  for (const attests of [true, false, undefined]) {
    const host = { agentVersion: '' }
    announceGuards({ host }, () => ({}), '1.0.0', attests)
    assert.equal(attestsIn(host.agentVersion), attests)
  }
})
