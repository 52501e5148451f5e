import assert from 'node:assert/strict'
import { test } from 'node:test'
import { validatorNameProblem } from '../../../../../src/node/process/health/signing-view.ts'

const validators = [
  { name: 'diseq-0', power: 0 },
  { name: 'diseq-1', power: 0 },
  { name: '', power: 1 },
  { name: 'diseq-0', power: 1 },
]
const signing = { isSigning: true, reason: 'signing' }

test('a node that is named after a validator misses its duty unless it signs with the current keys', () => {
  assert.equal(validatorNameProblem('diseq-0', { validators, validator: 3, signing }), undefined)
  for (const validator of [undefined, 0, 2])
    assert.match(
      validatorNameProblem('diseq-0', { validators, validator, signing }) ?? '',
      /does not have its keys/,
    )
  const recovering = { isSigning: false, reason: 'its record was lost' }
  assert.match(
    validatorNameProblem('diseq-0', { validators, validator: 3, signing: recovering }) ?? '',
    /record was lost/,
  )
})

test('a node without a name, or named after no current validator, has no duty', () => {
  for (const name of ['', 'diseq-1', 'diseq-4'])
    assert.equal(validatorNameProblem(name, { validators, validator: undefined, signing }), undefined)
})
