import assert from 'node:assert/strict'
import { test } from 'node:test'
import { bytesToHex } from '../../../src/core/codec/index.ts'
import { fuzz } from '../../support/bad-input/fuzz.ts'

const corpus = [Uint8Array.of(3, 1, 2, 3)]
const budget = { runs: 256, seed: 1 }

test('the fuzzer finds a planted decoder that trusts a length prefix', async () => {
  const run = (input: Uint8Array) => {
    if (input.length > 0) bytesToHex(new Uint8Array(input.slice().buffer, 1, input[0]))
  }
  await fuzz({ name: 'checked', corpus, run: (input) => void bytesToHex(input) }, budget)
  await assert.rejects(fuzz({ name: 'trusting', corpus, run }, budget), /trusting fails at \d+ bytes/)
})

test('a fuzzer without inputs, or whose target runs none of the source, does not pass', async () => {
  const idle = { name: 'idle', corpus, run: () => undefined }
  await assert.rejects(fuzz(idle, budget), /reached none of the source/)
  await assert.rejects(fuzz(idle, { ...budget, runs: Number.NaN }), /positive number of inputs/)
})
