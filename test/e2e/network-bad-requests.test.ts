// Every kind of faulty request and reply that a peer can send, counted like faulty frames (network-bad-input.test.ts).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  encodeBatchesRequest,
  encodeBlocksRequest,
  encodeFrame,
  encodeStatus,
  encodeViewRequest,
} from '../../src/core/codec/index.ts'
import { networkErrorCode } from '../../src/node/network/index.ts'
import { sendRecord } from '../../src/node/network/transport/streams.ts'
import type { BatchId } from '../../src/core/types/index.ts'
import { waitFor } from '../support/wait.ts'
import {
  answer,
  assertCounted,
  assertUnharmed,
  chain,
  chainId,
  countOf,
  faultsOf,
  final,
  frameOf,
  here,
  holding,
  MiB,
  nodes,
  otherChain,
  status,
  victim,
  withOutsider,
} from './bad-input.ts'

const view = (pushed: readonly Uint8Array[] = []) => encodeViewRequest({ holding, pushed })
const batches = (pushed: readonly Uint8Array[] = []) => encodeBatchesRequest({ wanted: [], pushed })
const manyIds = Array.from({ length: 1025 }, (_, at) => at.toString(16).padStart(64, '0') as BatchId)

/** Faulty requests by protocol. */
const badRequests: Record<string, (readonly [what: string, bytes: Uint8Array])[]> = {
  status: [
    ['too large', new Uint8Array(128 * 1024 + 1)],
    ['cut short', status().slice(0, -1)],
    ['of another protocol', view()],
    ['empty', new Uint8Array(0)],
  ],
  view: [
    ['too large', new Uint8Array(5 * MiB)],
    ['cut short', view().slice(0, -1)],
    ['of another protocol', encodeBlocksRequest({ from: 1, count: 1 })],
    ['empty', new Uint8Array(0)],
  ],
  batches: [
    ['too large', new Uint8Array(5 * MiB)],
    ['cut short', batches().slice(0, -1)],
    ['of another protocol', view()],
    ['for too many', encodeBatchesRequest({ wanted: manyIds, pushed: [] })],
  ],
  blocks: [
    ['too large', new Uint8Array(17)],
    ['cut short', encodeBlocksRequest({ from: 1, count: 1 }).slice(0, -1)],
    ['of another protocol', view()],
    ['for none', encodeBlocksRequest({ from: 1, count: 0 })],
    ['for too many', encodeBlocksRequest({ from: 1, count: 257 })],
  ],
  peers: [['too large', new Uint8Array(1)]],
}

for (const [name, requests] of Object.entries(badRequests)) {
  test(`an invalid request for ${name} is counted and not answered`, async () => {
    await withOutsider(async ({ connection }) => {
      const open = () => connection.newStream(`/diseq/${chainId}/${name}/1`)
      for (const [what, bytes] of requests) {
        const stream = await open()
        await assertCounted(`${name} ${what}`, `requests_invalid_${name}`, () => sendRecord(stream, bytes))
        await waitFor('it is closed', () => stream.status !== 'open')
      }
      await assertCounted(`${name} that never ends`, `requests_unanswered_${name}`, async () => {
        const stream = await open()
        stream.send(Uint8Array.of(200, 1, 7, 7, 7))
        await stream.close()
      })
      const ofOther = connection.newStream(`/diseq/elsewhere/${name}/1`)
      await assert.rejects(ofOther, { name: 'UnsupportedProtocolError' }, 'of another chain')
    })
    await assertUnharmed()
  })
}

for (const [name, request] of Object.entries({ view, batches })) {
  const kinds =
    name === 'batches'
      ? (['batch'] as const)
      : (['proposal', 'pool-commitment', 'vote', 'certificate', 'evidence'] as const)
  for (const kind of kinds) {
    test(`a faulty frame of kind ${kind} is refused when it is pushed with a request for ${name}`, async () => {
      await withOutsider(async ({ connection }) => {
        const misplaced = name === 'batches' ? frameOf.vote({ number: 60 }) : frameOf.batch({ number: 60 })
        const faults = [
          ...faultsOf(kind),
          { what: 'misplaced', counter: 'rejected_wrong-channel', bytes: encodeFrame(misplaced) },
        ]
        for (const { what, counter, bytes } of faults) {
          await assertCounted(`${kind} ${what}`, counter, async () => {
            const stream = await connection.newStream(`/diseq/${chainId}/${name}/1`)
            sendRecord(stream, request([bytes]))
            await stream.close()
          })
        }
      })
      await assertUnharmed()
    })
  }
}

test('blocks of heights that there are not are none, and no fault', async () => {
  const invalid = countOf('requests_invalid_blocks')
  const [other] = nodes.slice(1)
  assert.ok(other)
  const { peerId } = victim().network
  for (const from of [0, final + 1, Number.MAX_SAFE_INTEGER - 1000]) {
    for await (const _ of other.network.ask(peerId, 'blocks', { from, count: 3 })) assert.fail('a block')
  }
  assert.equal(countOf('requests_invalid_blocks'), invalid)
})

test('replies that are none are errors, and counted', async () => {
  await withOutsider(async ({ node, peer }) => {
    const { network } = victim()
    const block = encodeFrame({ kind: 'block', block: chain.block({ height: here }) })
    // The node also asks for the status by itself, at any time, and gets good replies.
    const marked = { ...victim().handler.status(), finalHeight: final - 1 }
    const isMarked = (request: Uint8Array) => Buffer.compare(request, encodeStatus(marked)) === 0
    const asks: Record<string, [reply: Parameters<typeof answer>[2], ask: () => Promise<unknown>]> = {
      status: [
        (request) => [isMarked(request) ? Uint8Array.of(1, 2, 3) : status()],
        () => network.ask(peer, 'status', marked),
      ],
      view: [() => [block], () => network.ask(peer, 'view', { holding, pushed: [] })],
      batches: [
        () => [new Uint8Array(9 * MiB)],
        () => network.ask(peer, 'batches', { wanted: [], pushed: [] }),
      ],
      blocks: [
        () => [block],
        async () => {
          for await (const _ of network.ask(peer, 'blocks', { from: 1, count: 1 })) assert.fail('a block')
        },
      ],
    }
    // A node asks new peers for addresses soon after it met them.
    await assertCounted('a reply to peers', 'replies_invalid_peers', () =>
      answer(node, 'peers', () => [Uint8Array.of(0, 1, 9)]),
    )
    // It asks again and again, and would cut the outsider off before a slow test ends.
    await node.unhandle(`/diseq/${chainId}/peers/1`)
    for (const [name, [reply, ask]] of Object.entries(asks)) {
      await answer(node, name, reply)
      await assertCounted(`a reply to ${name}`, `replies_invalid_${name}`, () =>
        assert.rejects(ask, (error) => networkErrorCode(error) === 'bad-reply'),
      )
    }
  })
  await assertUnharmed()
})

test('a status of another genesis parts the two, and is counted', async () => {
  await withOutsider(async ({ node, connection }) => {
    const stream = await connection.newStream(`/diseq/${chainId}/status/1`)
    const ofOther = encodeStatus({ ...victim().handler.status(), genesisHash: otherChain.genesis.hash })
    await assertCounted('status', 'disconnected_other_genesis', () => sendRecord(stream, ofOther))
    await waitFor('they part', () => node.getConnections().length === 0)
  })
  await assertUnharmed()
})
