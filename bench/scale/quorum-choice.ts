// Measures how far a leader can change a block's order by its choice of commitments. Validators in twelve regions
// receive pairs of batches. The real rule orders each pair by all commitments and by quorums of the leader's choice.
import { sha256 } from '../../src/core/crypto/native/index.ts'
import { thresholdsOf } from '../../src/core/quorum/index.ts'
import { orderBatches } from '../../src/core/sequencing/index.ts'
import { Random } from '../../src/simulation/world/random.ts'
import { NetworkConditions } from '../../src/simulation/world/network-conditions.ts'
import type { BatchId, Hash, PoolCommitment } from '../../src/core/types/index.ts'

export interface ChoicePoint {
  readonly validators: number
  /** Time between the submissions of the two batches. */
  readonly gapMs: number
  /** Share of the pairs in reversed order: with a random quorum, and with the best quorum found. */
  readonly byChance: number
  readonly byChoice: number
}

const [x, y] = ['0a'.repeat(32) as BatchId, '0b'.repeat(32) as BatchId]
const beacon = '07'.repeat(32) as Hash
const chanceQuorums = 20

/** Compares pairs submitted `gapMs` apart at two random nodes. */
export function quorumChoice(options: { validators: number; gapMs: number; pairs: number }): ChoicePoint {
  const { validators, gapMs, pairs } = options
  const random = Random.stream(validators, `quorum choice ${gapMs}`)
  const powers = Array.from({ length: validators }, () => 1)
  const thresholds = thresholdsOf(powers, 'byzantine')
  const leftOut = validators - thresholds.quorum
  let [chanced, chosen] = [0, 0]
  for (let pair = 0; pair < pairs; pair++) {
    // Each pair has its own network, with its validators in other regions.
    const conditions = new NetworkConditions({
      seed: random.between(0, 2 ** 32 - 1),
      distance: { kind: 'wan' },
    })
    const commitments = commitmentsOf({ validators, gapMs, random, conditions })
    const isFirst = (without: ReadonlySet<number>) => {
      const attached = commitments.filter(({ validator }) => !without.has(validator))
      return orderBatches({ commitments: attached, powers, thresholds, beacon, sha256 })[0]?.batchId === x
    }
    const whole = isFirst(new Set())
    const turned = Array.from({ length: chanceQuorums }, () => {
      return isFirst(new Set(random.shuffle([...powers.keys()]).slice(0, leftOut))) !== whole
    })
    chanced += turned.filter(Boolean).length / chanceQuorums
    const isChosen =
      turned.some(Boolean) || candidates(commitments, leftOut).some((out) => isFirst(out) !== whole)
    if (isChosen) chosen += 1
  }
  return { validators, gapMs, byChance: chanced / pairs, byChoice: chosen / pairs }
}

function commitmentsOf(options: {
  validators: number
  gapMs: number
  random: Random
  conditions: NetworkConditions
}): PoolCommitment[] {
  const { validators, gapMs, random, conditions } = options
  const [first, second] = [random.between(0, validators - 1), random.between(0, validators - 1)]
  const arrival = (from: number, to: number) =>
    from === to ? 0 : (conditions.drawDelays(from, to, 'batch')[0] ?? 0)
  return Array.from({ length: validators }, (_, validator) => ({
    height: 1,
    time: 100_000,
    entries: [
      { batchId: x, receivedAt: Math.round(1_000 + arrival(first, validator)) },
      { batchId: y, receivedAt: Math.round(1_000 + gapMs + arrival(second, validator)) },
    ],
    validator,
    bytes: new Uint8Array(),
    signature: new Uint8Array(),
  }))
}

/** Validators that are worth leaving out: those that had one of the batches soonest or latest, or one much sooner than
 *  the other. */
function candidates(commitments: readonly PoolCommitment[], leftOut: number): ReadonlySet<number>[] {
  const timesOf = ({ entries }: PoolCommitment) =>
    [entries[0]?.receivedAt ?? 0, entries[1]?.receivedAt ?? 0] as const
  const rules: ((a: number, b: number) => number)[] = [(a) => a, (_, b) => b, (a, b) => a - b]
  return rules.flatMap((rule) => {
    const sorted = [...commitments].sort((one, other) => rule(...timesOf(one)) - rule(...timesOf(other)))
    const names = sorted.map(({ validator }) => validator)
    return [new Set(names.slice(0, leftOut)), new Set(names.slice(names.length - leftOut))]
  })
}
