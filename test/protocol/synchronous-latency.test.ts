// Protocol §8: how long the rules of the synchronous model wait for failed validators. Messages arrive at once here.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createState, type Input, type Output, step } from '../../src/core/consensus/index.ts'
import { thresholdsOf } from '../../src/core/quorum/index.ts'
import { aBlock, aPoolCommitment, verified } from '../support/consensus.ts'
import { EventHeap } from '../support/voting/event-heap.ts'

const deltaMs = 1_000
const height = 1
const signature = new Uint8Array()

/** The time until a block is final, in D. Validator v leads view v. */
function finalityOf(count: number, failed: readonly number[], isDemoted = false): number {
  const leaders = Array.from({ length: count }, (_, index) => index)
  const powers = leaders.map(() => 1)
  const thresholds = thresholdsOf(powers, 'synchronous')
  const online = leaders.filter((self) => !failed.includes(self))
  const cores = new Map(online.map((self) => [self, createState({ powers, thresholds, self }, deltaMs)]))
  const events = new EventHeap()
  const startMs = 10 * deltaMs
  let nowMs = 0
  let finalMs: number | undefined
  const give = (to: readonly number[], input: Input, atMs = nowMs) => {
    for (const self of to)
      events.add(atMs, () => {
        for (const output of step(cores.get(self) ?? assert.fail(), input, nowMs)) perform(self, output)
      })
  }
  const perform = (self: number, output: Output) => {
    switch (output.kind) {
      case 'make-commitment':
        return give(online, {
          kind: 'pool-commitment',
          commitment: aPoolCommitment({ validator: self, height }),
        })
      case 'build-block': {
        const { view, commitments } = output
        const block = { ...aBlock({ name: 'A', height, view, leader: self }), commitments }
        return give([self], { kind: 'block-built', height, view, block })
      }
      case 'sign-proposal':
        return give(online, {
          kind: 'proposal',
          proposal: verified({ ...output.proposal, leader: self, signature }),
        })
      case 'check-block':
        return give([self], { kind: 'block-checked', blockId: output.block.id, valid: true })
      case 'sign-vote':
        return give(online, { kind: 'vote', vote: verified({ ...output.body, validator: self, signature }) })
      case 'wake':
        return give([self], { kind: 'woken' }, output.atMs)
      case 'append-block':
        finalMs ??= nowMs
    }
  }
  give(online, { kind: 'back' })
  for (const self of online) {
    const voters = { powers, thresholds, self }
    const context = { height, leaders, demoted: new Set(isDemoted ? failed : []), voters, nextVoters: voters }
    give([self], { kind: 'start-height', context }, startMs)
  }
  give(online, { kind: 'pool', hasWork: true }, startMs)
  while (finalMs === undefined) {
    const event = events.take() ?? assert.fail('no block became final')
    nowMs = event.atMs
    event.action()
  }
  return (finalMs - startMs) / deltaMs
}

test('one failed validator of three costs 6D, or 8D as first leader, and 2D once it is demoted', () => {
  assert.deepEqual(
    [finalityOf(3, []), finalityOf(3, [2]), finalityOf(3, [0]), finalityOf(3, [2], true)],
    [0, 6, 8, 2],
  )
})

test('one failed validator of five costs 4D, or 6D as first leader, and nothing once it is demoted', () => {
  assert.deepEqual([finalityOf(5, [4]), finalityOf(5, [0]), finalityOf(5, [4], true)], [4, 6, 0])
})
