import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ForkChoice } from '../../../src/simulation/operators/fork-choice.ts'

test('after a fork the operators follow the side that is ahead (X3)', () => {
  const nodes = [1, 5].map((height, number) => ({
    number,
    signing: { entries: () => [{ subject: { kind: 'finalize', height } }] },
    history: { forks: [{ height: 1 }] },
    crash: () => {},
    start: () => {},
  }))
  const reset: number[] = []
  const choice = new ForkChoice({
    nodes: () => nodes,
    moveAside: ({ number }) => reset.push(number),
    trace: () => {},
  })
  for (const node of nodes)
    choice.onFinal({ node, height: 1, id: `block of ${node.number}`, check: () => {} })
  choice.onTick()
  assert.deepEqual(reset, [0])
  for (const { history } of nodes) assert.deepEqual(history.forks, [{ height: 1, followed: 'block of 1' }])
})
