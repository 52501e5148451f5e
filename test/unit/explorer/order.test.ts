// Checks that the page computes the order that real blocks have.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  bytesToHex,
  encodeCommitments,
  encodeHeader,
  encodePoolCommitmentBody,
} from '../../../src/core/codec/index.ts'
import { proveVrf, sha256, vrfOutputOf } from '../../../src/core/crypto/portable/index.ts'
import {
  phasePercentiles,
  percentile,
  throughput,
  timeToFinality,
} from '../../../src/explorer/logic/stats.ts'
import { merkleSteps } from '../../../src/explorer/logic/merkle-steps.ts'
import { batchOfMessage, verifyOrder, explainOrder } from '../../../src/explorer/logic/order.ts'
import { thresholdsOf } from '../../../src/core/quorum/index.ts'
import { batchesHash } from '../../../src/core/sequencing/header.ts'
import { merklePath, merkleRoot } from '../../../src/core/sequencing/merkle.ts'
import { orderBatches } from '../../../src/core/sequencing/order.ts'

const powers = [1, 1, 1, 1]
const thresholds = thresholdsOf(powers, 'byzantine')
const batch = (name) => bytesToHex(sha256(new TextEncoder().encode(name)))
const base64 = (bytes) => Buffer.from(bytes).toString('base64')
const hash = '00'.repeat(32)

/** A block of three batches: `late` was received last by all, the other two have one fair time. */
function anOrder() {
  const received = { early: [5, 6, 7], equal: [6, 6, 9], late: [20, 21, 22] }
  const commitments = [0, 1, 2].map((validator) => {
    const entries = Object.entries(received)
      .map(([name, times]) => ({ batchId: batch(name), receivedAt: times[validator] }))
      .sort((a, b) => (a.batchId < b.batchId ? -1 : 1))
    const body = { height: 4, time: 30, entries }
    return { ...body, validator, bytes: encodePoolCommitmentBody(body), signature: new Uint8Array(64) }
  })
  const vrfProof = proveVrf(new Uint8Array(32).fill(7), new Uint8Array(8))
  const beacon = bytesToHex(sha256(vrfOutputOf(vrfProof)))
  const ordered = orderBatches({ commitments, powers, thresholds, beacon, sha256 })
  const ids = ordered.map(({ batchId }) => batchId)
  const rest = { previousBlockId: hash, sequenceRoot: hash, namespacesRoot: hash, stateRoot: hash }
  const headerBytes = encodeHeader({
    ...rest,
    version: 1,
    chainId: 'test',
    height: 4,
    view: 0,
    time: 30,
    leader: 0,
    vrfProof,
    commitmentsHash: bytesToHex(sha256(encodeCommitments(commitments))),
    batchesHash: batchesHash(ids, sha256),
    messageCount: 4,
    namespaceCount: 0,
    stateHeight: 4,
    validatorsHash: hash,
    nextValidatorsHash: hash,
  })
  const reply = {
    height: 4,
    id: bytesToHex(sha256(headerBytes)),
    headerBytes: base64(headerBytes),
    commitments: commitments.map(({ validator, bytes }) => ({
      validator,
      bytes: base64(bytes),
      signature: '00'.repeat(64),
    })),
    batches: ids.map((id) => ({ id, author: hash, messageCount: id === batch('late') ? 2 : 1 })),
  }
  return { reply, chain: { id: reply.id, powers, thresholds }, commitments }
}

test('recomputes the order and says why one message stands before another', () => {
  const { reply, chain } = anOrder()
  const order = verifyOrder(reply, chain)
  assert.ok(order.ok, order.reason)
  assert.deepEqual(
    order.batches.map(({ first, fairTime }) => [first, fairTime]),
    [
      [0, 6],
      [1, 6],
      [2, 21],
    ],
  )
  assert.equal(batchOfMessage(order.batches, 3).id, batch('late'))
  assert.deepEqual(
    [...order.batches[2].receivedAt],
    [
      [0, 20],
      [1, 21],
      [2, 22],
    ],
  )
  assert.match(explainOrder(order.batches, 0, 1), /same fair time/)
  assert.match(explainOrder(order.batches, 1, 2), /15 ms earlier/)
  assert.match(explainOrder(order.batches, 2, 3), /same batch/)
  assert.match(explainOrder(order.batches, 0, 9), /no such message/)
})

test('refuses an order that the header does not vouch for', () => {
  const { reply, chain } = anOrder()
  const swapped = { ...reply, batches: reply.batches.toReversed() }
  assert.match(verifyOrder(swapped, chain).reason, /batches/)
  const fewer = { ...reply, commitments: reply.commitments.slice(1) }
  assert.match(verifyOrder(fewer, chain).reason, /commitments/)
  assert.match(verifyOrder(reply, { ...chain, id: hash }).reason, /header/)
})

test('the steps of a proof lead to the root, for every place in trees of many sizes', () => {
  for (const size of [1, 2, 3, 5, 8, 13]) {
    const ids = Array.from({ length: size }, (_, at) => batch(`message ${at}`))
    const leaves = ids.map((id) => Buffer.from(id, 'hex'))
    const root = bytesToHex(merkleRoot(leaves, sha256))
    for (const [index, id] of ids.entries()) {
      const path = merklePath(leaves, index, sha256).map(bytesToHex)
      const steps = merkleSteps(id, { index, size, path })
      assert.equal(steps.at(-1).hash, root, `${index} of ${size}`)
      assert.equal(steps.length, path.length + 1)
    }
  }
})

test('sums phases only where the node saw all of them', () => {
  const phases = { collect: 1, propose: 2, notarize: 3, finalize: 4 }
  assert.equal(timeToFinality(phases), 10)
  assert.equal(timeToFinality({ ...phases, store: 5 }), 15)
  assert.equal(timeToFinality({ collect: 1 }), undefined)
  assert.equal(timeToFinality(null), undefined)
  assert.deepEqual(
    [percentile([], 0.5), percentile([3, 1, 2], 0.5), percentile([3, 1, 2], 0.99)],
    [undefined, 2, 3],
  )
  assert.deepEqual(phasePercentiles([{ phases }, { phases: null }]).at(-1), {
    name: 'Total',
    p50: 10,
    p99: 10,
  })
})

test('throughput covers the last minute, or only the blocks that are loaded', () => {
  const blocks = (first, times) => times.map((time, at) => ({ height: first + at, time, messageCount: 60 }))
  assert.equal(throughput(blocks(1, [10_000, 50_000, 90_000]), 100_000).messages, 2)
  assert.equal(throughput(blocks(1, [99_000]), 100_000).messages, 1)
  assert.deepEqual(throughput(blocks(500, [98_000, 99_000, 100_000]), 100_000), { messages: 60, blocks: 1 })
  assert.equal(throughput(blocks(500, [10_000]), 100_000).messages, 0)
  assert.equal(throughput([], 100_000).messages, 0)
})
