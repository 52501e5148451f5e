// Generated graphs must be feasible, or a run would report a false halt, and varied enough to find real ones.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { thresholdsOfModel } from '../../../src/simulation/checks/context.ts'
import { type GenerateOptions, generateScenario } from '../../../src/simulation/generate.ts'
import { forGoodMs, type Scenario } from '../../../src/simulation/scenario.ts'
import { withTopology } from '../../../src/simulation/topologies/index.ts'
import { scripted } from '../../simulation/scripted.ts'
import { testSeed } from '../../support/seed.ts'

function generated(first: number, count: number, options: Partial<GenerateOptions> = {}): Scenario[] {
  return Array.from({ length: count }, (_, at) => generateScenario({ seed: first + at, ...options }))
}

function areConnected(nodes: readonly number[], links: NonNullable<Scenario['links']>): boolean {
  const reached = new Set(nodes.slice(0, 1))
  for (const node of reached)
    for (const peer of links.filter((link) => link.includes(node)).flat())
      if (nodes.includes(peer)) reached.add(peer)
  return reached.size === nodes.length
}

function honestNodesOf({ powers, observers, incoming, byzantine, faults }: Scenario): number[] {
  const lost = faults.flatMap((fault) =>
    fault.kind === 'gone' || (fault.kind === 'stale-database' && fault.withRecord) ? fault.node : [],
  )
  return [...Array(powers.length + observers + incoming).keys()].filter(
    (node) => !lost.includes(node) && byzantine.every((attacker) => attacker.node !== node),
  )
}

const sparse = generated(testSeed, 400, { topology: 'any' })

test('the honest nodes of a generated graph are connected without the others', () => {
  for (const scenario of sparse)
    assert.ok(areConnected(honestNodesOf(scenario), scenario.links ?? []), `seed ${scenario.seed}`)
})

test('the liveness mode heals a tree of honest nodes that has a quorum of every set, and no fault of theirs remains', () => {
  for (const scenario of sparse) {
    const { seed, healed, links = [], plannedChanges, faultModel, faults } = scenario
    if (healed === undefined) continue
    const { nodes } = healed
    for (const { powers } of [scenario, ...plannedChanges]) {
      const power = nodes.reduce((sum, node) => sum + (powers[node] ?? 0), 0)
      assert.ok(power >= thresholdsOfModel(powers, faultModel).quorum, `seed ${seed}`)
    }
    assert.ok(areConnected(nodes, healed.links) && healed.links.length === nodes.length - 1, `seed ${seed}`)
    for (const link of healed.links) assert.ok(areConnected(link, links), `seed ${seed}`)
    for (const node of nodes) assert.ok(honestNodesOf(scenario).includes(node), `seed ${seed}`)
    for (const fault of faults)
      if ('node' in fault && 'forMs' in fault && fault.forMs === forGoodMs)
        assert.ok(!nodes.includes(fault.node), `seed ${seed}`)
  }
})

test('generated graphs have crowds of relays, Byzantine relays, backlogs, and one-way cuts that never end', () => {
  const features: Record<string, (scenario: Scenario) => boolean> = {
    'a validator with more than 8 relays': ({ links = [], powers }) =>
      links.filter((link) => link.includes(0) && link.some((node) => node >= powers.length)).length > 8,
    'a Byzantine relay': ({ byzantine, powers }) => byzantine.some(({ node }) => node >= powers.length),
    'a backlog': ({ submissions }) => submissions.some(({ messages }) => messages.length > 64),
    'a lasting one-way cut': ({ faults }) =>
      faults.some((fault) => fault.kind === 'one-way-cut' && fault.forMs === forGoodMs),
    'a silent cut': ({ faults }) => faults.some((fault) => fault.kind === 'link-cut' && fault.isSilent),
    'a change of validators': ({ plannedChanges }) => plannedChanges.length > 0,
    'a change in the liveness mode': ({ plannedChanges, healed }) => !!healed && plannedChanges.length > 0,
    'a pruning validator': ({ eraNodes = [] }) => eraNodes.includes(0),
    'a pruning relay on a healed path': ({ eraNodes = [], healed, powers }) =>
      eraNodes.some((node) => node >= powers.length && healed?.nodes.includes(node)),
  }
  for (const [name, has] of Object.entries(features)) assert.ok(sparse.some(has), name)
})

test('the first seeds draw the liveness mode by themselves, unless they are restricted', () => {
  const healing = (options?: Partial<GenerateOptions>) =>
    generated(1, 40, options).filter(({ healed }) => healed !== undefined).length
  assert.ok(healing() >= 4)
  assert.equal(healing({ faults: ['crash'] }), 0)
  assert.equal(healing({ faultModel: 'synchronous' }), 0)
  assert.equal(healing({ isLivenessMode: true }), 40)
})

test('a validator whose home is rolled back has a path of honest nodes', () => {
  const plain = scripted({
    faults: [{ kind: 'stale-database', node: 0, atMs: 2_000, agoMs: 1_000, withRecord: true, forMs: 100 }],
  })
  const options = {
    topology: 'sentries',
    isLivenessMode: false,
    groups: ['liars'],
    hasOwnBehaviours: true,
    longer: 1,
  } as const
  for (let seed = testSeed; seed < testSeed + 100; seed++) {
    const scenario = withTopology({ ...plain, seed }, options)
    assert.ok(areConnected([...honestNodesOf(scenario), 0], scenario.links ?? []), `seed ${seed}`)
  }
})

test('a flood on a graph keeps its limit on bandwidth, and gets eras in which it can cross', () => {
  const plain = scripted({
    byzantine: [{ node: 0, lies: ['line-filler'] }],
    hardware: { uplinkMegabits: 2 },
    genesisRules: { protocol: 4, eraBlocks: 4 },
  })
  const options = {
    topology: 'hubs',
    isLivenessMode: false,
    groups: ['seams'],
    hasOwnBehaviours: false,
    longer: 1,
  } as const
  for (let seed = testSeed; seed < testSeed + 30; seed++) {
    const { hardware, genesisRules } = withTopology({ ...plain, seed }, options)
    assert.deepEqual([hardware, genesisRules?.eraBlocks], [plain.hardware, 8_192])
  }
})
