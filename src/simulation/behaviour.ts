// The interface of simulated Byzantine behaviors. A Byzantine validator runs the real replica, signs without
// double-sign protection, and tampers with the replica's input and output. Each behavior is one file in byzantine/,
// and a validator may combine several.
import type { Frame, PeerStatus, RequestName } from '../core/codec/index.ts'
import type { ChainReplica } from '../node/replica/index.ts'
import type { Genesis, Hash, SetLink, SignedKind, TimeMs, ValidatorIndex } from '../core/types/index.ts'
import type { Random } from './world/random.ts'
import type { ReplyPace } from './world/reply-pieces.ts'

/** The capabilities available to a Byzantine behavior. */
export interface ByzantineTools {
  readonly self: ValidatorIndex
  /** 1 for the second of two twins, 0 otherwise. */
  readonly side: number
  readonly genesis: Genesis
  /** Milliseconds since the start of the run. */
  readonly elapsedMs: () => number
  /** Time at which the network heals. */
  readonly healMs: number
  readonly random: Random
  /** Numbers of the other nodes that it can send to. */
  readonly others: readonly number[]
  /** Numbers of all Byzantine nodes, including its own. */
  readonly coalition: readonly number[]
  /** Whether an honest node gives it less than the full timeout as leader. */
  isDistrusted(): boolean
  /** The validator's own replica; undefined while the node is down. */
  replica(): ChainReplica | undefined
  nowMs(): TimeMs
  /** Signs with the voting key, bypassing double-sign protection. */
  sign(kind: SignedKind, bytes: Uint8Array): Uint8Array
  /** Signs with the voting key of any validator, past or future. Only for signatures that an attacker can get and that
   *  must not count: on another chain, or at a height at which the key has no voting power. */
  signAs(
    validator: ValidatorIndex,
    signed: { kind: SignedKind; bytes: Uint8Array; genesisHash: Hash },
  ): Uint8Array
  /** Makes a VRF proof with its own key. */
  prove(alpha: Uint8Array): Uint8Array
  /** Gossips arbitrary bytes, not necessarily a valid frame, to one node. */
  send(to: number, bytes: Uint8Array): void
  sendFrame(to: number, frame: Frame): void
  /** Sends a record on its `references` stream to a validator. */
  sendRecord(to: number, record: Uint8Array): void
  /** Like `send`, but under a new peer id, and over a link of its own that has no latency and no faults. */
  sendAnonymously(to: number, bytes: Uint8Array): void
  after(delayMs: number, action: () => void): void
}

/** All hooks are optional. Where one is omitted, the node behaves honestly. */
export interface Behaviour {
  /** Replaces an outgoing frame for one recipient. */
  onSend?(frame: Frame, to: number): readonly Frame[]
  /** Returns false to hide a verified frame from its own replica. */
  onReceive?(frame: Frame, from: number): boolean
  /** Returns false to keep another node's gossip from a peer. @param kind a kind of frame, or `heartbeat`. */
  forwards?(kind: string, to: number): boolean
  /** Returns false to drop an outgoing request, including any frames that it pushes. */
  asks?(name: RequestName): boolean
  answerStatus?(status: PeerStatus): PeerStatus
  /** Replaces the frames of a response; undefined means that the node never responds. */
  answerView?(frames: readonly Uint8Array[]): readonly Uint8Array[] | undefined
  answerBatches?(frames: readonly Uint8Array[]): readonly Uint8Array[] | undefined
  /** Replaces encoded final blocks. */
  answerBlocks?(blocks: readonly Uint8Array[]): readonly Uint8Array[] | undefined
  answerLinks?(links: readonly SetLink[]): readonly SetLink[]
  /** Times and pads a response to a node; undefined leaves it alone. */
  paceReply?(name: RequestName, to: number): ReplyPace | undefined
  /** Whether the node stops signing when another process uses its key, as an honest node does. */
  readonly detectsDoppelganger?: boolean
  /** Called every 100 ms. */
  onTick?(): void
}

export type MakeBehaviour = (tools: ByzantineTools) => Behaviour
