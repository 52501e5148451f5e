// Data loss beyond the fault model must halt the chain until an operator decides, and never fork it (protocol D8, D9).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { run, generateScenario } from '../../src/simulation/index.ts'

test('the chain halts instead of forking when both validators that finalized a block lose it', async () => {
  const base = generateScenario({ seed: 1, validators: 3, faults: [], faultModel: 'crash' })
  const sent = (node: number, atMs: number) => ({
    ...{ node, atMs },
    messages: [{ data: Buffer.from('pay'), timestamp: atMs }],
  })
  const secondBlocks = new Set<string>()
  const { violation } = await run(
    {
      ...{ ...base, powers: [2, 1, 1], observers: 0, healMs: 9_000, settleMs: 70_000 },
      distance: { kind: 'uniform', minMs: 5, maxMs: 10 },
      settings: { ...base.settings, emptyBlockIntervalMs: 0, viewTimeoutMs: 800, statusIntervalMs: 2_000 },
      submissions: [sent(0, 500), sent(0, 2_500), sent(2, 8_500)],
      faults: [
        { kind: 'partition', groups: [[0, 1], [2]], atMs: 2_000, forMs: 6_000 },
        { kind: 'lost-record', node: 0, atMs: 6_000, forMs: 400, withDatabase: true, isDecided: false },
        { kind: 'flipped-byte', node: 1, atMs: 6_000, forMs: 0 },
      ],
    },
    {
      onFinal: (_node, _atMs, { height, final }) => {
        if (height === 2) secondBlocks.add(final.block.id)
      },
    },
  )
  assert.equal(secondBlocks.size, 1)
  assert.equal(violation?.check, 'liveness')
})
