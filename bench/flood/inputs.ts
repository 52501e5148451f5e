// The most expensive valid input of each kind that a peer without a vote can send. Each function prepares its bytes once, and
// returns what the peer then repeats at one validator as fast as that validator takes it.
import { randomBytes } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import {
  encodeBatchBody,
  encodeBatchesRequest,
  encodeBlocksRequest,
  encodeFrame,
  encodeIdsRequest,
  encodeSetChange,
  encodeSetRequest,
  encodeSetsRequest,
  encodeStatus,
  encodeViewRequest,
  maxFramesPerReply,
  maxPushedBatches,
  maxRequestedBatches,
  maxRequestedBlocks,
  setOfGenesis,
} from '../../src/core/codec/index.ts'
import { createSigner, sha256Hex, signingInput } from '../../src/core/crypto/native/index.ts'
import { validatorsNamespace } from '../../src/core/sequencing/index.ts'
import type { BatchId, BlockId, Genesis, Message } from '../../src/core/types/index.ts'

/** A connection to one validator. */
export interface Link {
  /** Sends a request, and reads its reply to the end. */
  ask(name: string, request: Uint8Array): Promise<void>
  /** Closes the connection. The next request opens another one. */
  hangUp(): Promise<void>
}

export interface Chain {
  readonly genesis: Genesis
  /** Height at the start of the flood. */
  readonly height: number
  /** Frames that validators signed at that height. */
  readonly signedFrames: readonly Uint8Array[]
}

type Input = (chain: Chain) => (link: Link) => Promise<void>

const holding = { height: 1, view: 0, commitments: [], views: [] }

export const inputs = {
  'large-batches': ({ genesis }) =>
    pushing(4, () => [batchOf(genesis, tinyMessages(genesis.limits.maxBatchMessages))]),
  'medium-batches': ({ genesis }) =>
    pushing(4, () => Array.from({ length: 16 }, () => batchOf(genesis, tinyMessages(100)))),
  'small-batches': ({ genesis }) =>
    pushing(16, () => Array.from({ length: maxPushedBatches }, () => batchOf(genesis, tinyMessages(1)))),
  // Change requests with an approval in every validator's name.
  reserved: ({ genesis }) => {
    const set = setOfGenesis(genesis)
    const requestBytes = encodeSetRequest({ ...set, number: 1, until: Date.now() + 3_600_000 })
    const approvals = set.validators.map((_, validator) => ({
      validator,
      signature: batchOf(genesis, tinyMessages(1)).subarray(-64),
    }))
    const data = encodeSetChange({ requestBytes, approvals, ready: [] })
    const message = (timestamp: number) => ({ namespace: validatorsNamespace, data, timestamp })
    return pushing(16, () =>
      Array.from({ length: maxPushedBatches }, () => batchOf(genesis, [message(made++)])),
    )
  },
  view: ({ signedFrames }) => {
    const pushed = Array.from({ length: maxFramesPerReply }, () => signedFrames).flat()
    return asking('view', encodeViewRequest({ holding, pushed: pushed.slice(0, maxFramesPerReply) }))
  },
  status: ({ genesis }) => asking('status', statusOf(genesis)),
  blocks: ({ height }) =>
    asking('blocks', encodeBlocksRequest({ from: Math.max(1, height - 128), count: maxRequestedBlocks })),
  ids: ({ height }) => asking('ids', encodeIdsRequest({ from: height, count: 4_096 })),
  sets: () => asking('sets', encodeSetsRequest(0)),
  'batch-lookups': () => {
    const wanted = Array.from({ length: maxRequestedBatches }, () => sha256Hex(randomBytes(8)) as BatchId)
    return asking('batches', encodeBatchesRequest({ wanted, pushed: [] }))
  },
  handshakes: () => async (link) => {
    await link.ask('peers', new Uint8Array(0))
    await link.hangUp()
  },
  // Sends nothing. Like all others, the peer subscribes to every topic.
  listen: () => async (link) => {
    await link.ask('peers', new Uint8Array(0))
    await pause(30_000)
  },
} satisfies Record<string, Input>

export type InputName = keyof typeof inputs

/** The status of a node without blocks. */
export function statusOf({ hash }: Genesis): Uint8Array {
  return encodeStatus({ genesisHash: hash, finalHeight: 0, finalBlockId: hash as string as BlockId, holding })
}

function asking(name: string, request: Uint8Array): ReturnType<Input> {
  return (link) => link.ask(name, request)
}

function pushing(requestCount: number, batches: () => Uint8Array[]): ReturnType<Input> {
  const requests = Array.from({ length: requestCount }, () =>
    encodeBatchesRequest({ wanted: [], pushed: batches() }),
  )
  let sent = 0
  return (link) => link.ask('batches', requests[sent++ % requestCount] ?? new Uint8Array(0))
}

const author = createSigner(randomBytes(32))
let made = 0

/** Their data differs, so each adds a key to the trie. */
function tinyMessages(count: number): Message[] {
  return Array.from({ length: count }, () => ({
    data: new Uint8Array(Uint32Array.of(made++).buffer),
    timestamp: 0,
  }))
}

function batchOf(genesis: Genesis, messages: readonly Message[]): Uint8Array {
  const bytes = encodeBatchBody(author.publicKey, messages, genesis.limits)
  const signature = author.sign(signingInput({ kind: 'batch', genesisHash: genesis.hash, bytes }))
  const id = sha256Hex(bytes) as BatchId
  return encodeFrame({
    kind: 'batch',
    batch: { id, author: author.publicKey, messages, messageIds: [], bytes, signature },
  })
}
