// Eras in a run on a graph: nodes that prune and join by state sync, and eras that a flood can cross.
import { defaultProtocol, eraBlocksBounds } from '../../core/codec/index.ts'
import { eraLeadBlocks } from '../../core/sequencing/index.ts'
import { queueFlooderBehaviour } from '../byzantine/index.ts'
import { withRetention } from '../retention.ts'
import type { Scenario } from '../scenario.ts'
import type { Random } from '../world/random.ts'
import { crashOf } from './relay-faults.ts'

/** As on a real chain, an era is longer than the run of blocks that is retained before it. */
const eraBlocks = eraLeadBlocks + 2
/** Nodes first prune a few blocks after two eras. */
const historyBlocks = 2 * eraBlocks + 8
const blockMs = 250
/** The time in which a run with pruning nodes makes those blocks, before its faults start. */
export const historyMs = historyBlocks * blockMs

function hasFlood({ byzantine }: Scenario): boolean {
  return byzantine.some(({ lies }) => lies.includes(queueFlooderBehaviour))
}

/** Whether a flood meets limited bandwidth. A node reissues its backlog twice per era (protocol E6), and a slow relay
 *  takes over a minute to carry each copy. Such a run therefore needs eras of a real length, and never gets to prune. */
export function isCongested(scenario: Scenario): boolean {
  return hasFlood(scenario) && scenario.hardware?.uplinkMegabits !== undefined
}

/** Gives the eras of a run, if it has any, the shortest length that a real chain allows. */
export function withRealEras(scenario: Scenario): Scenario {
  return withEraLength(scenario, eraBlocksBounds[0])
}

function withEraLength(scenario: Scenario, length: number): Scenario {
  const { genesisRules, plannedChanges } = scenario
  const lengthened = <T extends { readonly eraBlocks?: number }>(rules: T): T =>
    rules.eraBlocks === undefined ? rules : { ...rules, eraBlocks: length }
  return {
    ...scenario,
    genesisRules: genesisRules && lengthened(genesisRules),
    plannedChanges: plannedChanges.map(lengthened),
  }
}

interface PruningOptions {
  readonly nodes: readonly number[]
  readonly honest: readonly number[]
  /** A follower that starts during the faults, without data. */
  readonly late: number
  /** When the faults start; at least `historyMs`. */
  readonly startMs: number
  readonly random: Random
}

/** Gives the chain two eras of history, and lets some or all nodes prune. */
export function withPruning(scenario: Scenario, options: PruningOptions): Scenario {
  const { nodes, honest, late, startMs, random } = options
  const { genesisRules, faults, submissions, settings, healMs } = scenario
  // An archive node cannot catch up behind peers that have pruned, so a node that may fall that far behind prunes too.
  const mayFallBehind = (node: number) =>
    node === late ||
    !honest.includes(node) ||
    faults.some((fault) => fault.kind === 'flipped-byte' && fault.node === node)
  const share = hasFlood(scenario) ? 1 : random.pick([0.5, 1])
  const history = Array.from({ length: historyBlocks }, (_, timestamp) => ({
    atMs: startMs - historyMs + timestamp * blockMs,
    node: random.pick(honest.filter((node) => node !== late)),
    messages: [{ data: Buffer.from('history'), timestamp }],
  }))
  return withRetention({
    ...withEraLength(scenario, eraBlocks),
    genesisRules: { protocol: genesisRules?.protocol ?? defaultProtocol, eraBlocks },
    lateUpgrades: [],
    eraNodes: nodes.filter((node) => mayFallBehind(node) || random.chance(share)),
    // Each message of the history needs a block of its own, at a low cost in CPU time.
    hasRealCrypto: false,
    distance: { kind: 'uniform', minMs: 0.1, maxMs: 5 },
    settings: { ...settings, viewTimeoutMs: 150, proposalGraceMs: 0 },
    faults: [crashOf(late, { atMs: 0, forMs: random.between(startMs, healMs) }, random), ...faults],
    submissions: [...history, ...submissions],
  })
}
