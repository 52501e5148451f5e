// The table of peer-to-peer request kinds (protocol §4). Each row defines a request's encoding, limits and timeouts.
// All types derive from the rows, and node/network/requests/endpoints.ts uses them to send and serve requests. Each row needs
// one handler in `Answers`.
import type { BatchId, Genesis, PeerId } from '../types/index.ts'
import { bytesToHex } from '../../util/hex.ts'
import {
  type AttestReply,
  type BindingsAndLists,
  decodeAttestReply,
  decodeAttestRequest,
  decodeBindingsAndLists,
  decodeKeptListsRequest,
  decodeRangeRequest,
  encodeAttestReply,
  encodeAttestRequest,
  encodeBindingsAndLists,
  encodeKeptListsRequest,
  maxAttestReplyBytes,
  maxAttestRequestBytes,
  maxKeptListsBytes,
} from './attest-requests.ts'
import {
  decodeHeaderWithIds,
  decodeIdsRequest,
  encodeIdsRequest,
  type HeaderWithIds,
  type IdsRequest,
  maxHeaderBytes,
  maxHeaderWithIdsBytes,
  maxRequestedHeaders,
} from './block-ids.ts'
import {
  decodeFinalBlock,
  type FinalBlock,
  type Frame,
  type FrameContext,
  frameKindOf,
  messageCountOf,
  type VerifiedFrame,
} from './frames.ts'
import { commitmentEntryBytes, maxValidators, signatureBytes } from './limits.ts'
import type { Decoded } from './reader.ts'
import {
  type BatchesRequest,
  type BlocksRequest,
  decodeBatchesRequest,
  decodeBlocksRequest,
  decodeFrames,
  decodeStatus,
  decodeViewRequest,
  encodeBatchesRequest,
  encodeBlocksRequest,
  encodeFrames,
  encodeStatus,
  encodeViewRequest,
  maxAnsweredBatches,
  maxFramesPerReply,
  type PeerStatus,
} from './requests.ts'
import { decodingLimits } from './rules.ts'
import {
  decodeSetsReply,
  decodeSetsRequest,
  encodeSetsReply,
  encodeSetsRequest,
  maxSetLinksBytes,
  type SetsReply,
} from './set-change.ts'
import { maxSetBytes } from './sets.ts'

export interface RequestLimits {
  readonly requestMaxBytes: number
  /** Maximum size of one reply record. */
  readonly recordMaxBytes: number
  /** Timeout for receiving the request, and for each reply record. */
  readonly timeoutMs: number
  /** For bulk transfers: the limit up to which `timeoutMs` is extended while data keeps arriving. */
  readonly slowLinkMaxMs?: number
  /** Maximum concurrent inbound requests per peer. */
  readonly inboundPerPeer: number
  /** Slots for requests that all untrusted peers share (node/network/requests/slots.ts). */
  readonly inboundMax: number
}

type Records = Iterable<Uint8Array> | AsyncIterable<Uint8Array>

/** Verifies frames of a reply and returns the valid ones. */
export type VerifyFrames = (frames: readonly Uint8Array[]) => VerifiedFrame[]

/** @template Answer the responder's value. @template Reply what the requester decodes from each record. */
export interface RequestKind<Request, Answer, Reply> extends RequestLimits {
  readonly encode: (request: Request) => Uint8Array
  readonly decode: (bytes: Uint8Array) => Decoded<Request>
  /** The reply's records. Produced lazily, so a slow requester applies backpressure. */
  readonly records: (answer: Answer) => Records
  readonly read: (record: Uint8Array, verify: VerifyFrames, request: Request) => Decoded<Reply>
  /** Whether the record at this index of the reply was requested. If absent, a reply is a single record. */
  readonly isAskedFor?: (reply: Reply, request: Request, index: number) => boolean
  /** Estimated main-thread time to produce an answer, where its size is not a good proxy. */
  readonly answerCostMs?: (answer: Answer, request: Request) => number
  /** Frame kinds allowed in the request and the reply. */
  readonly frames?: readonly Frame['kind'][]
  /** Frames that the requester pushes with its request. */
  readonly pushed?: (request: Request) => readonly Uint8Array[]
}

const MiB = 1024 * 1024
/** Fits two of the largest frames; the rest can be requested again. */
const framesReplyMaxBytes = 8 * MiB
/** Fits the largest frame. Together with the concurrency limit, this bounds a node's memory. */
const pushedMaxBytes = 4 * MiB + 128 * 1024

/** Time for a block of 4 MiB at 56 kbit/s, or on a 500 kbit/s link that nine connections share. */
const slowLinkMaxMs = 600_000

/** A shorter limit for requests that try peers in sequence, where a peer that trickles its reply delays the request to
 *  the next peer. Enough for 4 MiB at 280 kbit/s. */
const sequentialMaxMs = 120_000

const ofFrames = {
  requestMaxBytes: pushedMaxBytes,
  recordMaxBytes: framesReplyMaxBytes,
  timeoutMs: 10_000,
  inboundPerPeer: 4,
  inboundMax: 32,
  records: (frames: readonly Uint8Array[]) => [encodeFrames(fitting(frames))],
  read: readFrames,
  pushed: ({ pushed }: { readonly pushed: readonly Uint8Array[] }) => pushed,
}

