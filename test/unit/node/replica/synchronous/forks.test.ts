import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { Forks } from '../../../../../src/node/replica/synchronous/forks.ts'

const finalizationOf = (blockId: string, view: number, signers: number[], height = 7) => ({
  kind: 'finalization' as const,
  height,
  view,
  blockId,
  signatures: signers.map((validator) => ({ validator, signature: Uint8Array.of(validator) })),
})
const one = finalizationOf('A', 0, [0, 1, 2])
const other = finalizationOf('B', 2, [1, 2, 3])

function aNode(known = []) {
  const seen = { saved: [], accused: [], halts: 0, errors: 0 }
  const forks = new Forks({
    store: { known, save: async (all) => void seen.saved.push(all) },
    evidence: {
      report: (pair) => void seen.accused.push(pair.map(({ vote }) => [vote.validator, vote.blockId])),
    },
    log: {
      error: () => {
        seen.errors += 1
      },
    },
    onFork: () => {
      seen.halts += 1
    },
    onFatal: assert.ifError,
  })
  return { forks, seen }
}

test('two final blocks of a height are kept, accuse who signed both, and stop the node once', async () => {
  const { forks, seen } = aNode()
  assert.equal(forks.open, undefined)
  forks.report(one, other)
  forks.report(other, one)
  forks.report(finalizationOf('C', 0, [0, 1], 9), finalizationOf('D', 0, [0, 1], 9))
  await turn()
  const fork = { height: 7, finalizations: [one, other] }
  assert.deepEqual(forks.open, fork)
  assert.deepEqual(seen, {
    saved: [[fork]],
    accused: [
      [
        [1, 'A'],
        [1, 'B'],
      ],
      [
        [2, 'A'],
        [2, 'B'],
      ],
    ],
    halts: 1,
    errors: 1,
  })
})

test('a fork that an operator settled stays settled, and a later one stops the node again', async () => {
  const settled = { height: 7, finalizations: [one, other], followed: 'B' }
  const { forks, seen } = aNode([settled])
  assert.equal(forks.open, undefined)
  assert.deepEqual([forks.isLeft(7, 'A'), forks.isLeft(7, 'B'), forks.isLeft(8, 'A')], [true, false, false])
  forks.report(one, other)
  assert.equal(seen.halts, 0)
  forks.report(finalizationOf('C', 0, [0, 1], 9), finalizationOf('D', 0, [0, 1], 9))
  assert.equal(seen.halts, 1)
  await turn()
  assert.equal(forks.open?.height, 9)
})

test('a fork halts the node at once, is announced only when it is on disk, and outlasts a restart', async () => {
  const { forks, seen } = aNode()
  forks.report(one, other)
  assert.deepEqual([forks.isHalted, forks.open, seen.errors], [true, undefined, 0])
  await turn()
  assert.deepEqual([forks.isHalted, forks.open?.height, seen.errors], [true, 7, 1])
  assert.equal(aNode(seen.saved[0]).forks.isHalted, true)
})
