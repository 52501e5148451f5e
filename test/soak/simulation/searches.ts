// The random runs in which the simulator has to find each mutant. A search runs one seed, and returns what broke.
// As a program it prints the first seed from TEST_SEED on that fails: node test/soak/simulation/searches.ts NAME
import {
  type CombinedScenarioName,
  type GenerateOptions,
  generateScenario,
  run,
  type Scenario,
  type SigningCase,
  withCombinedScenario,
  withSigningCase,
} from '../../../src/simulation/index.ts'
import { generateDelivery } from '../../support/client-simulation/delivery/generate.ts'
import { runDelivery } from '../../support/client-simulation/delivery/run.ts'
import { testSeed } from '../../support/seed.ts'
import { runSynchronousHeight, type SearchOptions } from '../../support/voting/synchronous-search.ts'

interface Search {
  readonly seedsMax: number
  readonly run: (seed: number) => Promise<string | undefined>
}

/** A vacuous run, such as one whose nodes were all down whenever a client sent something, finds nothing. */
async function violationIn(scenario: Scenario): Promise<string | undefined> {
  const { violation } = await run(scenario)
  return violation?.check === 'vacuous' ? undefined : violation?.text
}

function simulated(scenarioFor: (seed: number) => Scenario): Search {
  return { seedsMax: 1_500, run: (seed) => violationIn(scenarioFor(seed)) }
}

/** A run with little time to settle comes first, to save time. A congested network may need longer, so the full run decides. */
function among(faults: GenerateOptions['faults'], more: Partial<GenerateOptions> = {}): Search {
  return {
    seedsMax: 1_500,
    run: async (seed) => {
      const scenario = generateScenario({ seed, faults, ...more })
      return (await violationIn({ ...scenario, settleMs: 60_000 })) && violationIn(scenario)
    },
  }
}

function seam(name: CombinedScenarioName): Search {
  return simulated((seed) => withCombinedScenario(generateScenario({ seed, faults: [] }), name))
}

function signing(event: SigningCase['event'], validators: number, more: Partial<SigningCase> = {}): Search {
  const plain = { faultModel: 'byzantine', isBusy: true, trouble: 'none' } as const
  const given = { event, powers: Array(validators).fill(1), ...plain, ...more }
  return simulated((seed) => withSigningCase(generateScenario({ seed, faults: [] }), given))
}

/** Mutants of the synchronous model need exact timing, so the voting cores are searched alone. */
function synchronous(
  promise: SearchOptions['promise'],
  disturbance: SearchOptions['disturbance'] = 'none',
): Search {
  return {
    seedsMax: 50_000,
    run: async (seed) => runSynchronousHeight(seed, { promise, disturbance }).broken,
  }
}

/** @param names separated by whitespace. */
function each(search: Search, names: string): Record<string, Search> {
  return Object.fromEntries(names.split(/\s+/).map((name) => [name, search]))
}

const faults = ['network', 'crash', 'disk', 'clock', 'liars'] as const