const ofAttestations = {
  requestMaxBytes: maxAttestRequestBytes,
  recordMaxBytes: maxAttestReplyBytes,
  // Allows the peer to wait for a block that it does not have yet, and to query all other validators.
  timeoutMs: 8_000,
  // A node has up to four user requests and one list request in flight, and may send more while those are closing.
  inboundPerPeer: 10,
  inboundMax: 64,
  encode: encodeAttestRequest,
  records: (reply: AttestReply) => [encodeAttestReply(reply)],
  read: decodeAttestReply,
  // One signature, and possibly a request to every validator.
  answerCostMs: ({ attestations, declined }: AttestReply) => 2 * (attestations.length + declined.length),
}

function rowsOf(genesis: Genesis, context: FrameContext) {
  return {
    status: {
      requestMaxBytes: 128 * 1024,
      recordMaxBytes: 128 * 1024,
      timeoutMs: 5_000,
      inboundPerPeer: 4,
      inboundMax: 256,
      encode: encodeStatus,
      decode: decodeStatus,
      records: (status: PeerStatus) => [encodeStatus(status)],
      read: decodeStatus,
    },
    /** Frames of a height that the requester is missing. */
    view: {
      ...ofFrames,
      encode: encodeViewRequest,
      decode: decodeViewRequest,
      frames: ['proposal', 'block', 'pool-commitment', 'vote', 'certificate', 'evidence'] as const,
    },
    batches: {
      ...ofFrames,
      slowLinkMaxMs,
      encode: encodeBatchesRequest,
      decode: decodeBatchesRequest,
      read: (record: Uint8Array, verify: VerifyFrames, { wanted }: BatchesRequest) =>
        readFrames(record, (frames) => verify(onlyWanted(frames, wanted, context))),
      // Batches on disk are read and decoded one by one.
      answerCostMs: (frames: readonly Uint8Array[], { wanted }: BatchesRequest) =>
        Math.min(wanted.length, maxAnsweredBatches) / 10 +
        frames.reduce((sum, frame) => sum + messageCountOf(frame) / 1_000, 0),
      frames: ['batch'] as const,
    },
    /** Links to the validator sets that follow blocks above a height. The requester verifies them. */
    sets: {
      requestMaxBytes: 8,
      // A reply may exceed `maxSetLinksBytes` by its last link.
      recordMaxBytes: maxSetLinksBytes + maxSetBytes + MiB,
      timeoutMs: 10_000,
      slowLinkMaxMs: sequentialMaxMs,
      inboundPerPeer: 1,
      inboundMax: 8,
      encode: encodeSetsRequest,
      decode: decodeSetsRequest,
      records: (reply: SetsReply) => [encodeSetsReply(reply)],
      read: decodeSetsReply,
    },
    /** Signatures for Ethereum contracts: the responder's own, or those of all validators. */
    attest: { ...ofAttestations, decode: decodeAttestRequest },
    /** The same for a long range. */
    range: { ...ofAttestations, requestMaxBytes: 128, decode: decodeRangeRequest },
    /** Validators' address bindings and a node's stored signed attester lists. The requester verifies them. */
    attesters: {
      requestMaxBytes: maxAttestRequestBytes,
      recordMaxBytes: maxKeptListsBytes,
      timeoutMs: 5_000,
      inboundPerPeer: 2,
      inboundMax: 32,
      encode: encodeKeptListsRequest,
      decode: decodeKeptListsRequest,
      records: (kept: BindingsAndLists) => [encodeBindingsAndLists(kept)],
      read: (record: Uint8Array) => decodeBindingsAndLists(record),
    },
    ...chainRowsOf(genesis, context),
  }
}

/** Requests for ranges of final blocks. */
function chainRowsOf(genesis: Genesis, context: FrameContext) {
  return {
    /** Headers and ids of consecutive blocks, descending from a height; fewer if the peer runs out. The requester
     *  verifies them. */
    ids: {
      requestMaxBytes: 10,
      recordMaxBytes: maxHeaderWithIdsBytes,
      timeoutMs: 10_000,
      slowLinkMaxMs: sequentialMaxMs,
      inboundPerPeer: 1,
      inboundMax: 8,
      encode: encodeIdsRequest,
      decode: decodeIdsRequest,
      records: (encoded: Records) => encoded,
      read: decodeHeaderWithIds,
      isAskedFor: (_: HeaderWithIds, { count }: IdsRequest, index: number) => index < count,
    },
    /** Consecutive headers, descending from a height; fewer if the peer runs out. The requester verifies them. */
    headers: {
      requestMaxBytes: 10,
      recordMaxBytes: 4 + maxRequestedHeaders * (4 + maxHeaderBytes),
      timeoutMs: 10_000,
      slowLinkMaxMs: sequentialMaxMs,
      inboundPerPeer: 2,
      inboundMax: 8,
      encode: encodeIdsRequest,
      decode: decodeIdsRequest,
      records: (headers: readonly Uint8Array[]) => [encodeFrames(headers)],
      read: decodeFrames,
      answerCostMs: (headers: readonly Uint8Array[]) => headers.length / 200,
    },
    /** Block sync: consecutive final blocks, ascending from a height; fewer if the peer runs out. The requester
     *  verifies them. */
    blocks: {
      requestMaxBytes: 16,
      recordMaxBytes: finalBlockMaxBytes(genesis),
      // The longest gap between two blocks when the disk is busy.
      timeoutMs: 20_000,
      slowLinkMaxMs,
      inboundPerPeer: 2,
      inboundMax: 16,
      encode: encodeBlocksRequest,
      decode: decodeBlocksRequest,
      records: (encoded: Records) => encoded,
      read: (record: Uint8Array) => decodeFinalBlock(record, context),
      isAskedFor: ({ block }: FinalBlock, { from, count }: BlocksRequest, index: number) =>
        index < count && block.header.height === from + index,
    },
  }
}

