// Generates a run's fault schedule, from a few faults to many. All end before the network heals, except that some
// nodes stay down permanently. faults.ts injects them.
import type { FaultBudget } from './fault-budget.ts'
import type { Fault } from './scenario.ts'
import type { Random } from './world/random.ts'

/** The fault groups to which a run can be restricted. `validators`: validator set changes. `scenarios`: feature
 *  interactions (combined-scenarios/). */
export const faultGroups = [
  'network',
  'crash',
  'disk',
  'clock',
  'liars',
  'validators',
  'seams',
  'former-keys',
  'upgrade',
] as const
export type FaultGroup = (typeof faultGroups)[number]

interface FaultRules {
  readonly random: Random
  readonly groups: readonly FaultGroup[]
  readonly nodes: number
  readonly healMs: number
  readonly longer: number
  readonly budget: FaultBudget
}

/** Faults in chronological order. */
export function drawFaults(rules: FaultRules): Fault[] {
  const { random, groups, longer } = rules
  const makers = groups.flatMap((group) => faultMakers[group])
  // From no faults to many.
  return makers.length === 0 ? [] : draw(makers, random.pick([0, 3, 8, 20]) * longer, rules)
}

/** Faults of a remote signer and of the nodes that share it, in chronological order. Each is drawn independently of the
 *  others, so they occur in every order and overlap. */
export function drawSignerFaults(random: Random, healMs: number, nodes: readonly [number, number]): Fault[] {
  const [validator] = nodes
  const makers: MakeFault<Timing>[] = [
    (rules) => ({ ...crash({ ...rules, nodes: 1 }), node: random.pick(nodes) }),
    ({ atMs, forMs }) => ({ kind: 'signer-cut', atMs, forMs, node: random.pick(nodes) }),
    ({ atMs, forMs }) => ({
      kind: 'signer-crash',
      atMs,
      forMs: Math.ceil(forMs / 4),
      node: validator,
      moment: random.pick(['now', 'now', 'before-write', 'after-write']),
      skip: random.between(0, 2),
    }),
    ({ atMs, forMs }) => ({
      kind: 'stale-signer',
      atMs,
      forMs: Math.ceil(forMs / 4),
      node: validator,
      agoMs: random.pick([20, 100, 500, 3_000]),
      isResumed: random.chance(0.2),
    }),
  ]
  return draw(makers, random.pick([4, 8, 16]), { random, healMs, longer: 1 })
}

type Timing = Pick<FaultRules, 'random' | 'healMs' | 'longer'>

function draw<Rules extends Timing>(
  makers: readonly MakeFault<Rules>[],
  count: number,
  rules: Rules,
): Fault[] {
  const { random, healMs, longer } = rules
  const faults: Fault[] = []
  for (let made = 0; made < count; made++) {
    const atMs = random.between(0, Math.floor(healMs * 0.9))
    const forMs = Math.min(Math.ceil(random.exponential(healMs / longer / 6)) + 50, healMs - atMs)
    const fault = random.pick(makers)({ ...rules, atMs, forMs })
    if (Array.isArray(fault)) faults.push(...fault)
    else if (fault !== undefined) faults.push(fault as Fault)
  }
  return faults.sort((a, b) => a.atMs - b.atMs)
}

type Timed<Rules> = Rules & { readonly atMs: number; readonly forMs: number }
type MakeFault<Rules = FaultRules> = (rules: Timed<Rules>) => Fault | readonly Fault[] | undefined

const crash = ({ random, nodes, atMs, forMs }: Timed<Pick<FaultRules, 'random' | 'nodes'>>): Fault => ({
  kind: 'crash',
  atMs,
  forMs,
  node: random.between(0, nodes - 1),
  moment: random.pick(['now', 'before-write', 'after-write', 'after-write']),
  skip: random.between(0, 6),
  losesPower: random.chance(0.5),
})

