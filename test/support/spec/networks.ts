// Small networks, as values for the sorts and facts of spec/.
import assert from 'node:assert/strict'
import { thresholdsOfModel } from '../../../src/simulation/checks/context.ts'
import type { FaultModel } from '../../../src/core/types/index.ts'
import { type Network, smt, tuples } from './smt.ts'

export interface Validators {
  /** The power of each node. */
  readonly honest: readonly number[]
  /** The power that joins every quorum. */
  readonly byzantine?: number
  readonly model?: FaultModel
  /** Wrong thresholds, for planted errors. */
  readonly quorum?: number
  readonly strong?: number
}

/** @param change other validators from a height on, with the same number of nodes. */
export function networkOf(
  validators: Validators,
  sizes: Network['sizes'],
  change = { from: 0, to: validators },
): Network {
  const [before, after] = [rulesOf(validators), rulesOf(change.to)]
  const quorums = [...new Set([...before.quorums, ...after.quorums])]
  const ofHeight: Record<string, (rules: typeof before, index: number) => boolean> = {
    quorumOf: (rules, index) => rules.quorums.includes(quorums[index] ?? ''),
    validator: ({ honest }, node) => honest[node] !== 0,
    unanimous: ({ faulty }) => faulty === 0,
  }
  return {
    sizes: { node: before.honest.length, quorum: quorums.length, strong: before.strong.length, ...sizes },
    lookUp(symbol, args) {
      const [first = 0, second = 0] = args.map(Number)
      if (symbol === 'D') return 1
      if (symbol === 'member') return quorums[second]?.[first] === '1'
      if (symbol === 'strongMember') return before.strong[second]?.[first] === '1'
      const holds = ofHeight[symbol]
      if (holds === undefined) return undefined
      const [height = assert.fail(), early, late] = [args.at(-1), holds(before, first), holds(after, first)]
      if (early === late) return early
      if (typeof height === 'number') return height < change.from ? early : late
      return smt(early ? '<' : '>=', height, change.from)
    },
  }
}

function rulesOf({ honest, byzantine = 0, model = 'byzantine', ...wrong }: Validators) {
  const { quorum, faulty } = thresholdsOfModel([...honest, byzantine], model)
  /** The minimal groups of nodes that reach a threshold, such as '101' for nodes 0 and 2. */
  const groupsOf = (threshold: number) =>
    tuples(honest.map(() => 2))
      .filter((group) => {
        const powers = honest.filter((_, node) => group[node] === 1)
        const total = powers.reduce((sum, power) => sum + power, byzantine)
        return total >= threshold && powers.every((power) => total - power < threshold)
      })
      .map((group) => group.join(''))
  const strong = wrong.strong ?? Math.floor((quorum + 2 * faulty) / 2) + 1
  return { honest, faulty, quorums: groupsOf(wrong.quorum ?? quorum), strong: groupsOf(strong) }
}
