// A seeded search for the slowness that costs the timely validators most. It tries every kind once, and then changes
// one or two parameters of the worst cases so far (hill climbing).
import { neverMs, stallingTactics, timely } from '../byzantine/staller.ts'
import type { Tactics } from '../scenario.ts'
import { Random } from '../world/random.ts'
import { type Latency, measureLatency, networks, type Setup, type Slowness, slowdownMax } from './latency.ts'

export interface Trial extends Latency {
  readonly slowness: Slowness
  /** Multiples of the latency with the same validators offline. */
  readonly slowdown: { readonly p50: number; readonly p99: number }
}

/** The search continues from one of this many worst trials. */
const parentsMax = 3

/** Slow hardware, and each named behavior. */
export function startingCases(seed: number): Record<string, Slowness> {
  const random = Random.stream(seed, 'starting cases')
  const stalling = Object.entries(stallingTactics).map(([name, draw]): [string, Slowness] => [
    name,
    { kind: 'stalling', tactics: { ...timely, ...draw(random) } },
  ])
  return {
    'slow-disk': { kind: 'slow-disk', delayMs: 500 },
    'slow-cpu': { kind: 'slow-cpu', delayMs: 3 },
    'slow-link': { kind: 'slow-link', delayMs: 100 },
    ...Object.fromEntries(stalling),
  }
}

/** Yields the starting cases, and then `steps` variations. */
export async function* searchSlowness(setup: Setup, steps: number): AsyncGenerator<Trial> {
  const random = Random.stream(setup.seed, 'slowness search')
  const offline = await measureLatency(setup, { kind: 'offline' })
  const starts = Object.values(startingCases(setup.seed))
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
export function severityOf({ slowdown }: Trial): number {
  return Math.max(slowdown.p50 / slowdownMax.p50, slowdown.p99 / slowdownMax.p99)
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
  ]
  const chosen = random.shuffle(changes).slice(0, random.between(1, 3))
  return { kind: 'stalling', tactics: Object.assign({ ...parent }, ...chosen.map((change) => change())) }
}
