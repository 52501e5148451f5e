// Adds bandwidth, write costs, slow hardware and stalling validators to an ordinary random run, so that queues and the
// leader rule (protocol V10) meet crashes, partitions and changing validators.
import { copiedHomeBehaviour } from '../byzantine/index.ts'
import { stallers } from '../byzantine/staller.ts'
import type { FaultGroup } from '../fault-schedule.ts'
import type { Fault, Scenario } from '../scenario.ts'
import { Random } from '../world/random.ts'

/** The fraction of eligible runs that get slow validators. */
const slowShare = 0.6

/** The fraction that get a bandwidth, and independently the fraction that get a write cost. */
const limitedShare = 0.5
const uplinksMegabits = [2, 10, 100]
const syncsMs = [1, 5, 20]

const slowHardware = [
  { kind: 'slow-disk', group: 'disk', delaysMs: [10, 100, 500] },
  { kind: 'slow-cpu', group: 'network', delaysMs: [1, 3, 10] },
  { kind: 'slow-link', group: 'network', delaysMs: [10, 100, 400] },
] as const

export function withSlowness(scenario: Scenario, groups: readonly FaultGroup[]): Scenario {
  // In the synchronous model a slow validator counts as faulty, and synchronous-runs.ts budgets for that.
  if (scenario.deltaMs !== undefined) return scenario
  return withSlowValidators(withHardware(scenario, groups), groups)
}

function withHardware(scenario: Scenario, groups: readonly FaultGroup[]): Scenario {
  const random = Random.stream(scenario.seed, 'hardware')
  const hasUplink = random.chance(limitedShare) && groups.includes('network')
  const hasWriteCost = random.chance(limitedShare) && groups.includes('disk')
  const hardware = {
    ...(hasUplink ? { uplinkMegabits: random.pick(uplinksMegabits) } : {}),
    ...(hasWriteCost ? { syncMs: random.pick(syncsMs) } : {}),
  }
  return hasUplink || hasWriteCost ? { ...scenario, hardware, omitsCertificates: hasUplink } : scenario
}

function withSlowValidators(scenario: Scenario, groups: readonly FaultGroup[]): Scenario {
  const { seed, healMs, powers, settings } = scenario
  const random = Random.stream(seed, 'slowness')
  if (!random.chance(slowShare)) return scenario
  const slow = slowHardware
    .filter(({ group }) => groups.includes(group) && random.chance(0.5))
    .map(({ kind, delaysMs }): Fault => {
      const atMs = random.between(0, Math.floor(healMs / 2))
      const node = random.between(0, powers.length - 1)
      return { kind, atMs, node, delayMs: random.pick(delaysMs), forMs: random.between(1, healMs - atMs) }
    })
  const stalling = random.pick(Object.keys(stallers))
  return {
    ...scenario,
    holdsCommitments: true,
    // The rule is off while timeouts are fixed.
    settings: {
      ...settings,
      viewTimeoutMinMs: Math.min(settings.viewTimeoutMinMs, settings.viewTimeoutMs / 2),
    },
    faults: [...scenario.faults, ...slow].sort((a, b) => a.atMs - b.atMs),
    byzantine: scenario.byzantine.map(({ node, lies }) =>
      lies.includes(copiedHomeBehaviour) ? { node, lies } : { node, lies: [...lies, stalling] },
    ),
  }
}
