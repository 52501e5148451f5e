// Consensus state specific to the synchronous fault model (protocol §8), in which D bounds the network delay. Times are
// milliseconds on a single monotonic clock.
import type { BlockId, Height, Notarization, Proposal, ValidatorIndex, View } from '../../types/index.ts'
import type { Input } from '../input.ts'

/** V8t: nothing is signed for height h until D after height h − `heightsBehind` started. */
export const heightsBehind = 32

/** A notarization, with the times that decide whether it counts for a lock (V1s). For a buffered one they are the start
 *  of the height, which precedes every lock. */
export interface HeldNotarization {
  readonly certificate: Notarization
  readonly notedMs: number
  /** When the notarization became strong: signed by so much power that any two such groups share an honest
   *  validator. */
  readonly strongMs?: number
}

/** A view's certificates and proposals with their arrival times. */
export interface SynchronousView {
  /** Keyed by block, because several blocks may be notarized in one view. */
  readonly notarizations: Map<BlockId, HeldNotarization>
  /** The leader's first two conflicting proposals, stripped of their blocks, with their arrival times. */
  readonly proposed: Map<BlockId, { readonly proposal: Proposal; readonly arrivedMs: number }>
  /** Arrival time of the first notarization of any block. */
  firstMs?: number
  /** Arrival time of the first proposal or certificate. */
  heardMs?: number
}

/** Buffered consensus messages for a height that has not started (V8t). */
export interface KeptHeight {
  /** In order of arrival. */
  readonly inputs: { readonly input: Input; readonly arrivedMs: number }[]
  /** How many different versions of each vote, proposal, commitment or certificate are buffered. */
  readonly versions: Map<string, number>
  readonly notarizations: Map<string, Notarization>
  /** The highest view that the buffered certificates will advance this node to. */
  viewMax: View
}

export interface Synchrony {
  /** The network delay bound D. */
  readonly deltaMs: number
  /** Time of the current step. */
  nowMs: number
  /** Arrival time of the input being processed; earlier than the step if the input was buffered. */
  arrivedMs: number
  /** When the current view was entered. */
  enteredMs: number
  /** A1: no notarize, finalize or proposal is signed before this time. Infinite while the validator considers itself
   *  offline. */
  presentFromMs: number
  /** When the validator first held all of: the previous block's finalization, its own pool commitment, and commitments
   *  from more power than may be faulty. The protocol calls this time σ. */
  collectedMs?: number
  /** Arrival of each validator's first commitment for the height. */
  readonly commitmentsMs: Map<ValidatorIndex, number>
  /** Validators that sent a second, conflicting commitment for the height. */
  readonly contradicted: Set<ValidatorIndex>
  /** Start times of the recent heights, oldest first, ending with the current one. */
  readonly begunMs: number[]
  /** Validators heard from during the previous height. */
  heardBefore: ReadonlySet<ValidatorIndex>
  /** The next scheduled wake-up; absent if nothing is due. */
  wakeMs?: number
  readonly kept: Map<Height, KeptHeight>
  /** The highest height for which a certificate has arrived. All lower heights are final. */
  certifiedTo: Height
  /** Messages for heights up to this one may have been dropped, because this node was far behind. */
  missedTo: Height
}

/** The earlier of a known time and the current input's arrival. Inputs are not processed in order of arrival: when a
 *  height starts, restored certificates and those that buffered votes complete can precede buffered ones. */
export function earliest(knownMs: number | undefined, { arrivedMs }: Synchrony): number {
  return Math.min(knownMs ?? arrivedMs, arrivedMs)
}

export function createSynchrony(deltaMs: number): Synchrony {
  return {
    deltaMs,
    nowMs: 0,
    arrivedMs: 0,
    enteredMs: 0,
    presentFromMs: Number.POSITIVE_INFINITY,
    commitmentsMs: new Map(),
    contradicted: new Set(),
    begunMs: [],
    heardBefore: new Set(),
    kept: new Map(),
    certifiedTo: 0,
    missedTo: 0,
  }
}
