// What a message costs in one-way delays (hops), synced writes and bytes, from submission to finality on the same node.
// CPU time is zero, and all links are equally long, so one more hop or write on the path exceeds a bound.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Submission } from '../../src/simulation/index.ts'
import { passes, type Script, sent, traffic } from './scripted.ts'

const [hopMs, writeMs] = [100, 5]
/** Some reads take up to 1 ms. */
const readsMs = 3
const peers = 3

async function measure(submissions: readonly Submission[], { hardware, ...script }: Script = {}) {
  const submitted = new Map<string, { node: number; atMs: number }>()
  const latenciesMs: number[] = []
  const blocksMs: number[] = []
  const carried: { kind: string; sizeBytes: number }[] = []
  await passes(
    {
      submissions,
      ...script,
      healMs: submissions.at(-1)?.atMs ?? 0,
      distance: { kind: 'uniform', minMs: hopMs, maxMs: hopMs },
      hardware: { syncMs: writeMs, ...hardware },
      hasImmediateTries: true,
      holdsCommitments: true,
      omitsCertificates: true,
      settings: {
        viewTimeoutMs: 1_500,
        finalizeTimeoutMs: 1_000,
        batchMaxDelayMs: 5,
        batchMaxBytes: 2 ** 18,
      },
    },
    {
      onAccepted(node, _, ids, atMs) {
        for (const id of ids) submitted.set(id, { node, atMs })
      },
      onFinal(node, atMs, { messageIds }) {
        if (node === 0) blocksMs.push(atMs)
        for (const message of messageIds.map((id) => submitted.get(id)))
          if (message?.node === node) latenciesMs.push(atMs - message.atMs)
      },
      onCarried(_from, _to, sizeBytes, kind) {
        // Status requests do not depend on messages (idle.test.ts).
        if (!kind.startsWith('status')) carried.push({ kind, sizeBytes })
      },
    },
  )
  assert.equal(latenciesMs.length, submissions.flatMap(({ messages }) => messages).length)
  const intervalsMs = blocksMs.slice(1).map((atMs, at) => atMs - blocksMs[at])
  return { latenciesMs, intervalsMs, carried, bytes: sum(carried.map(({ sizeBytes }) => sizeBytes)) }
}

const sum = (values: readonly number[]) => values.reduce((a, b) => a + b, 0)
const median = (values: readonly number[]) => values.toSorted((a, b) => a - b)[values.length >> 1]
/** After the nodes have started. */
const later = (submissions: readonly Submission[]) =>
  submissions.map(({ atMs, node }) => sent(atMs + 2_000, node))

function assertWithin(ms: number, { hops, writes }: { hops: number; writes: number }): void {
  const mostMs = hops * hopMs + writes * writeMs + readsMs
  assert.ok(ms <= mostMs, `${ms} ms is more than ${hops} hops and ${writes} writes (${mostMs} ms)`)
  assert.ok(ms > (hops - 1) * hopMs, `${ms} ms is a hop less than expected`)
}

test('a message on an idle chain takes 5 hops and 9 writes, and one frame of each kind', async (t) => {
  const count = 8
  const { latenciesMs, carried, bytes } = await measure(later(traffic(count, 1_500, [0, 1, 2, 3])))
  t.diagnostic(`${median(latenciesMs)} ms, ${bytes / count} bytes`)
  assertWithin(median(latenciesMs), { hops: 5, writes: 9 })
  assertWithin(Math.max(...latenciesMs), { hops: 5, writes: 10 })
  // To each peer: the batch, the proposal, and every validator's commitment and two votes.
  const frames = carried.filter(({ kind }) => !/request|reply/.test(kind))
  assert.equal(frames.length / count, peers * (2 + 4 * 3))
  assert.ok(bytes / count < 11_000, `${bytes / count} bytes per message`)
})

