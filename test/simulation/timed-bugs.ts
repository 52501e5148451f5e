// Bugs of the synchronous model that are planted on purpose: each takes one of its rules away or weakens it. The simulated
// network is too busy to meet some of them in reasonable time, so the voting cores alone are searched, with liars that plan
// every hand-over (timed-plotters.ts): thousands of schedules a minute.

import { type disturbances, runTimedHeight } from '../support/voting/timed-search.ts'
import { coreWithBug } from './plant.ts'
import type { PlantedBug } from './planted-bugs.ts'

export interface TimedBug extends PlantedBug {
  /** The search looks for this promise alone. */
  readonly promise: keyof typeof promises
  /** Under which the bug shows best. */
  readonly disturbance: keyof typeof disturbances
}

const promises = {
  agreement: 'agreement (6.1)',
  progress: 'the view of an honest leader succeeds (8)',
  content: 'every honest commitment is attached (8)',
} as const

function bug(
  name: string,
  wrong: string,
  promise: TimedBug['promise'],
  disturbance: TimedBug['disturbance'] = 'none',
): TimedBug {
  return { name, wrong, promise, breaks: promises[promise], disturbance }
}

export const timedBugs: readonly TimedBug[] = [
  bug('finalize-after-one-delay', 'V2s (b) waits for D instead of 2D', 'agreement'),
  bug('finalize-without-delay', 'V2s (b) does not wait', 'agreement'),
  bug('second-proposal-ignored', 'V2s (b) looks at no other block of the view', 'agreement'),
  bug('finalize-in-views-left-behind', 'V2s finalizes in views below the current one', 'agreement'),
  bug('vote-without-lock', 'V1s votes for proposals below its lock', 'agreement'),
  // It endangers agreement too, but no schedule has shown that.
  bug('silence-of-one-delay', 'V1s takes its lock after D instead of 2D', 'progress'),
  bug('no-silence', 'V1s takes its lock at once', 'agreement'),
  bug('strong-is-a-quorum', 'any notarization counts as strong', 'agreement'),
  bug('strong-off-by-one', 'a strong notarization needs one less', 'agreement'),
  bug('strong-does-not-outrank-plain', 'the rank is the view alone', 'agreement'),
  bug('proposals-not-passed-on', 'V8s leaves out proposals', 'agreement'),
  bug('notarizations-not-passed-on', 'V8s leaves out notarizations', 'agreement'),
  bug('nullifications-not-passed-on', 'V8s leaves out nullifications', 'agreement'),
  bug('strong-ones-not-passed-on', 'V8s does not send a notarization again that became strong', 'agreement'),
  bug('view-left-after-one-delay', 'V6s leaves a view after D instead of 2D', 'progress'),
  bug('leader-waits-three-delays', 'P2s waits for 3D instead of 4D', 'progress'),
  bug('leader-waits-two-delays', 'P2s waits for 2D instead of 4D', 'progress'),
  bug('nullify-at-once', 'V4s nullifies a later view as soon as it is entered', 'progress'),
  bug('commitments-on-votes-not-made', 'K3s waits for commitments, not for votes', 'content'),
  bug('no-roll-call', 'V1c asks for no commitments', 'content'),
  bug('early-roll-call', 'V1c calls the roll after D instead of 2D', 'content'),
  bug('collecting-for-three-delays', 'P1s waits for 3D instead of 4D', 'progress'),
  bug('pauses-unnoticed', 'a validator goes on after a pause as if nothing had been', 'agreement', 'paused'),
  bug('waits-from-entering', 'the 2D of V2s run from when the view was entered', 'agreement', 'slow'),
  bug('early-frames-dropped', 'V8t keeps nothing of heights that have not begun', 'agreement', 'slow'),
  bug('strong-finalize-without-end', 'V2s (a) has no end', 'agreement', 'late'),
]

/** Searches schedules, from seed 1 on. Returns the first seed that shows the bug and that the sound core passes, and what
 *  broke; undefined if there is none. */
export async function findTimedBug(
  name: string,
  { seedsMax, budgetMs = Number.POSITIVE_INFINITY }: { seedsMax: number; budgetMs?: number },
): Promise<{ readonly seed: number; readonly broken: string } | undefined> {
  const known = timedBugs.find((each) => each.name === name)
  if (known === undefined) throw new RangeError(`no bug of the synchronous model is called ${name}`)
  const { disturbance, promise } = known
  const core = await coreWithBug(name)
  const startedMs = performance.now()
  for (let seed = 1; seed <= seedsMax && performance.now() - startedMs < budgetMs; seed++) {
    const { broken } = runTimedHeight(seed, { core, disturbance, promise })
    if (broken !== undefined && runTimedHeight(seed, { disturbance }).broken === undefined)
      return { seed, broken }
  }
  return undefined
}
