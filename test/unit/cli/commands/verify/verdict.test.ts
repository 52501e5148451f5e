import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { verdictLines } from '../../../../../src/cli/commands/verify/verdict.ts'
import { trustGenesis, verifyProof } from '../../../../../src/proofs/index.ts'
import { vectorsPath } from '../../../../support/vectors/proof-vectors.ts'
import { synchronousVectorsPath } from '../../../../support/vectors/synchronous-vectors.ts'

/** Verdict of `diseq verify` on the vector with this name. */
function verdictOf(path: string, name: string): string {
  const { genesis, vectors } = JSON.parse(readFileSync(path, 'utf8'))
  const trust = trustGenesis(JSON.stringify(genesis))
  assert(trust.ok)
  const verdict = verifyProof({ trust: trust.value, proof: vectors.find((each) => each.name === name).proof })
  assert(verdict.ok)
  return verdictLines(verdict, trust.value).join('\n')
}

test('a finalization of the synchronous model names its delay and who would be convicted; others do not', () => {
  const bare = verdictOf(synchronousVectorsPath, 'a message final by a bare quorum')
  assert.match(bare, /^rests on +delays of at most 1000 ms .* voting power 1 double-signed$/m)
  const whole = verdictOf(synchronousVectorsPath, 'a message final by everybody')
  assert.match(whole, /voting power 5 double-signed$/m)
  assert.doesNotMatch(verdictOf(vectorsPath, 'message 0'), /rests on/)
})