test('a leader of four lists its batches last, so a message on a busy chain takes 6 hops at most', async (t) => {
  const { latenciesMs, intervalsMs } = await measure(later(traffic(240, 23, [0, 1, 2, 3])))
  const meanMs = sum(latenciesMs) / latenciesMs.length
  t.diagnostic(`a block every ${median(intervalsMs)} ms, final after ${meanMs} ms`)
  assertWithin(median(intervalsMs), { hops: 3, writes: 9 })
  // 5.5 hops, and one more for the messages that the leader itself accepted.
  assertWithin(meanMs, { hops: 6, writes: 16.5 })
})

test('a leader with a slow disk does not sign twice in a row', async () => {
  const syncMs = 40
  const { intervalsMs } = await measure(later(traffic(80, 47, [0, 1, 2, 3])), { hardware: { syncMs } })
  assert.ok(median(intervalsMs) <= 3 * hopMs + 7 * syncMs + readsMs, `${median(intervalsMs)} ms`)
})

test('a leader whose remote signer is slower than the grace period still attaches its own commitment', async () => {
  const submissions = later(traffic(60, 80, [0, 1, 2, 3]))
  const counts = new Set<number>()
  await passes(
    {
      submissions,
      healMs: submissions.at(-1)?.atMs,
      signers: [0, 1, 2, 3],
      distance: { kind: 'uniform', minMs: hopMs, maxMs: hopMs },
      hardware: { syncMs: 20 },
      settings: { viewTimeoutMs: 1_500, finalizeTimeoutMs: 1_000 },
    },
    {
      onFinal(_node, _atMs, { final: { block } }) {
        counts.add(block.commitments.filter(({ validator }) => validator === block.header.leader).length)
      },
    },
  )
  assert.deepEqual([...counts], [1])
})

test('a leader with batches for a whole block does not sign twice in a row', async () => {
  const submissions = later(traffic(80, 10, [0, 1, 2, 3])).map((submission, timestamp) => ({
    ...submission,
    messages: [{ timestamp, data: new Uint8Array(800) }],
  }))
  const limits = { maxMessageBytes: 1_024, maxBatchBytes: 2_048, maxBlockBytes: 4_096 }
  const { intervalsMs } = await measure(submissions, { limits })
  assertWithin(median(intervalsMs), { hops: 3, writes: 7 })
})

test('seven validators make a block every 3 hops and 7 writes, and a message takes about 6.5 hops', async (t) => {
  const { latenciesMs, intervalsMs } = await measure(later(traffic(100, 47, [0, 1, 2, 3])), {
    powers: Array(7).fill(1),
  })
  const meanMs = sum(latenciesMs) / latenciesMs.length
  t.diagnostic(`a block every ${median(intervalsMs)} ms, final after ${meanMs} ms`)
  assertWithin(median(intervalsMs), { hops: 3, writes: 7 })
  // 5 hops and 10 writes, half an interval until the next commitment, and up to half a hop for batching.
  assertWithin(meanMs, { hops: 7, writes: 13.5 })
})

const [bulkCount, bulkBytes] = [500, 200]
const bulk: Submission = {
  atMs: 2_000,
  node: 0,
  messages: Array.from({ length: bulkCount }, (_, timestamp) => ({
    timestamp,
    data: new Uint8Array(bulkBytes),
  })),
}

test('a message in a large batch reaches each validator once, with at most a tenth more bytes', async (t) => {
  const { bytes, latenciesMs } = await measure([bulk])
  const perMessage = bytes / peers / bulkCount
  t.diagnostic(`${perMessage} bytes, ${median(latenciesMs)} ms`)
  assert.ok(perMessage > bulkBytes && perMessage <= 1.1 * bulkBytes, `${perMessage} bytes`)
})

test('a large batch waits for the uplink, which sends a copy to each validator', async (t) => {
  const uplinkMegabits = 10
  const sendingMs = (8 * peers * bulkCount * bulkBytes) / (1_000 * uplinkMegabits)
  const { latenciesMs, bytes } = await measure([bulk], { hardware: { uplinkMegabits } })
  t.diagnostic(`${bytes / peers / bulkCount} bytes, ${median(latenciesMs)} ms`)
  assert.ok(median(latenciesMs) > 5 * hopMs + sendingMs, `${median(latenciesMs)} ms`)
})
