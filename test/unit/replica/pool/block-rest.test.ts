import assert from 'node:assert/strict'
import { test } from 'node:test'
import { thresholdsOf } from '../../../../src/quorum/index.ts'
import { BlockRest } from '../../../../src/replica/pool/block-rest.ts'
import { absenceWindowBlocks } from '../../../../src/sequencing/absence.ts'

test('a validator that blocks leave out stops resting before it is demoted, and then returns to its interval', () => {
  for (const faultModel of ['byzantine', 'crash'] as const)
    for (const validators of [4, 7, 63]) {
      const restsMs: number[] = []
      const voters = { self: 0, thresholds: thresholdsOf(Array(validators).fill(1), faultModel) }
      const clock = { schedule: (ms: number) => void restsMs.push(ms) }
      const rest = new BlockRest({
        intervalMs: 200,
        core: { context: { voters } },
        clock,
        onChange() {},
      } as never)
      for (let height = 1; height <= 120; height++) {
        rest.onOutput({ kind: 'arm-timer', timer: { kind: 'view', height, view: 0 }, growth: 0 })
        rest.onFinal({ header: { height }, commitments: [{ validator: height <= 100 ? 1 : 0 }] } as never)
      }
      // The rest that starts at one height delays the commitment for the next.
      assert.deepEqual([restsMs[3], restsMs[absenceWindowBlocks - 2], restsMs.at(-1)], [200, 0, 200])
    }
})

test('a rest announces the next height before it ends, unless the last block has taken longer', () => {
  const eventsAt = (height: number) => {
    const events: string[] = []
    const timers: (() => void)[] = []
    const rest = new BlockRest({
      intervalMs: 50,
      core: { context: { height, voters: { self: 0 } } },
      clock: { schedule: (_: number, run: () => void) => timers.push(run) },
      onChange: () => events.push(rest.isResting ? 'start' : 'end'),
      onHeightDue: () => events.push('due'),
    } as never)
    rest.onOutput({ kind: 'arm-timer', timer: { kind: 'view', height: 1, view: 0 }, growth: 0 })
    timers[0]()
    return events.join()
  }
  assert.deepEqual([eventsAt(2), eventsAt(1)], ['start,due,end', 'start,end'])
})
