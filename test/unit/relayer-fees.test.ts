// Ethereum nodes have no error code for a fee that is too low, so the relayer must know their texts.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'

test("the relayer raises its fees after each Ethereum client's refusal of them, and after no other", () => {
  // The example runs when it is imported.
  const source = readFileSync(new URL('../../examples/relayer.mjs', import.meta.url), 'utf8')
  const needsHigherFees = new RegExp(/^const needsHigherFees = \/(.*)\/i$/m.exec(source)[1], 'i')
  for (const text of [
    'replacement transaction underpriced',
    'transaction gas price below minimum: gas tip cap 1000000000, minimum needed 5000000000',
    'max fee per gas less than block base fee',
    'already known',
    'Known transaction',
    'FeeTooLow',
  ])
    assert.match(text, needsHigherFees)
  for (const text of ['insufficient funds for gas * price + value', 'execution reverted', 'oversized data'])
    assert.doesNotMatch(text, needsHigherFees)
})
