// Span proofs against an independent prover. test/full/interop.test.ts runs the same vectors in Python.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { sha256, verifySignature } from '../../../src/core/crypto/native/index.ts'
import {
  type ProvenSpans,
  trustedBlockOf,
  trustGenesis,
  verifyNamespace,
  verifyProof,
  verifySpans,
} from '../../../src/proofs/index.ts'
import { Random } from '../../../src/simulation/world/random.ts'
import { SpanChain } from '../../support/chains/span-chain.ts'
import { assertProven } from '../../support/proven-chain.ts'
import { testSeed } from '../../support/seed.ts'
import { type SetVectors, trustsOf } from '../../support/vectors/set-vectors.ts'
import { makeSpanVectors, spanHistory, spanVectorsPath } from '../../support/vectors/span-vectors.ts'

const written = JSON.parse(readFileSync(spanVectorsPath, 'utf8')) as SetVectors & { genesis: object }
const genesis = trustGenesis(written.genesis, { sha256, verifySignature })
assert(genesis.ok)
const trusts = trustsOf(genesis.value, written)
const trust = trusts.sets

function contentsOf({ blocks }: ProvenSpans) {
  return blocks.map((block) => ({ ...block, messages: block.messages.map(({ index, id }) => [index, id]) }))
}

test('every span vector is accepted or refused as it says, and proves what it says', () => {
  for (const { name, basis, proof, proves, refusal } of written.vectors) {
    const verdict = verifySpans({ trust: trusts[basis], proof: JSON.stringify(proof) })
    assert.equal(verdict.ok ? undefined : verdict.reason, refusal, name)
    if (!verdict.ok) continue
    const { header, isUntied } = verdict.block
    const range = {
      from: verdict.headers[0]?.header.height,
      to: header.height,
      ...(isUntied && { isUntied }),
    }
    assert.deepEqual({ ...range, blocks: contentsOf(verdict) }, proves, name)
  }
})

test('the span vectors are those that the prover makes', () => {
  assert.deepEqual(JSON.parse(JSON.stringify(makeSpanVectors())), written)
})

test('a span proof of any range has exactly its messages, up to level 3', () => {
  const namesAt = (height: number) => ['log', 'rare'].filter((_, at) => height % (at ? 1_001 : 37) < 2)
  const chain = new SpanChain({ ...spanHistory, length: 4_200, namesAt })
  const random = Random.stream(testSeed, 'span ranges')
  const drawn = Array.from({ length: 12 }, () => [random.between(1, 4_200), random.between(1, 4_200)])
  for (const ends of [[41, 4_096], ...drawn]) {
    const range = [random.pick(['log', 'rare', 'none']), Math.min(...ends), Math.max(...ends)] as const
    const verdict = verifySpans({
      trust: genesis.value,
      proof: { ...chain.prove(...range), sets: chain.links() },
    })
    assertProven(verdict)
    assert.deepEqual(contentsOf(verdict), chain.contents(...range))
  }
})

test("a span proof must be for the caller's namespace and range, and extend its block", () => {
  const chain = new SpanChain(spanHistory)
  const before = verifySpans({ trust, proof: chain.prove('log', 240, 255) })
  assertProven(before)
  const trusted = trustedBlockOf(trust, before.block)
  const claim = { trust, proof: chain.prove('log', 256, 512), namespace: 'log', from: 256, to: 512, trusted }
  assertProven(verifySpans(claim))
  const wrong = [
    { namespace: 'a' },
    { from: 255 },
    { to: 513 },
    { trusted: { ...trusted, id: before.headers[0].id } },
  ]
  assert.deepEqual(
    wrong.map((change) => verifySpans({ ...claim, ...change }).reason),
    ['other-namespace', 'other-range', 'other-range', 'not-after-trusted'],
  )
})

test('the verifiers whose callers expect every block refuse a span proof, whatever its type says', () => {
  const proof = new SpanChain(spanHistory).prove('log', 256, 512)
  for (const verify of [verifyProof, verifyNamespace]) {
    assert.equal(verify({ trust, proof }).reason, 'other-type')
    assert.equal(
      verify({ trust, proof: { ...proof, type: 'diseq/1/namespace-proof' } }).reason,
      'broken-link',
    )
  }
})
