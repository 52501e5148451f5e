// Both verifiers on thousands of forged selection proofs.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { sha256, verifySignature } from '../../../src/core/crypto/native/index.ts'
import { trustGenesis, verifySets } from '../../../src/proofs/index.ts'
import { verifySelection } from '../../../src/proofs/runs.ts'
import { isLong } from '../../support/extent.ts'
import { lacksPython, pythonVectorRunner } from '../../support/python.ts'
import { tempDir } from '../../support/scope.ts'
import { testSeed } from '../../support/seed.ts'
import { makeSelectionVectors } from '../../support/vectors/selection-vectors.ts'

const { chain, vectors } = makeSelectionVectors(testSeed, isLong ? 160 : 24)
const sets = { type: 'diseq/1/set-chain', links: chain.links() }
const genesis = trustGenesis(chain.genesisText, { sha256, verifySignature }).value
const { trust } = verifySets({ trust: genesis, proof: sets })
const judged = vectors.map((vector) => ({
  ...vector,
  verdict: verifySelection({ trust, proof: vector.proof }),
}))

test('NS11: whatever a selection proof is changed to, it proves every matching message or is refused', (t) => {
  for (const { name, verdict, truth, isHonest } of judged) {
    assert.ok(verdict.ok || !isHonest, `${name}: ${verdict.reason}`)
    if (!verdict.ok) continue
    const { namespaces, headers, block } = verdict
    const blocks = verdict.blocks.map(({ height, time, messages }) => ({
      height,
      time,
      messages: messages.map(({ index, id, message }) => [index, id, message.namespace]),
    }))
    assert.deepEqual(
      { namespaces, from: headers[0].header.height, to: block.header.height, blocks },
      truth,
      name,
    )
  }
  const byReason = Map.groupBy(judged, ({ verdict }) => verdict.reason ?? 'accepted')
  t.diagnostic([...byReason].map(([reason, own]) => `${own.length} ${reason}`).join(', '))
  assert.ok(byReason.get('not-between').length > 1_000)
})

test('the verifier in Python agrees on each of them, and on the name of each refusal', {
  skip: lacksPython(),
}, (t) => {
  const path = join(tempDir(t), 'vectors.json')
  const content = {
    genesis: JSON.parse(chain.genesisText),
    genesisHash: chain.genesis.hash,
    sets,
    checkpoint: chain.checkpoint(1),
    vectors: judged.map(({ name, proof, truth, verdict }) => ({
      name,
      basis: 'sets',
      proof: null,
      text: JSON.stringify(proof),
      valid: verdict.ok,
      ...(verdict.ok ? { proves: truth } : { refusal: verdict.reason }),
    })),
  }
  writeFileSync(path, JSON.stringify(content))
  const { stdout, stderr } = spawnSync('python3', [pythonVectorRunner, '--vectors', path], {
    encoding: 'utf8',
  })
  assert.equal(stdout + stderr, `${judged.length} vectors, 0 wrong, 0 refused by another name\n`)
})
