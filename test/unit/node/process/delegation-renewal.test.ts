import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { DelegationRenewal, delegationMs } from '../../../../src/node/process/signing/delegation-renewal.ts'

async function aNode(t: TestContext, { peerId = 'standby', aheadMs = 0, delayMs = 0 }) {
  t.mock.timers.enable({ apis: ['setTimeout', 'Date'], now: 1_800_000_000_000 })
  const signer = {
    aheadMs,
    async ask() {
      t.mock.timers.setTime(Date.now() + delayMs)
      const until = Date.now() + this.aheadMs + delegationMs
      t.mock.timers.setTime(Date.now() + delayMs)
      return { until }
    },
  }
  const sets = { indexOf: () => 0, newest: { set: { validators: [{ peerId: 'registered' }] } } }
  const renewal = new DelegationRenewal({ signer, sets, log: { debug: assert.fail } } as never)
  const presented: unknown[] = []
  t.after(renewal.start({ peerId, present: (delegation: unknown) => presented.push(delegation) } as never))
  await nextTurn()
  return { signer, renewal, presented }
}

test("a node names its signer's slow clock, and renews its delegation soon after that is corrected", async (t) => {
  const { signer, renewal, presented } = await aNode(t, { aheadMs: -3 * 86_400_000 })
  assert.equal(renewal.clockWarning?.code, 'clock-ahead')
  assert.match(renewal.clockWarning?.reason ?? '', /3 days ahead of its remote signer's clock/)
  signer.aheadMs = 0
  t.mock.timers.tick(10_000)
  await nextTurn()
  assert.equal(renewal.clockWarning, undefined)
  assert.deepEqual(presented.at(-1), { validator: 0, until: Date.now() + delegationMs })
})

test("the validator's own node presents no delegation, but names a fast signer", async (t) => {
  const { renewal, presented } = await aNode(t, { peerId: 'registered', aheadMs: 10_001 })
  assert.deepEqual([renewal.clockWarning?.code, presented], ['clock-behind', []])
})

test('a slow reply is not taken for a wrong clock', async (t) => {
  assert.equal((await aNode(t, { delayMs: 60_000 })).renewal.clockWarning, undefined)
})
