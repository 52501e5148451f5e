// Asks and answers in one process: the carrier hands the bytes of one side to the other.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  type Answers,
  type BlocksRequest,
  encodeBatchesRequest,
  encodeBlocksRequest,
  encodeFinalBlock,
  encodeFrame,
  maxPushedBatches,
  requestKinds,
  type VerifiedFrame,
} from '../../../../../src/core/codec/index.ts'
import { sha256, sha256Hex, verifySignature } from '../../../../../src/core/crypto/native/index.ts'
import { FrameVerifier } from '../../../../../src/node/network/frames/verify.ts'
import { createResponder, createRequester } from '../../../../../src/node/network/requests/endpoints.ts'
import type { PeerId } from '../../../../../src/core/types/index.ts'
import { fixedSets } from '../../../../support/fixed-sets.ts'
import { aChain } from '../signed-frames.ts'

const chain = aChain()
const { genesis } = chain
const asker = 'asker' as PeerId
const other = 'other' as PeerId
const holding = { height: 1, view: 0, commitments: [], views: [] }
const status = {
  genesisHash: genesis.hash,
  finalHeight: 7,
  finalBlockId: chain.block().id,
  holding: { ...holding, height: 8 },
}

/** @param bend changes the records of replies. */
function twoSides(answers: Partial<Answers>, bend = (records: Uint8Array[]) => records) {
  const verifier = new FrameVerifier({
    genesis,
    sets: fixedSets(genesis),
    crypto: { sha256, sha256Hex, verifySignature },
  })
  const seen = { pushed: [] as string[], blamed: [] as string[], failures: [] as unknown[] }
  const rules = {
    kinds: requestKinds(genesis, verifier.context),
    verifyEach: ({ frames, kinds }) =>
      frames.flatMap((bytes: Uint8Array): VerifiedFrame[] => {
        const verified = verifier.verify(bytes)
        return verified.ok && kinds.includes(verified.value.kind) ? [verified.value] : []
      }),
  }
  const answer = createResponder({
    ...rules,
    answers,
    onPushed: (frames, from) => seen.pushed.push(...frames.map(({ kind }) => `${kind} of ${from}`)),
    onFailed: (error) => seen.failures.push(error),
  })
  const ask = createRequester(
    {
      async *ask({ name }, _, body) {
        const records: Uint8Array[] = []
        for await (const record of answer(name, body, asker) ?? assert.fail('no request'))
          records.push(record)
        yield* bend(records)
      },
      badReply: ({ name }, peer, reason) => {
        seen.blamed.push(`${peer}, ${name}`)
        return new Error(reason)
      },
    },
    rules,
  )
  return { ask, answer, seen }
}

const heightsOf = async (blocks) => {
  const heights: number[] = []
  for await (const { block } of blocks) heights.push(block.header.height)
  return heights
}

test('both sides send their status', async () => {
  const told: unknown[] = []
  const { ask } = twoSides({ status: (theirs, from) => told.push([theirs, from]) && status })
  const own = { ...status, finalHeight: 3 }
  assert.deepEqual(await ask(other, 'status', own), status)
  assert.deepEqual(told, [[own, asker]])
})

test('frames are verified on both sides, and those of other kinds are left out', async () => {
  const vote = encodeFrame({ kind: 'vote', vote: chain.vote({ kind: 'nullify', height: 1, view: 0 }, 1) })
  const batch = encodeFrame({ kind: 'batch', batch: chain.batch() })
  const frames = [vote, batch, vote.with(-1, (vote.at(-1) ?? 0) ^ 1)]
  const { ask, seen } = twoSides({ view: () => frames, batches: async () => frames })
  const kindsOf = (replied: readonly VerifiedFrame[]) => replied.map(({ kind }) => kind)
  assert.deepEqual(kindsOf(await ask(other, 'view', { holding, pushed: frames })), ['vote'])
  assert.deepEqual(kindsOf(await ask(other, 'batches', { wanted: [chain.batch().id], pushed: frames })), [
    'batch',
  ])
  assert.deepEqual(seen.pushed, ['vote of asker', 'batch of asker'])
})

