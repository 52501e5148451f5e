import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeSet, protocolNumber, setOfGenesis } from '../../../../src/core/codec/index.ts'
import { sha256 } from '../../../../src/core/crypto/native/index.ts'
import { messageOfSetChange, nextSet } from '../../../../src/core/sequencing/index.ts'
import { genesisOf, requestFrom, signedChange } from '../../../support/set-changes.ts'
import { aMessage } from './builders.ts'

const genesis = genesisOf([1, 1, 1, 1])
const current = setOfGenesis(genesis)
const change = signedChange({
  request: requestFrom(current, { 0: 0, 4: 2 }),
  genesisHash: genesis.hash,
  approvals: [0, 1, 2],
  ready: [4],
})
const taking = [{ message: aMessage('x') }, { message: messageOfSetChange(change, 1) }]

test('the set stays where a block takes no request', () => {
  const messages = [{ message: aMessage('x') }]
  assert.equal(nextSet({ height: 10, current, messages, convicted: [], sha256 }), current)
  assert.equal(current.hash, genesis.validatorsHash)
})

test('a request that was taken makes the next set, with everybody convicted until then', () => {
  const next = nextSet({ height: 10, current, messages: taking, convicted: new Set([3, 1]), sha256 })
  assert.equal(next.number, 1)
  assert.deepEqual(
    next.validators.map(({ power }) => power),
    [0, 1, 1, 1, 2],
  )
  assert.deepEqual(next.convicted, [1, 3])
  assert.deepEqual(decodeSet(next.bytes, sha256), { ok: true, value: next })
})

test('eras begin once their length has passed since the request is in force, and stay', () => {
  const eras = (from: typeof current, eraBlocks: number) => {
    const request = requestFrom(from, {}, { protocol: 2, eraBlocks })
    return [
      { message: messageOfSetChange(signedChange({ request, genesisHash: genesis.hash, approvals: [] }), 1) },
    ]
  }
  const first = nextSet({ height: 10, current, messages: eras(current, 100), convicted: [], sha256 })
  assert.deepEqual([first.eraBlocks, first.firstEra], [100, 112])
  const later = nextSet({ height: 500, current: first, messages: eras(first, 100), convicted: [], sha256 })
  assert.deepEqual([later.number, later.firstEra], [2, 112])
  assert.deepEqual(decodeSet(later.bytes, sha256).ok, protocolNumber >= 2)
})

test('a conviction changes every set but that of genesis, and nothing else in it', () => {
  const convicted = [2]
  assert.equal(nextSet({ height: 10, current, messages: [], convicted, sha256 }), current)
  const first = nextSet({ height: 10, current, messages: taking, convicted, sha256 })
  assert.equal(nextSet({ height: 10, current: first, messages: [], convicted, sha256 }), first)
  const later = nextSet({ height: 10, current: first, messages: [], convicted: [2, 1], sha256 })
  assert.deepEqual({ ...later, bytes: 0, hash: 0 }, { ...first, convicted: [1, 2], bytes: 0, hash: 0 })
  assert.notEqual(later.hash, first.hash)
})
