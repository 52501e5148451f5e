// Known answers for the synchronous model, where proofs say more and other things contradict each other.
// `node test/support/vectors/synchronous-vectors.ts` writes test/vectors/synchronous.json.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { encodeEvidence, encodeHeader, encodeVoteBody } from '../../../src/core/codec/index.ts'
import { sha256 } from '../../../src/core/crypto/native/index.ts'
import { proofTypes, verifyProof } from '../../../src/proofs/index.ts'
import { finalHeaderJson } from '../../../src/proofs/make.ts'
import { makeEvidence } from '../../../src/core/sequencing/index.ts'
import type { BlockId } from '../../../src/core/types/index.ts'
import { type ProofVector, type ProofVectors, summaryOf } from './proof-vectors.ts'
import { idsOf, provenChain, there } from '../proven-chain.ts'

export const synchronousVectorsPath = fileURLToPath(
  new URL('../../vectors/synchronous.json', import.meta.url),
)

export async function makeSynchronousVectors(): Promise<ProofVectors> {
  // W 9, f 4, Q 5.
  const chain = await provenChain({
    powers: [3, 2, 2, 1, 1],
    chainId: 'synchronous',
    faultModel: 'synchronous',
  })
  const { maker, trust, builder } = chain
  const data = new TextEncoder().encode('hello')
  const signersOf = [
    [0, 1],
    [0, 1, 2, 3, 4],
    [1, 2],
  ]
  for (const [timestamp, signers] of signersOf.entries())
    await builder.addBlock({ messages: [{ data, timestamp }], signers })
  const vectors: ProofVector[] = []
  const add = (name: string, proof: unknown) => {
    const verdict = verifyProof({ trust, proof })
    const result = verdict.ok ? { proves: summaryOf(verdict) } : { refusal: verdict.reason }
    vectors.push({ name, proof, valid: verdict.ok, ...result })
  }
  const proofOf = async (height: number) => maker.finality(there((await idsOf(chain, height))[0]))
  add('a message final by a bare quorum', await proofOf(1))
  add('a message final by everybody', await proofOf(2))
  add('a message signed by less than half of the power', await proofOf(3))

  const voteOf = (
    validator: number,
    view: number,
    block: string,
    kind: 'finalize' | 'notarize' = 'finalize',
  ) => {
    const blockId = Buffer.from(sha256(Buffer.from(block))).toString('hex') as BlockId
    const bytes = encodeVoteBody({ kind, height: 1, view, blockId })
    return { kind, bytes, signature: builder.signVote(validator, kind, bytes) }
  }
  const payloads = [voteOf(1, 0, 'one'), voteOf(1, 2, 'another')] as const
  const evidence = there(makeEvidence({ validator: 1, payloads, faultModel: 'synchronous' }))
  const written = (value: typeof evidence) => ({
    type: proofTypes.evidence,
    evidence: Buffer.from(encodeEvidence(value)).toString('base64'),
  })
  add('evidence of finalize for two blocks in two views', written(evidence))
  const first = voteOf(1, 0, 'one', 'notarize')
  add('notarize for two blocks in two views, which an honest validator may sign', {
    ...written({ ...evidence, first, second: voteOf(1, 2, 'another', 'notarize') }),
  })

  const { block, finalization } = await builder.readFinal(1)
  const header = { ...block.header, time: block.header.time + 1 }
  const blockId = Buffer.from(sha256(encodeHeader(header))).toString('hex') as BlockId
  const other = builder.certificate({ kind: 'finalize', height: 1, view: 1, blockId }, [1, 2, 3])
  assert(other.kind === 'finalization')
  add('a fork', {
    type: proofTypes.fork,
    first: finalHeaderJson({ header: block.header, finalization }),
    second: finalHeaderJson({ header, finalization: other }),
  })
  return {
    about:
      'Written by test/support/vectors/synchronous-vectors.ts; docs/reference/proofs.md says what a verifier checks.',
    genesis: JSON.parse(chain.genesisText),
    genesisHash: trust.genesis.hash,
    vectors,
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  writeFileSync(synchronousVectorsPath, `${JSON.stringify(await makeSynchronousVectors(), null, 1)}\n`)
}
