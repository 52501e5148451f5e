// Interface of the simulated liars. A liar runs the real replica, signs without a record, and changes its input and
// output. Each way of lying is one file of byzantine/, and a liar may combine several.
import type { Frame, PeerStatus, RequestName } from '../codec/index.ts'
import type { Replica } from '../replica/index.ts'
import type { Genesis, SignedKind, TimeMs, ValidatorIndex } from '../types/index.ts'
import type { Random } from './world/random.ts'

/** Tools of a liar. */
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
  /** The liar's own replica; undefined while the node is down. */
  replica(): Replica | undefined
  nowMs(): TimeMs
  /** Signs with the voting key, no matter what it signed before. */
  sign(kind: SignedKind, bytes: Uint8Array): Uint8Array
  /** Sends bytes, a frame or not, to one node as gossip. */
  send(to: number, bytes: Uint8Array): void
  sendFrame(to: number, frame: Frame): void
  after(delayMs: number, action: () => void): void
}

/** All members are optional. Without a member the liar behaves like an honest node. */
export interface Behaviour {
  /** Replaces a frame of the replica on its way to one node. */
  onSend?(frame: Frame, to: number): readonly Frame[]
  /** Returns false to hide a verified frame from its own replica. */
  onReceive?(frame: Frame, from: number): boolean
  /** Returns false to drop a request of its replica, with everything that it pushes. */
  asks?(name: RequestName): boolean
  answerStatus?(status: PeerStatus): PeerStatus
  /** Replaces the frames of an answer; undefined: the node never answers. */
  answerView?(frames: readonly Uint8Array[]): readonly Uint8Array[] | undefined
  answerBatches?(frames: readonly Uint8Array[]): readonly Uint8Array[] | undefined
  /** Replaces encoded final blocks. */
  answerBlocks?(blocks: readonly Uint8Array[]): readonly Uint8Array[] | undefined
  /** Extra time before an answer. */
  answerDelayMs?(): number
  /** Whether the node stops signing where another process signs with its key, as an honest node does. */
  readonly heedsItsKey?: boolean
  /** Called every 100 ms. */
  onTick?(): void
}

export type MakeBehaviour = (tools: ByzantineTools) => Behaviour