export const searches: Readonly<Record<string, Search>> = {
  ...each(
    among(faults),
    `quorum-off-by-one leader-not-checked view-timer-on-any-vote certificate-not-forwarded
    pool-commitment-not-persisted fair-time-as-maximum one-lister-is-enough duplicate-id-not-skipped
    expired-not-skipped pool-wiped-after-block listed-batches-not-fetched cleaned-page-lost
    next-commitment-lists-this-height`,
  ),
  ...each(
    among(['crash', 'network']),
    `vote-before-sync proposal-not-persisted nullify-not-persisted proposal-lost-after-notarize
    finalize-after-nullify nullify-after-finalize missing-notarization-justification
    missing-nullification-justification own-votes-not-pushed-again answered-before-disk`,
  ),
  ...each(
    among([...faults, 'validators']),
    `set-a-height-early next-height-by-this-set newest-set-for-all-heights sets-forgotten-at-restart
    request-taken-again last-block-not-due outgoing-commits-on thresholds-of-genesis nobody-need-be-alive
    era-window-one-short life-one-longer`,
  ),
  ...each(
    among(['liars', 'crash'], { lies: ['sync-liar'] }),
    'sync-not-verifying sync-believed-claims sync-took-batches-in-any-order',
  ),
  ...each(among(['disk']), 'restart-with-old-record signing-number-shared-the-next-write'),
  ...each(among(['seams']), 'awaited-blocks-not-made pool-lost-in-repair'),
  'notarize-not-persisted': among(['crash', 'liars'], { lies: ['twin'] }),
  'view-certificate-not-persisted': among(['crash', 'liars'], { lies: ['twin', 'vote-completer'] }),
  'batch-lost-after-commitment': among(['crash', 'liars'], { lies: ['batch-withholder'] }),
  'key-in-use-not-heeded': among(['liars'], { lies: ['copied-home'] }),
  'listed-batch-dropped': among(['liars'], { lies: ['equivocating-voter'] }),
  'commitment-made-ahead-forgotten': among(['crash'], { validators: 2 }),
  'timer-not-growing': among(['network']),
  'order-by-clamped-time': among(['clock', 'liars']),
  'checkpoint-before-its-pages': among(['crash']),
  'incoming-alone-are-alive': among(['disk', 'crash', 'validators']),
  'set-of-a-notarized-block': among([...faults, 'validators'], { lies: ['quorum-chooser'] }),

  'sentry-asks-only-its-validator': simulated((seed) => generateScenario({ seed })),

  'fork-left-ahead': seam('fork'),
  'skipped-list-unchecked': seam('flipped bits'),
  'old-database-ends-joining': seam('era borders'),
  ...each(
    signing('a database is lost while the others restart', 3),
    'recorded-not-sent-again one-height-kept',
  ),
  'needed-one-awaits-a-quorum': signing('one starts over', 3, { isBusy: false }),
  'needed-one-skips-heights': signing('one starts over', 1, { isBusy: false }),
  'lost-commitment-kept': signing('a database is lost with a batch that nobody else has', 3, {
    isBusy: false,
  }),
  'nobody-asked-first': signing('the keys alone are restored', 3),
  'gap-ends-too-low': signing('a record is lost in a power cut', 4, { trouble: 'liar' }),
  'invented-height-believed': signing('a record is lost', 5, { isBusy: false, trouble: 'liar' }),
  'held-signatures-not-recorded': signing('a record is lost', 3),
  'gap-name-ignored': signing('a signer with two nodes loses its record twice', 4),

  ...each(
    synchronous('agreement'),
    `finalize-after-one-delay finalize-without-delay second-proposal-ignored finalize-in-views-left-behind
    vote-without-lock no-silence strong-is-a-quorum strong-off-by-one strong-does-not-outrank-plain
    proposals-not-passed-on notarizations-not-passed-on nullifications-not-passed-on strong-ones-not-passed-on`,
  ),
  ...each(
    synchronous('progress'),
    `silence-of-one-delay view-left-after-one-delay leader-waits-three-delays leader-waits-two-delays
    nullify-at-once collecting-for-three-delays`,
  ),
  ...each(synchronous('content'), 'commitments-on-votes-not-made no-roll-call early-roll-call'),
  ...each(synchronous('V2s', 'slow'), 'waits-from-entering first-notarization-processed'),
  'early-frames-dropped': synchronous('agreement', 'slow'),
  'pauses-unnoticed': synchronous('agreement', 'paused'),
  'strong-finalize-without-end': synchronous('agreement', 'late'),

  ...each(
    { seedsMax: 300, run: async (seed) => (await runDelivery(generateDelivery(seed))).violation?.text },
    'old-resend-accepted lagging-pruning-node-acknowledges final-message-refused-as-expired lagging-node-refuses-a-valid-message',
  ),
}

const wanted = import.meta.main ? searches[process.argv[2] ?? ''] : undefined
for (let seed = testSeed; wanted !== undefined && seed < testSeed + wanted.seedsMax; seed++) {
  const broken = await wanted.run(seed)
  if (broken === undefined) continue
  console.log(JSON.stringify({ seed, broken }))
  break
}