test('each record of a reply is paid for before it is sent', async () => {
  const paid: number[] = []
  const turn = Promise.withResolvers<void>()
  const answer = createResponder({
    kinds: requestKinds(genesis, chain.verifier().context),
    verifyEach: () => [],
    answers: { blocks: () => [new Uint8Array(1), new Uint8Array(1_000_000)] },
    onFailed: assert.ifError,
    pay: (_, timeMs) => (paid.push(timeMs) === 2 ? turn.promise : undefined),
  })
  const sent: number[] = []
  const replying = (async () => {
    for await (const { length } of answer('blocks', encodeBlocksRequest({ from: 1, count: 2 }), asker))
      sent.push(length)
  })()
  await new Promise(setImmediate)
  assert.deepEqual([sent, paid.map(Math.round)], [[1], [0, 4]])
  turn.resolve()
  await replying
  assert.equal(sent.length, 2)
})

test('a request pushes at most 64 batches', () => {
  const { answer } = twoSides({})
  const frame = encodeFrame({ kind: 'batch', batch: chain.batch() })
  const push = (count: number) =>
    answer('batches', encodeBatchesRequest({ wanted: [], pushed: Array(count).fill(frame) }), asker)
  assert.notEqual(push(maxPushedBatches), undefined)
  assert.equal(push(65), undefined)
})

test('a reply brings only the batches that were asked for, once each', async () => {
  const [wanted, unwanted] = [chain.batch({ text: 'wanted' }), chain.batch({ text: 'unwanted' })]
  const frames = [unwanted, wanted, wanted].map((batch) => encodeFrame({ kind: 'batch', batch }))
  const { ask } = twoSides({ batches: () => frames })
  const replied = await ask(other, 'batches', { wanted: [wanted.id], pushed: [] })
  assert.deepEqual(
    replied.map((frame) => frame.kind === 'batch' && frame.batch.id),
    [wanted.id],
  )
})

test('a reply of many records ends where the request does; more or others are blamed', async () => {
  const blocks = ({ from, count }: BlocksRequest) =>
    Array.from({ length: count }, (_, at) => encodeFinalBlock(chain.finalBlock(from + at)))
  const request = { from: 5, count: 2 }
  const honest = twoSides({ blocks })
  assert.deepEqual(await heightsOf(honest.ask(other, 'blocks', request)), [5, 6])
  assert.deepEqual(honest.seen.blamed, [])
  for (const lie of [
    () => blocks({ from: 5, count: 3 }),
    () => blocks({ from: 6, count: 1 }),
    () => [Uint8Array.of(1)],
  ]) {
    const { ask, seen } = twoSides({ blocks }, lie)
    await assert.rejects(heightsOf(ask(other, 'blocks', request)))
    assert.deepEqual(seen.blamed, ['other, blocks'])
  }
})

test('a reply of one record has no second one, and none at all is a broken stream', async () => {
  const twice = twoSides({ status: () => status }, ([record = assert.fail()]) => [record, record])
  await assert.rejects(twice.ask(other, 'status', status))
  assert.deepEqual(twice.seen.blamed, ['other, status'])
  const none = twoSides({ status: () => status }, () => [])
  await assert.rejects(none.ask(other, 'status', status), { code: 'broken' })
  assert.deepEqual(none.seen.blamed, [])
})

test('a malformed request gets no answer, and an internal error is reported to this node', async () => {
  const bug = new Error('a bug')
  const { ask, answer, seen } = twoSides({ sets: () => Promise.reject(bug) })
  assert.equal(answer('sets', Uint8Array.of(1), asker), undefined)
  await assert.rejects(ask(other, 'sets', 0), bug)
  assert.deepEqual(seen.failures, [bug])
})