/** All nodes lose power at once, so only persisted state survives. */
const blackout: MakeFault = ({ random, nodes, atMs, forMs }) =>
  [...Array(nodes).keys()].map((node) => ({
    kind: 'crash',
    atMs: atMs + random.between(0, random.pick([0, 30])),
    forMs: forMs + random.between(0, 200),
    node,
    moment: random.pick(['now', 'before-write', 'after-write']),
    skip: 0,
    losesPower: true,
  }))

const disk = (
  make: (base: { atMs: number; forMs: number; node: number; random: Random }) => Fault,
): MakeFault => {
  return ({ random, budget, atMs, forMs }) => {
    const node = budget.take({ isByzantine: false })
    return node === undefined ? undefined : make({ atMs, forMs, node, random })
  }
}

const faultMakers: Readonly<Record<FaultGroup, readonly MakeFault[]>> = {
  liars: [],
  validators: [],
  seams: [],
  'former-keys': [],
  upgrade: [],
  crash: [crash, crash, crash, blackout],
  network: [
    ({ random, nodes, atMs, forMs }) => {
      const groups: number[][] = [[], [], []]
      for (let node = 0; node < nodes; node++) groups[random.between(0, random.pick([1, 2]))]?.push(node)
      return { kind: 'partition', atMs, forMs, groups: groups.filter(({ length }) => length > 0) }
    },
    ({ random, nodes, atMs, forMs }) => {
      const shuffled = random.shuffle([...Array(nodes).keys()])
      const [from, to] = [random.between(1, nodes), random.between(1, nodes)]
      return { kind: 'one-way-cut', atMs, forMs, from: shuffled.slice(0, from), to: shuffled.slice(-to) }
    },
    ({ random, atMs, forMs }) => ({ kind: 'loss', atMs, forMs, rate: random.pick([0.05, 0.3, 0.7]) }),
    ({ random, atMs, forMs }) => ({ kind: 'duplication', atMs, forMs, rate: random.within(0.05, 0.5) }),
    ({ random, atMs, forMs }) => ({
      kind: 'reordering',
      atMs,
      forMs,
      rate: random.within(0.05, 0.5),
      maxMs: random.pick([100, 1_000, 3_000]),
    }),
    ({ random, nodes, atMs, forMs }) => ({
      kind: 'slow-node',
      atMs,
      forMs,
      node: random.between(0, nodes - 1),
      lagMs: random.pick([5, 50, 400]),
    }),
  ],
  disk: [
    ({ random, nodes, atMs, forMs }) => ({
      kind: 'disk-full',
      atMs,
      forMs,
      node: random.between(0, nodes - 1),
    }),
    disk(({ atMs, forMs, node }) => ({ kind: 'flipped-byte', atMs, forMs, node })),
    disk(({ atMs, forMs, node }) => ({ kind: 'flipped-record-byte', atMs, forMs, node })),
    disk(({ atMs, forMs, node, random }) => ({
      kind: 'stale-database',
      atMs,
      forMs,
      node,
      agoMs: random.between(100, 5_000),
      withRecord: false,
    })),
    disk(({ atMs, forMs, node, random }) => ({
      kind: 'stale-record',
      atMs,
      forMs,
      node,
      agoMs: random.pick([20, 100, 500, 3_000]),
    })),
    disk(({ atMs, node }) => ({ kind: 'gone', atMs, node })),
    ({ random, budget, atMs, forMs }) => {
      const node = budget.take({ isByzantine: true })
      if (node === undefined) return undefined
      return {
        kind: 'stale-database',
        atMs,
        forMs,
        node,
        agoMs: random.between(100, 5_000),
        withRecord: true,
      }
    },
  ],
  clock: [
    ({ random, nodes, atMs }) => ({
      kind: 'clock-jump',
      atMs,
      node: random.between(0, nodes - 1),
      byMs: random.pick([-60_000, -2_000, -100, 100, 5_000, 600_000]),
    }),
  ],
}
