// A height with more views than a proposal can justify (64) or a core keeps votes for, because one kind of message is
// lost for several seconds.
import type { Fault, Scenario } from '../scenario.ts'
import type { Random } from '../world/random.ts'
import { unjustifiedProposerBehaviour } from '../byzantine/index.ts'
import { powerFailure } from './combined-scenario.ts'

/** By the start, every validator has asked its peers and signs (D6). A view takes about 55 ms. */
const [startMs, endMs] = [3_000, 9_000]
const all = [0, 1, 2, 3]

function lose(lost: Extract<Fault, { kind: 'selective-loss' }>['lost'], from = all, atMs = startMs): Fault {
  return { kind: 'selective-loss', lost, from, atMs, forMs: endMs - atMs }
}

/** Requests for the frames of a view are lost too, because they would repair the loss. */
const losses = {
  nullified: [lose(['proposal', 'view request'])],
  notarized: [lose(['finalize', 'view request'])],
  // Validator 3 is then the only leader whose proposals arrive.
  'notarized, then nullified': [
    lose(['finalize', 'view request']),
    lose(['proposal'], [0, 1, 2], startMs + 300),
  ],
}

const troubles = {
  none: () => ({}),
  'unjustified proposals': () => ({ byzantine: [{ node: 3, lies: [unjustifiedProposerBehaviour] }] }),
  'a power failure': (random: Random) => ({ faults: powerFailure(all, { atMs: endMs - 40, random }) }),
  // Validator 1 fails when validator 0 is back, which must then fetch all the certificates that it missed.
  'a validator that returns': () => ({
    faults: [
      {
        kind: 'crash',
        node: 0,
        atMs: startMs,
        forMs: endMs - startMs,
        moment: 'now',
        skip: 0,
        losesPower: true,
      },
      { kind: 'gone', node: 1, atMs: endMs - 1 },
    ],
  }),
} satisfies Record<string, (random: Random) => Partial<Scenario>>

export interface ManyViewsCase {
  readonly views: keyof typeof losses
  readonly trouble: keyof typeof troubles
}

export const manyViewsCases = Object.keys(losses).flatMap((views) =>
  Object.keys(troubles).map((trouble) => ({ views, trouble }) as ManyViewsCase),
)

export function withManyViews(
  scenario: Scenario,
  random: Random,
  { views, trouble } = random.pick(manyViewsCases),
): Scenario {
  const { byzantine = [], faults = [] }: Partial<Scenario> = troubles[trouble](random)
  const timeouts = { viewTimeoutMs: 50, viewTimeoutMinMs: 50, viewTimeoutCapMs: 50, finalizeTimeoutMs: 50 }
  return {
    ...scenario,
    powers: [1, 1, 1, 1],
    faultModel: 'byzantine',
    observers: 0,
    incoming: 0,
    byzantine,
    plannedChanges: [],
    lateUpgrades: [],
    healMs: endMs + 1_000,
    clockOffsetsMs: [0, 0, 0, 0],
    distance: { kind: 'uniform', minMs: 0.1, maxMs: 2 },
    settings: {
      ...scenario.settings,
      ...timeouts,
      proposalGraceMs: 0,
      batchMaxDelayMs: 0,
    },
    faults: [...losses[views], ...faults].sort((a, b) => a.atMs - b.atMs),
    submissions: [500, startMs + 50, endMs + 1_000].map((atMs) => ({
      atMs,
      node: 2,
      messages: [{ data: random.bytes(8), timestamp: atMs }],
    })),
  }
}
