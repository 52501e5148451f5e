// Consensus timeouts: arms timers and handles their expiry (V6, V9, K3, P1). node/replica/voting/core-timers.ts sets each
// timer's duration.
import { exceedsByzantine, isQuorum, powerOf } from '../quorum/index.ts'
import { enterView } from './certificates.ts'
import type { Timer } from './input.ts'
import type { Output } from './output.ts'
import { type CoreState, viewOf } from './state.ts'

/** Handles the expiry of a timer for the current height. */
export function noteTimer(state: CoreState, timer: Timer): void {
  switch (timer.kind) {
    case 'view':
      if (timer.view === state.view) viewOf(state, timer.view).timedOut = true
      return
    case 'finalize':
      // V6: if view v is notarized and no finalization follows in time, advance to view v+1.
      if (timer.view === state.view && state.views.get(timer.view)?.notarization !== undefined)
        enterView(state, timer.view + 1)
      return
    case 'grace':
      state.graceOver = true
      return
    case 'empty-block':
      state.emptyBlockDue = true
  }
}

/** V9: arms the view timer and, once the view is notarized, the finalize timer. Each is armed once per view. */
export function armTimers(state: CoreState, outputs: Output[]): boolean {
  const { view } = state
  if (armViewTimer(state, view, outputs)) return true
  if (state.finalizeTimerArmed || state.views.get(view)?.notarization === undefined) return false
  state.finalizeTimerArmed = true
  const { height } = state.context
  outputs.push({ kind: 'arm-timer', timer: { kind: 'finalize', height, view }, growth: view })
  return true
}

export function armViewTimer(state: CoreState, growth: number, outputs: Output[]): boolean {
  if (state.viewTimerArmed || !isViewUnderWay(state)) return false
  state.viewTimerArmed = true
  const timer = { kind: 'view' as const, height: state.context.height, view: state.view }
  outputs.push({ kind: 'arm-timer', timer, growth })
  return true
}

/** V9: whether the current view's timer should start. Views above 0 start on entry. View 0 starts with a quorum of pool
 *  commitments, or with votes from more power than may be Byzantine. If view 0 is already notarized, a timer would
 *  serve no purpose, and would make the adaptive timeout record a view that took no time. */
function isViewUnderWay(state: CoreState): boolean {
  if (state.view > 0) return true
  if (state.views.get(0)?.notarization !== undefined) return false
  const { powers, thresholds } = state.context.voters
  const isCollected = isQuorum(thresholds, powerOf(powers, state.commitments.keys()))
  return isCollected || exceedsByzantine(thresholds, powerOf(powers, state.votersSeen))
}
