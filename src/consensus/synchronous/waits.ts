// The clock of the synchronous model: how long each rule waits, whether this validator is present (A1, V8t), and when the
// core has to be woken.
import { exceedsFaulty, powerOf } from '../../quorum/index.ts'
import type { View } from '../../types/index.ts'
import type { Output } from '../output.ts'
import type { TimedCore } from '../state.ts'
import { heightsBehind, type Synchrony } from './state.ts'

/** A1: a timer may end this part of D late. */
const lateness = 1 / 4

/** Sets the clock. A1: a timer that ended too late shows a pause. */
export function setClock(synchrony: Synchrony, nowMs: number, outputs: Output[]): void {
  synchrony.nowMs = nowMs
  synchrony.cameMs = nowMs
  const { wakeMs, deltaMs } = synchrony
  if (wakeMs === undefined || nowMs < wakeMs) return
  delete synchrony.wakeMs
  if (nowMs <= wakeMs + lateness * deltaMs) return
  goAway(synchrony)
  outputs.push({ kind: 'away', reason: 'late-timer' })
}

/** Call before the state of the last height is dropped. */
export function beginTimes({ heardOf, synchrony }: TimedCore): void {
  synchrony.heardBefore = new Set(heardOf)
  delete synchrony.collectedMs
  delete synchrony.wakeMs
  synchrony.commitmentsMs.clear()
  synchrony.contradicted.clear()
  synchrony.begunMs.push(synchrony.nowMs)
  if (synchrony.begunMs.length > heightsBehind + 1) synchrony.begunMs.shift()
}

/** A1: the validator counts itself as away. */
export function goAway(synchrony: Synchrony): void {
  synchrony.presentFromMs = Number.POSITIVE_INFINITY
}

/** A1: the validator is back and has asked others. For 2D it only follows. */
export function comeBack(synchrony: Synchrony): void {
  if (synchrony.presentFromMs === Number.POSITIVE_INFINITY)
    synchrony.presentFromMs = synchrony.nowMs + 2 * synchrony.deltaMs
}

/** Whether the validator may notarize, finalize and propose (A1, V8t). Others need no vote of it for a height that is over,
 *  and it may have missed how that one went. */
export function isPresent({ context, synchrony }: TimedCore): boolean {
  const isOver = synchrony.certifiedTo > context.height
  return !isOver && synchrony.nowMs >= synchrony.presentFromMs && isFollowed(synchrony)
}

/** V8t: whether D has passed since the height `heightsBehind` below began. Then every honest validator keeps the
 *  frames of this one. */
export function isFollowed(synchrony: Synchrony): boolean {
  return synchrony.nowMs >= followedMs(synchrony)
}

/** Notes σ as soon as it has come. */
export function noteCollected({ context, commitments, synchrony }: TimedCore): void {
  const { voters } = context
  if (synchrony.collectedMs !== undefined) return
  if (voters.self !== undefined && !commitments.has(voters.self)) return
  if (exceedsFaulty(voters.thresholds, powerOf(voters.powers, commitments.keys())))
    synchrony.collectedMs = synchrony.nowMs
}

/** Asks to be woken when the clock alone makes a rule apply. */
export function askToBeWoken(state: TimedCore, outputs: Output[]): void {
  const { synchrony } = state
  const atMs = state.finalization === undefined ? nextMomentOf(state) : undefined
  if (atMs === synchrony.wakeMs) return
  if (atMs === undefined) delete synchrony.wakeMs
  else {
    synchrony.wakeMs = atMs
    outputs.push({ kind: 'wake', atMs })
  }
}

/** V1s, V4s: the end of the silence of a view above 0. */
export function silenceMs({ enteredMs, deltaMs }: Synchrony): number {
  return enteredMs + 2 * deltaMs
}

/** V1s: when the lock of a view above 0 is taken. */
export function lockMs(synchrony: Synchrony): number {
  return Math.max(silenceMs(synchrony), synchrony.presentFromMs)
}

/** V1c: the roll-call of view 0. */
export function rollCallMs({ collectedMs, presentFromMs, deltaMs }: Synchrony): number {
  return collectedMs === undefined
    ? Number.POSITIVE_INFINITY
    : Math.max(collectedMs + 2 * deltaMs, presentFromMs)
}

/** P1s, P2s: when a leader that lacks something proposes without it. */
export function proposalMs(
  { enteredMs, collectedMs, presentFromMs, deltaMs }: Synchrony,
  view: View,
): number {
  if (view > 0) return Math.max(enteredMs + 4 * deltaMs, presentFromMs + 2 * deltaMs)
  return collectedMs === undefined ? Number.POSITIVE_INFINITY : collectedMs + 4 * deltaMs
}

function followedMs({ begunMs, deltaMs }: Synchrony): number {
  const [oldest] = begunMs
  return begunMs.length <= heightsBehind || oldest === undefined ? 0 : oldest + deltaMs
}

/** The next moment at which a rule could apply without any input; undefined if there is none. */
function nextMomentOf({ view, views, synchrony }: TimedCore): number | undefined {
  const { nowMs, deltaMs, presentFromMs } = synchrony
  const firstMs = views.get(view)?.timed.firstMs
  const moments = [
    presentFromMs,
    view === 0 ? rollCallMs(synchrony) : lockMs(synchrony),
    proposalMs(synchrony, view),
    silenceMs(synchrony),
    firstMs === undefined ? Number.POSITIVE_INFINITY : firstMs + 2 * deltaMs,
    followedMs(synchrony),
  ].filter((moment) => moment > nowMs && moment < Number.POSITIVE_INFINITY)
  return moments.length === 0 ? undefined : Math.min(...moments)
}
