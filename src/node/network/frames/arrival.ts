// A frame as it arrives from a peer, and what each channel may carry (protocol §4).
import type { Account } from '../../../state/accounts/index.ts'
import { maxGossipFrameBytes } from '../../../core/codec/index.ts'
import type { Genesis, PeerId } from '../../../core/types/index.ts'
import { type FrameKind, type GossipChannel, perTopic, rulesOfTopic } from './topics.ts'

export type Channel = GossipChannel | 'direct'

export interface Arrival {
  readonly bytes: Uint8Array
  readonly from: PeerId
  /** push: sent with a peer's request. reply: sent in response to this node's request. */
  readonly channel: Channel | 'push' | 'reply'
  /** Kinds of frames that the request or reply may carry. */
  readonly kinds?: readonly FrameKind[]
  /** Verify the frame even if this node does not need it. */
  readonly mustVerify?: boolean
  /** The frame has been charged to its sender: a batch that waited in the rate limiter's queue (batch-budget.ts), or a
   *  proposal that was rebuilt from a reference. */
  readonly isPaid?: boolean
  /** The account whose quota released the batch, if it waited for one (batch-quotas.ts). */
  readonly allowedBy?: Account
}

/** Whether a frame counts against its sender's rate limit. A reply does not, because this node asked for it. Nor does a
 *  queued batch, which was counted when it arrived. */
export function isMetered({ channel, isPaid }: Arrival): boolean {
  return channel !== 'reply' && isPaid !== true
}

export function mayCarry({ channel, kinds = [] }: Arrival, kind: FrameKind): boolean {
  if (channel === 'push' || channel === 'reply') return kinds.includes(kind)
  return kind !== 'block' && (channel === 'direct' || rulesOfTopic(channel).carries.includes(kind))
}

/** Size of the largest valid frame on each channel. */
export function frameBytesMax(genesis: Genesis): Record<Arrival['channel'], number> {
  const onTopics = perTopic((channel) => rulesOfTopic(channel).frameMaxBytes(genesis))
  return { ...onTopics, direct: maxGossipFrameBytes, push: maxGossipFrameBytes, reply: maxGossipFrameBytes }
}

/** Copies bytes that are a small view of a large receive buffer. A decoded frame refers to its input bytes, so
 *  retaining the frame would pin the whole buffer. */
export function detached(bytes: Uint8Array): Uint8Array {
  return bytes.buffer.byteLength > 2 * bytes.length ? new Uint8Array(bytes) : bytes
}
