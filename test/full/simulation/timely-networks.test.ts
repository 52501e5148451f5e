// The synchronous fault model in the simulator: up to half of the power lies or fails. With a bound on delays that
// holds nothing breaks. With one that is broken, two blocks may become final, and then all who signed for both are
// Byzantine validators.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { run, type Scenario, generateScenario } from '../../../src/simulation/index.ts'
import { passes, scripted, sent } from '../../simulation/scripted.ts'
import { testSeed } from '../../support/seed.ts'

const faultModel = 'synchronous'

test('a network that keeps its bound keeps every invariant', async () => {
  let lies = 0
  for (let seed = 1; seed <= 6; seed++) {
    const report = await run(generateScenario({ seed, faultModel }))
    const again = `npx diseq simulate --fault-model ${faultModel} --seed ${seed} --trace`
    assert.equal(report.violation, undefined, `${report.violation?.text}\nsee it again: ${again}`)
    lies += report.lies.filter((name) => name !== 'forger').length
  }
  assert.ok(lies > 3, `only ${lies} lies`)
})

/** Two honest validators that a cut keeps apart from the start, and a Byzantine validator with a home on each side. */
function cutApart(forMs = 9_000): Scenario {
  const groups = [
    [0, 2],
    [1, 3],
  ]
  return scripted({
    powers: [1, 1, 1],
    faultModel,
    isOverdue: true,
    deltaMs: 250,
    distance: { kind: 'uniform', minMs: 1, maxMs: 20 },
    byzantine: [{ node: 2, lies: ['twin'] }],
    faults: [{ kind: 'partition', atMs: 0, forMs, groups }],
    submissions: [0, 1, 0, 1].map((node, at) => sent(100 + at, node)),
  })
}

test('a cut network and a Byzantine validator with a home on each side make two blocks final, and only the Byzantine validator signed both', async () => {
  const report = await run(cutApart())
  assert.equal(report.violation, undefined)
  assert.equal(report.isForked, true)
})

test('X2: a cut that ends before the second block is final is reported, and the chain goes on', async () => {
  // The leader order, which follows from the seed, has to put one side a view behind. Most orders do.
  for (let seed = testSeed; seed < testSeed + 20; seed++) {
    const finalMs: number[] = []
    await run({ ...cutApart(), seed }, { onFinal: (node, atMs) => (finalMs[node] ??= atMs) })
    const [firstMs = 0, secondMs = 0] = finalMs.slice(0, 2).sort((a, b) => a - b)
    if (secondMs - firstMs < 400) continue
    const { isForked, heights, trace } = await passes({ ...cutApart(firstMs + 100), seed })
    assert.match(trace.join('\n'), /but a conflicting one was notarized/)
    assert.deepEqual([isForked, heights > 1], [false, true])
    return
  }
  assert.fail('no leader order put one side behind')
})

test('Byzantine validators of more power than the fault model allows are an error of the scenario, not of the node', async () => {
  const { violation } = await run({ ...cutApart(700), powers: [1, 2, 3] })
  assert.equal(violation?.text, 'voting power 3 is faulty, but the fault model tolerates 2')
})

test('where the bound is broken, honest validators still sign one block of a height', async () => {
  let heights = 0
  for (let seed = 1; seed <= 12; seed++) {
    const report = await run(generateScenario({ seed, faultModel, isOverdue: true }))
    assert.equal(report.violation, undefined, `seed ${seed}: ${report.violation?.text}`)
    heights += report.heights
  }
  assert.ok(heights > 15, `only ${heights} heights`)
})

test('a jump of its clock makes a validator ask the others, and not a node that never votes', async () => {
  const { trace } = await passes({
    powers: [1, 1, 1],
    faultModel,
    deltaMs: 250,
    observers: 1,
    faults: [0, 3].map((node) => ({ kind: 'clock-jump', node, atMs: 2_000, byMs: 60_000 })),
    submissions: [sent(500, 1)],
    healMs: 3_000,
  })
  const tellers = trace
    .filter((line) => line.includes('before voting'))
    .map((line) => line.match(/node \d/)?.[0])
  assert.deepEqual(tellers, ['node 0'])
})
