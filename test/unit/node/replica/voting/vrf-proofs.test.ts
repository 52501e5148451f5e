import assert from 'node:assert/strict'
import { test } from 'node:test'
import { vrfInput } from '../../../../../src/core/crypto/native/index.ts'
import { VrfProofs } from '../../../../../src/node/replica/voting/vrf-proofs.ts'
import type { Hash } from '../../../../../src/core/types/index.ts'

const hash = (digit: string) => digit.repeat(64) as Hash
const genesis = { hash: hash('0') }
const inputOf = (height: number, beacon: Hash) => vrfInput({ genesisHash: genesis.hash, height, beacon })

/** Proofs that are their own input. `proved` counts those that were made. */
function aProver() {
  const head = { state: { height: 4, beacon: hash('4') } }
  const waiting: (() => void)[] = []
  const made: Uint8Array[] = []
  const proveVrf = (alpha: Uint8Array) => {
    made.push(alpha)
    return alpha
  }
  const schedule = (_: number, action: () => void) => {
    waiting.push(action)
    return () => undefined
  }
  const proofs = new VrfProofs({ genesis, head, keys: { proveVrf }, clock: { schedule } })
  const appendBlock = () => {
    const height = head.state.height + 1
    head.state = { height, beacon: hash(String(height)) }
  }
  return { proofs, made, appendBlock, wake: () => waiting.splice(0).forEach((action) => void action()) }
}

test('one proof serves all views of a height', () => {
  const { proofs, made } = aProver()
  assert.deepEqual(proofs.prove(), inputOf(5, hash('4')))
  proofs.prove()
  assert.equal(made.length, 1)
})

test('a proof is of the height after the tip, though a leader began its block before the last one was final', () => {
  const { proofs, appendBlock } = aProver()
  appendBlock()
  assert.deepEqual(proofs.prove(), inputOf(6, hash('5')))
})

test('a proof made ahead is not made for a height that is over', () => {
  const { proofs, made, appendBlock, wake } = aProver()
  proofs.proveAhead({ height: 5, leaders: [0], demoted: new Set() })
  appendBlock()
  wake()
  assert.equal(made.length, 0)
  proofs.proveAhead({ height: 6, leaders: [0], demoted: new Set() })
  wake()
  assert.deepEqual(made, [inputOf(6, hash('5'))])
})
