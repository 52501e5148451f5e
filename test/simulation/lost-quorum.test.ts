// Data loss beyond the fault model must halt the chain until an operator decides, and never fork it (protocol D8, D9),
// provided that the loss is noticed.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Fault, run } from '../../src/simulation/index.ts'
import { type Script, scripted, sent } from './scripted.ts'

/** Validators 0 and 1 finalize block 2 while validator 2 is cut off. Returns how many blocks became final there. */
async function secondBlocksOf({ faults = [], ...script }: Script) {
  const ids = new Set<string>()
  const scenario = scripted({
    faultModel: 'crash',
    submissions: [sent(500, 0), sent(2_500, 0), sent(8_500, 2)],
    faults: [{ kind: 'partition', groups: [[0, 1], [2]], atMs: 2_000, forMs: 6_000 }, ...faults],
    settleMs: 70_000,
    ...script,
  })
  const { violation } = await run(scenario, {
    onFinal: (_node, _atMs, { height, final }) => {
      if (height === 2) ids.add(final.block.id)
    },
  })
  return { count: ids.size, violated: violation?.check }
}

test('the chain halts instead of forking when both validators that finalized a block lose it', async () => {
  const faults: Fault[] = [
    { kind: 'lost-record', node: 0, atMs: 6_000, forMs: 400, withDatabase: true, isDecided: false },
    { kind: 'flipped-byte', node: 1, atMs: 6_000, forMs: 0 },
  ]
  assert.deepEqual(await secondBlocksOf({ powers: [2, 1, 1], faults }), { count: 1, violated: 'liveness' })
})

test('in the crash model, only "signing resume" keeps a restored snapshot from forking the chain', async () => {
  const script = { powers: [1, 1, 1], healMs: 20_000 }
  const restored: Fault[] = [
    { kind: 'partition', groups: [[0, 2], [1]], atMs: 5_000, forMs: 15_000 },
    { kind: 'stale-database', node: 0, atMs: 6_000, agoMs: 4_000, withRecord: true, forMs: 1_000 },
  ]
  const resumed: Fault = { kind: 'start-over', node: 0, atMs: 6_100, forMs: 100 }
  assert.equal((await secondBlocksOf({ ...script, faults: restored })).count, 2)
  assert.equal((await secondBlocksOf({ ...script, faults: [...restored, resumed] })).count, 1)
})
