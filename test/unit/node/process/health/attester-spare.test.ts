import assert from 'node:assert/strict'
import { test } from 'node:test'
import { attesterProblem } from '../../../../../src/node/process/health/alarms.ts'

/** The validators that the alarm names. */
function named(powers, listed, threshold, turnedOff) {
  const validators = powers.map((power, at) => ({ name: `v${at}`, peerId: at, power }))
  const attesters = listed.map((validator) => ({ validator, power: powers[validator] || 1 }))
  const attests = (peer) => (peer === turnedOff ? false : undefined)
  return attesterProblem({ attesters, threshold }, validators, attests)?.split(': ')[1]
}

test('an attester list without spare power names who does not attest', () => {
  assert.equal(named([1, 1, 1, 1, 1], [0, 1, 2, 3], 4), 'v4')
  assert.equal(named([1, 1, 1, 1], [0, 1, 2, 3], 3, 2), 'v2')
  assert.equal(named([1, 1, 1, 0, 1], [0, 1, 2, 3], 3), 'v4')
  assert.equal(named([100, 100, 100, 100, 100], [0, 1, 2, 3], 334), 'v4')
})

test('a list with spare power, or with every validator, raises no alarm', () => {
  assert.equal(named([9, 9, 9, 9, 1], [0, 1, 2, 3], 25), undefined)
  assert.equal(named([1, 1, 1, 0], [0, 1, 2], 3), undefined)
  assert.equal(named([1], [0], 1), undefined)
})
