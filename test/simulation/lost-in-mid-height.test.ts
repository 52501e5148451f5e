// A validator loses data after it signed, and before the height is over (protocol D1, D11, D12). The chain has to go on.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Fault } from '../../src/simulation/index.ts'
import { crash, passes, type Script, sent } from './scripted.ts'

/** The first validator takes a message at 3 s. The last node takes one before and one after. */
async function goesOn(validators: number, faults: Fault[], changes: Script = {}): Promise<void> {
  const last = validators + (changes.observers ?? 0) - 1
  const submissions = [sent(1_000, last), sent(3_000, 0), sent(8_000, last)]
  const { trace } = await passes({ powers: Array(validators).fill(1), faults, submissions, ...changes })
  assert.doesNotMatch(trace.join('\n'), /double-signed/)
}

const cutOff = (atMs: number, forMs: number): Fault => ({ kind: 'partition', groups: [[], [0]], atMs, forMs })

test('the only validator goes on after a repair, whichever write was its last', async () => {
  for (let skip = 2; skip <= 10; skip += 1)
    await goesOn(1, [
      crash(0, 2_990, 2_000, { moment: 'after-write', skip }),
      { kind: 'damaged-database', node: 0, atMs: 4_000, forMs: 0, lost: 0 },
    ])
})

test('three go on when the others have a commitment, and nobody has its batch; a follower convicts nobody', () =>
  goesOn(3, [cutOff(2_900, 300), { kind: 'flipped-byte', node: 0, atMs: 3_420, forMs: 0 }], { observers: 1 }))

test('a node that stands by goes on when the first one is gone with its batch', () =>
  goesOn(3, [crash(3, 1_500, 200), cutOff(2_900, 600), { kind: 'gone', node: 0, atMs: 3_300 }], {
    observers: 1,
    standbys: [{ node: 3, validator: 0 }],
  }))

test('a forgotten commitment counts again when its batch comes back', () =>
  goesOn(3, [crash(3, 1_500, 200), cutOff(2_900, 40_000)], {
    observers: 1,
    standbys: [{ node: 3, validator: 0 }],
    healMs: 45_000,
  }))