type Rows = ReturnType<typeof rowsOf>
/** Name of a request kind, as used in the protocol id and in metrics. */
export type RequestName = keyof Rows
export type RequestOf<Name extends RequestName> = Parameters<Rows[Name]['encode']>[0]
export type AnswerOf<Name extends RequestName> = Parameters<Rows[Name]['records']>[0]
export type ReplyOf<Name extends RequestName> =
  ReturnType<Rows[Name]['read']> extends Decoded<infer Reply> ? Reply : never

export type RequestKinds = {
  readonly [Name in RequestName]: RequestKind<RequestOf<Name>, AnswerOf<Name>, ReplyOf<Name>>
}

/** A node's request handlers, one per kind. */
export type Answers = {
  readonly [Name in RequestName]: (
    request: RequestOf<Name>,
    from: PeerId,
  ) => AnswerOf<Name> | Promise<AnswerOf<Name>>
}

/** A peer's reply. Kinds with `isAskedFor` stream their records, with backpressure from the caller. */
export type Replied<Name extends RequestName> = Rows[Name] extends { readonly isAskedFor: unknown }
  ? AsyncIterable<ReplyOf<Name>>
  : Promise<ReplyOf<Name>>

/** Lets the requester observe and cancel a request. */
export interface RequestWatch {
  /** Resets the request's stream, so that the peer stops sending. */
  readonly signal: AbortSignal
  /** Called as bytes of the reply arrive, even if they complete no record. */
  onBytes(sizeBytes: number): void
}

/** Sends a request to a peer. The implementation enforces timeouts and size limits, and rejects on failure. */
export type Ask<Names extends RequestName = RequestName> = <Name extends Names>(
  peer: PeerId,
  name: Name,
  request: RequestOf<Name>,
  watch?: RequestWatch,
) => Replied<Name>

/** Like `Ask`, but with one function per request kind, which takes only the request and returns the reply. */
export type RepliesTo<Names extends RequestName> = {
  readonly [Name in Names]: (request: RequestOf<Name>) => Replied<Name>
}

export const requestKinds: (genesis: Genesis, context: FrameContext) => RequestKinds = rowsOf

function readFrames(record: Uint8Array, verify: VerifyFrames): Decoded<VerifiedFrame[]> {
  const frames = decodeFrames(record)
  return frames.ok ? { ok: true, value: verify(frames.value) } : frames
}

/** Drops unrequested and duplicate batches at the cost of one hash each. Replies are exempt from rate limits. */
function onlyWanted(
  frames: readonly Uint8Array[],
  wanted: readonly BatchId[],
  { sha256 }: FrameContext,
): Uint8Array[] {
  const missing = new Set<string>(wanted)
  // A batch id is the hash of its frame without the tag, length and signature.
  const idOf = (frame: Uint8Array) => bytesToHex(sha256(frame.subarray(1 + 4, -signatureBytes)))
  return frames.filter((frame) => frameKindOf(frame) !== 'batch' || missing.delete(idOf(frame)))
}

/** The longest prefix of `frames` that fits in one body, allowing for the count and the length prefixes. */
export function fitting(
  frames: readonly Uint8Array[],
  maxBytes = framesReplyMaxBytes,
): readonly Uint8Array[] {
  let sizeBytes = 4
  let count = 0
  for (const frame of frames) {
    sizeBytes += 4 + frame.length
    if (sizeBytes > maxBytes || count === maxFramesPerReply) break
    count += 1
  }
  return frames.slice(0, count)
}

/** Size of the largest final block of any set: header, commitments, finalization, batches. */
function finalBlockMaxBytes(genesis: Genesis): number {
  const { limits } = decodingLimits(genesis)
  // M, the limit on a pool commitment's entries, keeps the entries of all commitments together below 1 MiB.
  const entries = Math.min(MiB, commitmentEntryBytes * maxValidators * limits.maxCommitmentEntries)
  const commitments = 128 * maxValidators + entries
  const certificate = 128 + 66 * maxValidators
  // 68 bytes are the length and signature of a batch.
  return 4096 + commitments + certificate + limits.maxBlockBytes + 68 * limits.maxBlockBatches
}
