// Events after which a validator must recover signing: the rows of the matrix in signing-recovery.ts.
import type { Fault, Scenario, Submission } from '../scenario.ts'

interface EventContext {
  readonly powers: readonly number[]
  /** The validator that the event affects first. */
  readonly first: number
  readonly others: readonly number[]
  /** Power that may be faulty. */
  readonly faulty: number
  /** Power that may be Byzantine. */
  readonly byzantineMax: number
}

export interface EventPlan {
  readonly faults: readonly Fault[]
  /** Validators that lose data or move. */
  readonly hit: readonly number[]
  /** Groups of validators that are in recovery at the same time. */
  readonly gaps?: readonly (readonly number[])[]
  /** A home is a stale copy that looks intact. */
  readonly isCopy?: boolean
  /** Messages that the event needs. */
  readonly sent?: readonly Submission[]
  readonly more?: Partial<Scenario>
}

/** Returns undefined if the protocol guarantees nothing for this case. */
type PlanEvent = (stage: EventContext) => EventPlan | undefined

const atMs = 3_000
const forMs = 400

const moves = (node: number, more = {}): Fault => ({
  kind: 'move',
  node,
  atMs,
  forMs,
  withDatabase: true,
  ...more,
})
const losesRecord = (node: number, more = {}): Fault => ({
  kind: 'lost-record',
  node,
  atMs,
  forMs,
  withDatabase: false,
  isDecided: false,
  ...more,
})
const losesDatabase = (node: number, more = {}): Fault => ({
  kind: 'flipped-byte',
  node,
  atMs,
  forMs,
  ...more,
})
const restarts = (node: number, more = {}): Fault => ({
  kind: 'crash',
  node,
  atMs: atMs + 2 * node,
  forMs: 500,
  moment: 'now',
  skip: 0,
  losesPower: true,
  ...more,
})

/** An event that needs a second validator. */
const ofTwo =
  (event: (stage: EventContext, second: number) => EventPlan | undefined): PlanEvent =>
  (stage) =>
    stage.others[0] === undefined ? undefined : event(stage, stage.others[0])

/** The time by which the first recovery has finished; undefined if that requires an operator. */
function closedMs({ powers, first, others, faulty }: EventContext): number | undefined {
  if ((powers[first] ?? 0) <= faulty) return atMs + 30_000
  return faulty === 0 && others.length > 0 ? atMs + 70_000 : undefined
}

/** With f = 0, all other validators are queried, so D6 detects the stale copy. Otherwise it counts as Byzantine. */
const restored = (agoMs: number) =>
  ofTwo(({ powers, first: node, faulty, byzantineMax }) => {
    if (faulty > 0 && (powers[node] ?? 0) > byzantineMax) return undefined
    const copy = { node, atMs, forMs, agoMs, withRecord: true, isFoundOut: faulty === 0 }
    return { faults: [{ kind: 'stale-database', ...copy }], hit: [node], gaps: [[node]], isCopy: true }
  })

const withGap = (node: number, faults: readonly Fault[]): EventPlan => ({
  faults,
  hit: [node],
  gaps: [[node]],
})

export const signingEvents = {
  'one moves': ({ first }) => ({ faults: [moves(first)], hit: [first] }),
  'one moves without its database': ofTwo(({ first }) => ({
    faults: [moves(first, { withDatabase: false })],
    hit: [first],
  })),
  'two move in turn': ofTwo(({ first }, second) => ({
    faults: [moves(first), moves(second, { atMs: atMs + 1_000 })],
    hit: [first, second],
  })),
  'two move at once': ofTwo(({ first }, second) => ({
    faults: [moves(first), moves(second)],
    hit: [first, second],
  })),
  'one starts over': ({ first }) => withGap(first, [{ kind: 'start-over', node: first, atMs, forMs }]),
  'a database is lost while the others restart': ofTwo(({ first, others }) => ({
    faults: [losesDatabase(first), ...others.map((node) => restarts(node))],
    hit: [first],
  })),
  'a database is lost with a batch that nobody else has': ofTwo(({ first, others }) => ({
    faults: [
      { kind: 'partition', groups: [others, [first]], atMs: atMs - 400, forMs: 1_000 },
      losesDatabase(first),
    ],
    sent: [{ atMs: atMs - 300, node: first, messages: [{ data: Buffer.from('only here'), timestamp: 0 }] }],
    hit: [first],
  })),
  'an old disk is restored': restored(1_700),
  'the keys alone are restored': restored(atMs),
  // A sole validator needs its database.
  'a record is lost': ({ first, others }) =>
    withGap(first, [losesRecord(first, { withDatabase: others.length > 0 })]),
  'a record is lost in a power cut': ({ first, others }) =>
    withGap(first, [
      losesRecord(first, { withDatabase: others.length > 0 }),
      ...others.map((node) => restarts(node)),
    ]),
  'two records are lost at once': ofTwo(({ first }, second) => ({
    faults: [losesRecord(first, { withDatabase: true }), losesRecord(second, { atMs: atMs + 30 })],
    hit: [first, second],
    gaps: [[first, second]],
  })),
  'two records are lost in turn': ofTwo((stage, second) => {
    const [{ first }, thenMs] = [stage, closedMs(stage)]
    if (thenMs === undefined) return undefined
    const faults = [losesRecord(first), losesRecord(second, { atMs: thenMs })]
    return { faults, hit: [first, second], gaps: [[first], [second]] }
  }),
  // The standby node learns of the first recovery and is disconnected. Its response reaches the signer during the
  // second recovery.
  'a signer with two nodes loses its record twice': (stage) => {
    const [{ first, powers }, thenMs = atMs + 3_000] = [stage, closedMs(stage)]
    const [standby, cutMs] = [powers.length, atMs + forMs + 260]
    return {
      ...withGap(first, [
        losesRecord(first),
        { kind: 'signer-cut', node: standby, atMs: cutMs, forMs: thenMs - cutMs },
        losesRecord(first, { atMs: thenMs }),
      ]),
      more: { observers: 1, standbys: [{ node: standby, validator: first }] },
    }
  },
  'a newcomer with a signer loses its database': ({ powers }) => ({
    faults: [losesDatabase(powers.length, { atMs: 2 * atMs })],
    hit: [],
    more: { incoming: 1, signers: [powers.length], plannedChanges: [{ atMs: 500, powers: [...powers, 1] }] },
  }),
  'a record and another database are lost, and the rest come back from far behind': ofTwo(
    ({ powers, first, others, faulty }, second) => {
      if (others.length < 2) return undefined
      const behind = others.slice(1).filter((node, at) => at < faulty && powers[node] === 1)
      const away = behind.map((node) => restarts(node, { atMs: 400, forMs: atMs }))
      return {
        faults: [...away, losesRecord(first), losesDatabase(second)],
        hit: [first, second],
        gaps: [[first]],
      }
    },
  ),
  'a record is lost while all others are replaced': ofTwo(({ powers, first, others, faulty }) => {
    if ((powers[first] ?? 0) > faulty) return undefined
    const next = [
      ...powers.map((power, node) => (node === first ? power : 0)),
      ...others.map((node) => powers[node] ?? 0),
    ]
    return {
      ...withGap(first, [losesRecord(first, { withDatabase: true })]),
      more: { incoming: others.length, plannedChanges: [{ atMs: atMs - 300, powers: next }] },
    }
  }),
} satisfies Record<string, PlanEvent>

export type SigningEvent = keyof typeof signingEvents
