// Every request between nodes (protocol §4) is one row here: its bytes, limits and times. All types follow from the rows,
// and network/requests/asking.ts sends and answers requests by them. `Answers` names the one method that a row needs.
import type { BatchId, Genesis, PeerId } from '../types/index.ts'
import {
  type AttestReply,
  type CardsAndLists,
  decodeAttestReply,
  decodeAttestRequest,
  decodeCardsAndLists,
  decodeKeptListsRequest,
  encodeAttestReply,
  encodeAttestRequest,
  encodeCardsAndLists,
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
  maxHeaderWithIdsBytes,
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
import { bytesToHex } from './hex.ts'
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
  /** Most bytes of one record of the reply. */
  readonly recordMaxBytes: number
  /** Time for the request to arrive, and for each record of the reply. */
  readonly timeoutMs: number
  /** Kinds that bring bulk data: the limit up to which `timeoutMs` is extended while data keeps arriving. */
  readonly slowLinkMaxMs?: number
  /** Most requests of one peer that are answered at once. */
  readonly inboundPerPeer: number
  /** Slots for requests that all untrusted peers share (network/requests/slots.ts). */
  readonly inboundMax: number
}

type Records = Iterable<Uint8Array> | AsyncIterable<Uint8Array>

/** Verifies frames of a reply and returns the valid ones. */
export type VerifyFrames = (frames: readonly Uint8Array[]) => VerifiedFrame[]

/** @template Answer what the answering node has. @template Reply what the asker makes of each record. */
export interface RequestKind<Request, Answer, Reply> extends RequestLimits {
  readonly encode: (request: Request) => Uint8Array
  readonly decode: (bytes: Uint8Array) => Decoded<Request>
  /** Records of the reply. They are made only as fast as the asker reads. */
  readonly records: (answer: Answer) => Records
  readonly read: (record: Uint8Array, verify: VerifyFrames, request: Request) => Decoded<Reply>
  /** Whether the record at this place of the reply was asked for. Without this function a reply is one record. */
  readonly isAskedFor?: (reply: Reply, request: Request, place: number) => boolean
  /** Estimated main-thread time of making an answer, if its size does not show it. */
  readonly answerCostMs?: (answer: Answer, request: Request) => number
  /** Kinds of frames that request and reply may bring. */
  readonly frames?: readonly Frame['kind'][]
  /** Frames that the asker hands over with its request. */
  readonly pushed?: (request: Request) => readonly Uint8Array[]
}

const MiB = 1024 * 1024
/** The largest frame fits twice, and the rest can be requested again. */
const framesReplyMaxBytes = 8 * MiB
/** The largest frame fits. Together with the number of requests answered at once this bounds a node's memory. */
const pushedMaxBytes = 4 * MiB + 128 * 1024

/** Time for a block of 4 MiB at 56 kbit/s, or on a 500 kbit/s link that nine connections share. */
const slowLinkMaxMs = 600_000

/** For requests that go to one peer after another, so that a peer that drips its reply delays the next. 4 MiB at 280 kbit/s. */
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
    /** Frames of a height that the asker lacks. */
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
      // Batches from the disk are read one by one, and decoded.
      answerCostMs: (frames: readonly Uint8Array[], { wanted }: BatchesRequest) =>
        Math.min(wanted.length, maxAnsweredBatches) / 10 +
        frames.reduce((sum, frame) => sum + messageCountOf(frame) / 1_000, 0),
      frames: ['batch'] as const,
    },
    /** Links to the validator sets that follow blocks above a height. The asker verifies them. */
    sets: {
      requestMaxBytes: 8,
      // A reply ends with the link that brings it to `maxSetLinksBytes`.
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
    /** Signatures for contracts on Ethereum: the asked node's own, or those of all validators. */
    attest: {
      requestMaxBytes: maxAttestRequestBytes,
      recordMaxBytes: maxAttestReplyBytes,
      // Time for a block that the peer does not have yet, and to ask all others.
      timeoutMs: 8_000,
      // A node asks four questions for its users and one about a list at once, and the next while these still close.
      inboundPerPeer: 10,
      inboundMax: 64,
      encode: encodeAttestRequest,
      decode: decodeAttestRequest,
      records: (reply: AttestReply) => [encodeAttestReply(reply)],
      read: decodeAttestReply,
      // A signature, and perhaps a question to every validator.
      answerCostMs: ({ attestations, declined }: AttestReply) => 2 * (attestations.length + declined.length),
    },
    /** Cards of validators, and the signed lists of attesters that a node keeps. The asker verifies them. */
    attesters: {
      requestMaxBytes: maxAttestRequestBytes,
      recordMaxBytes: maxKeptListsBytes,
      timeoutMs: 5_000,
      inboundPerPeer: 2,
      inboundMax: 32,
      encode: encodeKeptListsRequest,
      decode: decodeKeptListsRequest,
      records: (kept: CardsAndLists) => [encodeCardsAndLists(kept)],
      read: (record: Uint8Array) => decodeCardsAndLists(record),
    },
    /** Headers and ids of consecutive blocks from a height down; fewer if the peer has no more. The asker verifies
     *  them. */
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
      isAskedFor: (_: HeaderWithIds, { count }: IdsRequest, place: number) => place < count,
    },
    /** Final blocks of consecutive heights from one on; fewer if the peer has no more. The asker verifies them. */
    blocks: {
      requestMaxBytes: 16,
      recordMaxBytes: finalBlockMaxBytes(genesis),
      // Longest time between two blocks with a busy disk.
      timeoutMs: 20_000,
      slowLinkMaxMs,
      inboundPerPeer: 2,
      inboundMax: 16,
      encode: encodeBlocksRequest,
      decode: decodeBlocksRequest,
      records: (encoded: Records) => encoded,
      read: (record: Uint8Array) => decodeFinalBlock(record, context),
      isAskedFor: ({ block }: FinalBlock, { from, count }: BlocksRequest, place: number) =>
        place < count && block.header.height === from + place,
    },
  }
}

