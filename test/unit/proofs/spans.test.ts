import assert from 'node:assert/strict'
import { test } from 'node:test'
import { genesisToJson } from '../../../src/codec/index.ts'
import {
  type JumpJson,
  type SpanEntriesJson,
  type SpanProofJson,
  type SpanSummaryJson,
  spanProofType,
  trustGenesis,
  verifyNamespace,
  verifyProof,
} from '../../../src/proofs/index.ts'
import { genesisOf } from '../../../src/simulation/genesis.ts'
import { scripted } from '../../simulation/scripted.ts'

test('the verifiers whose callers expect every block refuse a span proof', () => {
  const trust = trustGenesis(genesisToJson(genesisOf(scripted({ seed: 1, powers: [1] }))))
  assert.ok(trust.ok)
  const summary: SpanSummaryJson = { level: 1, size: 1, root: '', position: 0, path: [] }
  const entries: SpanEntriesJson = { height: 1, time: 1, messages: [] }
  const jump: JumpJson = { summary, position: 0, path: [], entries }
  const proof: SpanProofJson = {
    type: spanProofType,
    namespace: 'a',
    headers: [],
    finalization: '',
    blocks: [jump],
  }
  for (const verify of [verifyProof, verifyNamespace]) {
    const verdict = verify({ trust: trust.value, proof })
    assert.equal(!verdict.ok && verdict.reason, 'other-type')
  }
})
