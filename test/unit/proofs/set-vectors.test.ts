// This verifier agrees with the vectors of a chain whose validators change.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { verifyProof } from '../../../src/proofs/index.ts'
import type { Genesis } from '../../../src/core/types/index.ts'
import { summaryOf } from '../../support/vectors/proof-vectors.ts'
import { trustOf } from '../../support/set-changes.ts'
import {
  makeSetVectors,
  type SetVectors,
  setVectorsPath,
  trustsOf,
} from '../../support/vectors/set-vectors.ts'

const written = JSON.parse(readFileSync(setVectorsPath, 'utf8')) as SetVectors

test('every vector is accepted or refused as it says, and proves what it says', () => {
  const trust = trustOf(written.genesis as Genesis)
  assert.equal(trust.genesis.hash, written.genesisHash)
  const trusts = trustsOf(trust, written)
  for (const { name, basis, proof, valid, proves, refusal } of written.vectors) {
    const verdict = verifyProof({ trust: trusts[basis], proof: JSON.stringify(proof) })
    assert.equal(verdict.ok, valid, name)
    if (verdict.ok) assert.deepEqual(JSON.parse(JSON.stringify(summaryOf(verdict))), proves, name)
    else assert.equal(verdict.reason, refusal, name)
  }
})

test('the vectors are those that this release makes', () => {
  assert.deepEqual(JSON.parse(JSON.stringify(makeSetVectors())), written)
})
