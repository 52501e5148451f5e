// A seeded search for the slowness that costs the timely validators most. It tries every kind once, and then changes
// one or two parameters of the worst cases so far (hill climbing).
import { maxValidators } from '../../core/codec/index.ts'
import { neverMs, stallingTactics, timely } from '../byzantine/staller.ts'
import type { Tactics } from '../scenario.ts'
import { Random } from '../world/random.ts'
import {
  type Latency,
  measureLatency,
  networks,
  type Setup,
  type Slowness,
  slowdownMax,
  withholdingSlowdownMax,
} from './latency.ts'

export interface Trial extends Latency {
  readonly slowness: Slowness
  /** Multiples of the latency with the same validators offline. */
  readonly slowdown: { readonly p50: number; readonly p99: number }
}

/** The search continues from one of this many worst trials. */
const parentsMax = 3

/** Its votes reach nobody while an honest validator leads, so a block waits for every honest validator's fetch. */
const needingAll = { victims: maxValidators, voteDelayMs: neverMs }

const withholdingTactics = {
  'creeping-source': {
    ...needingAll,
    batchesTo: 1,
    replyDelayMs: 40,
    replyGrowth: 0.3,
    paddingBytes: 256 * 1024,
  },
  'silent-source': { ...needingAll, batchesTo: 1, unproposed: 1, replyDelayMs: neverMs, falseRequests: 1 },
} satisfies Record<string, Partial<Tactics>>

/** Slow hardware, and each named behavior. */
export function startingCases(seed: number): Record<string, Slowness> {
  const random = Random.stream(seed, 'starting cases')
  const drawn = Object.entries(stallingTactics).map(([name, draw]) => [name, draw(random)] as const)
  const stalling = [...drawn, ...Object.entries(withholdingTactics)].map(
    ([name, tactics]): [string, Slowness] => [name, { kind: 'stalling', tactics: { ...timely, ...tactics } }],
  )
  return {
    'slow-disk': { kind: 'slow-disk', delayMs: 500 },
    'slow-cpu': { kind: 'slow-cpu', delayMs: 3 },
    'slow-link': { kind: 'slow-link', delayMs: 100 },
    ...Object.fromEntries(stalling),
  }
}

/** Yields the starting cases, and then `steps` variations. */
export async function* searchSlowness(
  setup: Setup,
  steps: number,
  starts: readonly Slowness[] = Object.values(startingCases(setup.seed)),
): AsyncGenerator<Trial> {
  const random = Random.stream(setup.seed, 'slowness search')
  const offline = await measureLatency(setup, { kind: 'offline' })
  const trials: Trial[] = []
  for (let step = 0; step < starts.length + steps; step++) {
    const slowness = starts[step] ?? vary(random.pick(trials.slice(0, parentsMax)).slowness, setup, random)
    const latency = await measureLatency(setup, slowness)
    const slowdown = { p50: latency.p50Ms / offline.p50Ms, p99: latency.p99Ms / offline.p99Ms }
    const trial = { ...latency, slowness, slowdown }
    trials.push(trial)
    trials.sort((a, b) => severityOf(b) - severityOf(a))
    yield trial
  }
}

/** Above 1 if the trial misses the target. */
export function severityOf({ slowdown, slowness }: Trial): number {
  const withholds =
    slowness.kind === 'stalling' && slowness.tactics.batchesTo + slowness.tactics.unproposed > 0
  const max = withholds ? withholdingSlowdownMax : slowdownMax
  return Math.max(slowdown.p50 / max.p50, slowdown.p99 / max.p99)
}

function vary(slowness: Slowness, { network, validators }: Setup, random: Random): Slowness {
  if ('delayMs' in slowness && random.chance(0.5))
    return { ...slowness, delayMs: slowness.delayMs * 2 ** random.within(-4, 1) }
  const { latencyMs } = networks[network]
  /** Mostly a fraction of a turn, which the honest validators can hardly notice. */
  const delayMs = (nowMs: number) => {
    if (nowMs > 0 && nowMs < neverMs && random.chance(0.5)) return nowMs * random.within(0.6, 1.5)
    return random.chance(0.25) ? random.pick([0, 350, neverMs]) : latencyMs * 2 ** random.within(-3.5, 1)
  }
  const parent = slowness.kind === 'stalling' ? slowness.tactics : timely
  const changes: (() => Partial<Tactics>)[] = [
    () => ({ trustedDelayMs: delayMs(parent.trustedDelayMs) }),
    () => ({ distrustedDelayMs: delayMs(parent.distrustedDelayMs) }),
    () => ({ commitDelayMs: delayMs(parent.commitDelayMs) }),
    () => ({ voteDelayMs: delayMs(parent.voteDelayMs) }),
    () => ({ timelyTurns: random.between(0, 3) }),
    () => ({ shiftBlocks: random.pick([0, 4, 12]) }),
    () => ({ splits: random.between(0, Math.floor(validators / 3)) }),
    () => ({ victims: random.between(0, Math.ceil(validators / 2)) }),
    () => ({ batchesTo: random.between(0, Math.ceil(validators / 3)) }),
    () => ({ unproposed: random.between(0, Math.ceil(validators / 3)) }),
    () => ({ replyDelayMs: delayMs(parent.replyDelayMs), replyGrowth: random.pick([0, 0.1, 0.3, 1]) }),
    () => ({ paddingBytes: random.pick([0, 16, 256, 2_048]) * 1024, emptyReplies: random.between(0, 1) }),
    () => ({ statusDelayMs: Math.min(1_500, delayMs(parent.statusDelayMs)) }),
    () => ({ falseRequests: random.between(0, 1) }),
  ]
  const chosen = random.shuffle(changes).slice(0, random.between(1, 3))
  return { kind: 'stalling', tactics: Object.assign({ ...parent }, ...chosen.map((change) => change())) }
}
