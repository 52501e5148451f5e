import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { encodeMessage } from '../../../../../src/core/codec/index.ts'
import type { ChainHead } from '../../../../../src/node/replica/blocks/chain-head.ts'
import { EvidenceReports } from '../../../../../src/node/replica/pool/evidence-reports.ts'
import type { Submission } from '../../../../../src/node/replica/pool/prepared.ts'
import { evidenceOfMessage, messageOfEvidence } from '../../../../../src/core/sequencing/index.ts'
import type { Evidence, Message, ValidatorIndex } from '../../../../../src/core/types/index.ts'
import { ChainBuilder } from '../../../../support/chain-builder.ts'

const log = { debug() {}, info() {}, warn() {}, error() {} }
const full: Submission = { kind: 'refused', code: 'pool-full', reason: 'full' } as Submission
const accepted: Submission = { kind: 'accepted', ids: [] }

async function aKeeper() {
  const pool = { answer: full, offered: [] as ValidatorIndex[] }
  const convicted = new Set<ValidatorIndex>()
  const saved: Evidence[] = []
  const limits = { maxMessageBytes: 1_000 }
  const caught = new EvidenceReports({
    store: {
      saveStep: async ({ evidence = [] }) => {
        saved.push(...evidence)
      },
    },
    log,
    submissions: {
      submit: async ([message]: readonly Message[]) => {
        const evidence = message === undefined ? undefined : evidenceOfMessage(message)
        assert.ok(evidence?.ok)
        pool.offered.push(evidence.value.validator)
        return pool.answer
      },
    },
    head: { state: { convicted, set: { limits } } } as unknown as ChainHead,
    transport: { publish: () => {} },
    onFatal: (error) => assert.fail(String(error)),
  })
  const evidence = (await ChainBuilder.create()).evidence(2)
  return { caught, pool, convicted, saved, limits, evidence }
}

test('evidence that a full pool refused is offered again with each block until it is taken', async () => {
  const { caught, pool, saved, evidence } = await aKeeper()
  assert.equal(caught.add(evidence), true)
  assert.equal(caught.add(evidence), false, 'it is known')
  assert.deepEqual([saved, pool.offered], [[evidence], [2]])
  caught.offer()
  assert.deepEqual(pool.offered, [2], 'not while the first offer is under way')
  await turn()
  caught.offer()
  await turn()
  pool.answer = accepted
  caught.offer()
  await turn()
  assert.deepEqual(pool.offered, [2, 2, 2])
  caught.offer()
  assert.deepEqual(pool.offered, [2, 2, 2], 'it is in the pool')
})

test('evidence of before a restart is offered, unless the chain has some already', async () => {
  const { caught, pool, convicted, evidence } = await aKeeper()
  caught.restore([evidence])
  await turn()
  convicted.add(2)
  caught.offer()
  assert.deepEqual(pool.offered, [2])
  assert.deepEqual(caught.evidence, [evidence])
})

function oversized(evidence: Evidence): Evidence {
  const bytes = Buffer.concat([evidence.second.bytes, new Uint8Array(1_000)])
  return { ...evidence, second: { ...evidence.second, bytes } }
}

test('evidence that is too large for a message does not shield a validator from other evidence', async () => {
  const { caught, pool, evidence } = await aKeeper()
  const large = oversized(evidence)
  assert.equal(caught.add(large), true)
  assert.equal(caught.add(large), false)
  assert.deepEqual([caught.evidence, pool.offered], [[large], []])
  assert.equal(caught.add(evidence), true)
  assert.equal(caught.add(large), false)
  assert.deepEqual([caught.evidence, pool.offered], [[evidence], [2]])
})

test('after a restart, evidence that fits a message is preferred in either order', async () => {
  for (const isFirst of [true, false]) {
    const { caught, pool, evidence } = await aKeeper()
    caught.restore(isFirst ? [evidence, oversized(evidence)] : [oversized(evidence), evidence])
    assert.deepEqual([caught.evidence, pool.offered], [[evidence], [2]])
  }
})

test('evidence is offered once the limit on messages admits it', async () => {
  const { caught, pool, limits, evidence } = await aKeeper()
  const sizeBytes = encodeMessage(messageOfEvidence(evidence)).length
  limits.maxMessageBytes = sizeBytes - 1
  caught.add(evidence)
  assert.deepEqual(pool.offered, [])
  limits.maxMessageBytes = sizeBytes
  caught.offer()
  assert.deepEqual(pool.offered, [2])
})
