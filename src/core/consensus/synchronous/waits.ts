// Timing in the synchronous fault model: each rule's deadline, whether this validator is online (protocol A1, V8t), and
// when the consensus core must next wake up. D is the bound on network delay.
import { exceedsFaulty, powerOf } from '../../quorum/index.ts'
import type { View } from '../../types/index.ts'
import type { Output } from '../output.ts'
import type { SynchronousCore } from '../state.ts'
import { heightsBehind, type Synchrony } from './state.ts'

/** A1: how late a timer may fire, as a fraction of D. */
const lateness = 1 / 4

/** Advances the clock. A1: a timer that fires too late indicates a process pause. */
export function setClock(synchrony: Synchrony, nowMs: number, outputs: Output[]): void {
  synchrony.nowMs = nowMs
  synchrony.arrivedMs = nowMs
  const { wakeMs, deltaMs } = synchrony
  if (wakeMs === undefined || nowMs < wakeMs) return
  delete synchrony.wakeMs
  if (nowMs <= wakeMs + lateness * deltaMs) return
  goOffline(synchrony)
  outputs.push({ kind: 'away', reason: 'late-timer' })
}

/** Resets the times for a new height. Call before the previous height's state is cleared. */
export function resetHeightTimes({ heardFrom, synchrony }: SynchronousCore): void {
  synchrony.heardBefore = new Set(heardFrom)
  delete synchrony.collectedMs
  delete synchrony.wakeMs
  synchrony.commitmentsMs.clear()
  synchrony.contradicted.clear()
  synchrony.begunMs.push(synchrony.nowMs)
  if (synchrony.begunMs.length > heightsBehind + 1) synchrony.begunMs.shift()
}

/** A1: the validator marks itself away. */
export function goOffline(synchrony: Synchrony): void {
  synchrony.presentFromMs = Number.POSITIVE_INFINITY
}

/** A1: the validator is back online and has queried its peers. For the next 2D, it does not notarize, finalize or
 *  propose. */
export function comeOnline(synchrony: Synchrony): void {
  if (synchrony.presentFromMs === Number.POSITIVE_INFINITY)
    synchrony.presentFromMs = synchrony.nowMs + 2 * synchrony.deltaMs
}

/** Whether the validator may notarize, finalize and propose (A1, V8t). If others have already finalized the height, the
 *  validator abstains: its vote is not needed, and it may have missed the outcome. */
export function isPresent({ context, synchrony }: SynchronousCore): boolean {
  const isOver = synchrony.certifiedTo > context.height
  return !isOver && synchrony.nowMs >= synchrony.presentFromMs && isFollowed(synchrony)
}

/** V8t: whether D has passed since height h − `heightsBehind` started. From then on, every honest validator buffers
 *  messages for the current height h. */
export function isFollowed(synchrony: Synchrony): boolean {
  return synchrony.nowMs >= followedMs(synchrony)
}

/** Records when this validator first holds its own pool commitment and commitments from more power than may be faulty.
 *  The protocol calls this time σ. */
export function noteCollected({ context, commitments, synchrony }: SynchronousCore): void {
  const { voters } = context
  if (synchrony.collectedMs !== undefined) return
  if (voters.self !== undefined && !commitments.has(voters.self)) return
  if (exceedsFaulty(voters.thresholds, powerOf(voters.powers, commitments.keys())))
    synchrony.collectedMs = synchrony.nowMs
}

/** Schedules a wake-up for when the passage of time alone can enable a rule. */
export function scheduleWakeUp(state: SynchronousCore, outputs: Output[]): void {
  const { synchrony } = state
  const atMs = state.finalization === undefined ? nextMomentOf(state) : undefined
  if (atMs === synchrony.wakeMs) return
  if (atMs === undefined) delete synchrony.wakeMs
  else {
    synchrony.wakeMs = atMs
    outputs.push({ kind: 'wake', atMs })
  }
}

/** V1s, V4s: the earliest time for a notarize or nullify vote in a view above 0. */
export function silenceMs({ enteredMs, deltaMs }: Synchrony): number {
  return enteredMs + 2 * deltaMs
}

/** V1s: when, in a view above 0, the validator locks on the highest-ranked notarization of the earlier views. */
export function lockMs(synchrony: Synchrony): number {
  return Math.max(silenceMs(synchrony), synchrony.presentFromMs)
}

/** V1c: the time of the roll call in view 0. A new block must attach the commitments that have arrived by then. */
export function rollCallMs({ collectedMs, presentFromMs, deltaMs }: Synchrony): number {
  return collectedMs === undefined
    ? Number.POSITIVE_INFINITY
    : Math.max(collectedMs + 2 * deltaMs, presentFromMs)
}

/** P1s, P2s: the deadline at which a leader stops waiting and proposes. */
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

/** The next time at which a rule could fire without any input; undefined if there is none. */
function nextMomentOf({ view, views, synchrony }: SynchronousCore): number | undefined {
  const { nowMs, deltaMs, presentFromMs } = synchrony
  const firstMs = views.get(view)?.synchronous.firstMs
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
