// Large frames that nobody signed. Their lists are rubbish, which decoding would find: so the reason shows that the signature
// came first.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeFrame, encodePoolCommitmentBody, type Frame } from '../../../../../src/core/codec/index.ts'
import type { BatchId, PoolCommitment } from '../../../../../src/core/types/index.ts'
import { anAdmission, chain, peer } from './admission-fixture.ts'

/** A commitment of validator 0. @param isSound without it the last entry comes before the others. */
function commitmentOf(entryCount: number, { isSigned = true, isSound = true } = {}): PoolCommitment {
  const entries = Array.from({ length: entryCount }, (_, at) => ({
    batchId: (at + 1).toString(16).padStart(64, '0') as BatchId,
    receivedAt: 4,
  }))
  if (!isSound) entries.push({ batchId: '00'.repeat(32) as BatchId, receivedAt: 4 })
  const bytes = encodePoolCommitmentBody({ height: 1, time: 5, entries })
  const signature = isSigned ? chain.sign(0, 'pool-commitment', bytes) : new Uint8Array(64)
  return { height: 1, time: 5, entries, validator: 0, bytes, signature }
}

const rubbish = { isSigned: false, isSound: false }
const [first, second] = [commitmentOf(200, rubbish), commitmentOf(201, rubbish)].map(
  ({ bytes, signature }) => ({
    kind: 'pool-commitment' as const,
    bytes,
    signature,
  }),
)
assert(first !== undefined && second !== undefined)
const block = chain.block({ commitments: [commitmentOf(200, rubbish)] })
const unsigned: readonly Frame[] = [
  { kind: 'pool-commitment', commitment: commitmentOf(200, rubbish) },
  { kind: 'evidence', evidence: { validator: 0, height: 1, first, second } },
  { kind: 'proposal', proposal: { ...chain.proposal({ block }), signature: new Uint8Array(64) } },
]

for (const frame of unsigned)
  test(`a large ${frame.kind} is refused for its signature before it is decoded`, () => {
    const { admit, admission, counters, verifier } = anAdmission()
    assert.equal(admit(frame), 'reject')
    assert.equal(counters.of('rejected_bad-signature'), 1)
    assert.equal(verifier.verifications, 1)
    const asked = { frames: [encodeFrame(frame)], kinds: [frame.kind], from: peer, isAskedFor: true }
    assert.deepEqual(admission.verifyEach(asked), [])
    assert.equal(counters.of('rejected_bad-signature'), 2)
  })

test('a large commitment with a good signature is taken, and verified once', () => {
  const { admit, verifier } = anAdmission()
  assert.equal(admit({ kind: 'pool-commitment', commitment: commitmentOf(200) }), 'accept')
  assert.equal(verifier.verifications, 1)
})

test('a commitment with more entries than its height allows is rejected without decoding them', () => {
  const { admit, counters, verifier } = anAdmission()
  const most = verifier.context.entriesMax
  assert.equal(admit({ kind: 'pool-commitment', commitment: commitmentOf(Math.min(most, 1_001)) }), 'reject')
  assert.equal(counters.of('rejected_malformed'), 1)
  assert.equal(verifier.verifications, 0)
})
