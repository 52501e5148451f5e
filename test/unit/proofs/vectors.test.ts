// This verifier agrees with the vectors for verifiers in other languages, with native and with portable cryptography.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { genesisToJson } from '../../../src/core/codec/index.ts'
import { sha256, verifySignature } from '../../../src/core/crypto/portable/library.ts'
import { type TrustOptions, trustGenesis, verifyProof } from '../../../src/proofs/index.ts'
import type { Genesis } from '../../../src/core/types/index.ts'
import { forestVectorsPath } from '../../support/vectors/forest-vectors.ts'
import { type GenesisVector, genesisVectorsPath } from '../../support/vectors/genesis-vectors.ts'
import { type ProofVectors, summaryOf, vectorsPath } from '../../support/vectors/proof-vectors.ts'
import { synchronousVectorsPath } from '../../support/vectors/synchronous-vectors.ts'

for (const [subject, path] of [
  ['the byzantine model', vectorsPath],
  ['the synchronous model', synchronousVectorsPath],
  ['a forest', forestVectorsPath],
]) {
  test(`every vector of ${subject} is accepted or refused as it says, and proves what it says`, () => {
    for (const options of [{}, { sha256, verifySignature }])
      checkVectors(JSON.parse(readFileSync(path, 'utf8')), options)
  })
}

function checkVectors({ genesis, genesisHash, vectors }: ProofVectors, options: TrustOptions): void {
  const trust = trustGenesis(genesisToJson(genesis as Genesis), options)
  assert(trust.ok)
  assert.equal(trust.value.genesis.hash, genesisHash)
  for (const { name, proof, text, valid, proves, refusal } of vectors) {
    const verdict = verifyProof({ trust: trust.value, proof: text ?? JSON.stringify(proof) })
    assert.equal(verdict.ok, valid, name)
    if (!verdict.ok) assert.equal(verdict.reason, refusal, name)
    else assert.deepEqual(JSON.parse(JSON.stringify(summaryOf(verdict))), proves, name)
  }
}

test('every genesis file of the vectors has the hash that they say, or is refused', () => {
  const { vectors } = JSON.parse(readFileSync(genesisVectorsPath, 'utf8')) as { vectors: GenesisVector[] }
  for (const { name, text, hash } of vectors) {
    const trust = trustGenesis(text)
    assert.equal(trust.ok ? trust.value.genesis.hash : null, hash, name)
  }
})