type Rows = ReturnType<typeof rowsOf>
/** Name of a kind of request, as in the protocol's id and in metrics. */
export type RequestName = keyof Rows
export type RequestOf<Name extends RequestName> = Parameters<Rows[Name]['encode']>[0]
export type AnswerOf<Name extends RequestName> = Parameters<Rows[Name]['records']>[0]
export type ReplyOf<Name extends RequestName> =
  ReturnType<Rows[Name]['read']> extends Decoded<infer Reply> ? Reply : never

export type RequestKinds = {
  readonly [Name in RequestName]: RequestKind<RequestOf<Name>, AnswerOf<Name>, ReplyOf<Name>>
}

/** The methods by which a node answers: one for each kind. */
export type Answers = {
  readonly [Name in RequestName]: (
    request: RequestOf<Name>,
    from: PeerId,
  ) => AnswerOf<Name> | Promise<AnswerOf<Name>>
}

/** The reply of a peer. A kind with `isAskedFor` has many records, and the peer is read only as fast as the caller
 *  reads. */
export type Replied<Name extends RequestName> = Rows[Name] extends { readonly isAskedFor: unknown }
  ? AsyncIterable<ReplyOf<Name>>
  : Promise<ReplyOf<Name>>

/** Asks a peer. The implementation bounds every request in time and size, and rejects on failure. */
export type Ask<Names extends RequestName = RequestName> = <Name extends Names>(
  peer: PeerId,
  name: Name,
  request: RequestOf<Name>,
) => Replied<Name>

/** Functions that reply to this node by themselves, as `Ask` by name. */
export type RepliesTo<Names extends RequestName> = {
  readonly [Name in Names]: (request: RequestOf<Name>) => Replied<Name>
}

export const requestKinds: (genesis: Genesis, context: FrameContext) => RequestKinds = rowsOf

function readFrames(record: Uint8Array, verify: VerifyFrames): Decoded<VerifiedFrame[]> {
  const frames = decodeFrames(record)
  return frames.ok ? { ok: true, value: verify(frames.value) } : frames
}

/** Drops batches that were not asked for, and copies, before they cost more than a hash. Replies are exempt from rate limits. */
function onlyWanted(
  frames: readonly Uint8Array[],
  wanted: readonly BatchId[],
  { sha256 }: FrameContext,
): Uint8Array[] {
  const missing = new Set<string>(wanted)
  // A batch's id is the hash of the bytes between its frame's tag and length, and its signature.
  const idOf = (frame: Uint8Array) => bytesToHex(sha256(frame.subarray(1 + 4, -signatureBytes)))
  return frames.filter((frame) => frameKindOf(frame) !== 'batch' || missing.delete(idOf(frame)))
}

/** The first frames that fit one body, which has their number and a length before each. */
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
  // K keeps the entries of all commitments together below 1 MiB.
  const entries = Math.min(MiB, commitmentEntryBytes * maxValidators * limits.maxCommitmentEntries)
  const commitments = 128 * maxValidators + entries
  const certificate = 128 + 66 * maxValidators
  // 68 bytes are the length and signature of a batch.
  return 4096 + commitments + certificate + limits.maxBlockBytes + 68 * limits.maxBlockBatches
}
