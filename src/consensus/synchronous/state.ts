// State of the core that only the synchronous fault model has. Times are milliseconds of one monotonic clock.
import type { BlockId, Height, Notarization, Proposal, ValidatorIndex, View } from '../../types/index.ts'
import type { Input } from '../input.ts'

/** Nothing is signed for a height sooner than D after the height this far below began (V8t). */
export const heightsBehind = 32

/** A notarization with its times of arrival. */
export interface HeldNotarization {
  readonly certificate: Notarization
  readonly cameMs: number
  /** When it became strong: of power S or more. */
  readonly strongMs?: number
}

/** A view's certificates and proposals with their times of arrival. */
export interface TimedView {
  /** By block: several blocks of a view may be notarized. */
  readonly notarizations: Map<BlockId, HeldNotarization>
  /** The leader's first two proposals for different blocks, without these, and their arrival. */
  readonly proposed: Map<BlockId, { readonly proposal: Proposal; readonly cameMs: number }>
  /** Arrival of the first notarization, of whatever block. */
  firstMs?: number
  /** Arrival of the first proposal or certificate. */
  heardMs?: number
}

/** Frames of a height that has not begun (V8t). */
export interface KeptHeight {
  /** In order of arrival. */
  readonly inputs: { readonly input: Input; readonly cameMs: number }[]
  /** Number of versions of each statement. */
  readonly versions: Map<string, number>
  readonly notarizations: Map<string, Notarization>
  /** The highest view that a certificate leads to. */
  viewMax: View
}

export interface Synchrony {
  /** D. */
  readonly deltaMs: number
  /** Time of the present step. */
  nowMs: number
  /** Arrival of the input that is being noted: earlier than the step if it was kept for its height. */
  cameMs: number
  /** When the current view was entered. */
  enteredMs: number
  /** A1: no notarize, finalize or proposal is signed before. Infinite while the validator counts itself as away. */
  presentFromMs: number
  /** σ: when the validator first held the last finalization, its own commitment, and commitments of power > f. */
  collectedMs?: number
  /** Arrival of each validator's first commitment for the height. */
  readonly commitmentsMs: Map<ValidatorIndex, number>
  /** Validators with a second, contradicting commitment for the height. */
  readonly contradicted: Set<ValidatorIndex>
  /** Beginning of the current height and of those before it, the oldest first. */
  readonly begunMs: number[]
  /** Validators of which something was seen in the height before. */
  heardBefore: ReadonlySet<ValidatorIndex>
  /** When the core has to be woken; absent if nothing is due. */
  wakeMs?: number
  readonly kept: Map<Height, KeptHeight>
  /** The highest height of which a certificate came. Those below it are over. */
  certifiedTo: Height
  /** Frames of heights up to this one may have been dropped, because this node was far behind. */
  missedTo: Height
}

export function createSynchrony(deltaMs: number): Synchrony {
  return {
    deltaMs,
    nowMs: 0,
    cameMs: 0,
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
