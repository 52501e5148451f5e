import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Failover } from '../../../../src/node/signer/failover.ts'

test('a node that went while it waited takes nobody’s turn', async () => {
  const timers: (() => void)[] = []
  const schedule = (_: number, action: () => void) => {
    timers.push(action)
    return () => undefined
  }
  const failover = new Failover({ schedule })
  const [first, second] = [{}, {}]
  const isOpen = () => true
  assert.equal(await failover.turnOf(first, isOpen), true)
  const waiting = failover.turnOf(second, isOpen)
  failover.leave(second)
  for (const end of timers) end()
  assert.equal(await waiting, false)
  assert.ok(failover.isFirst(first))
})

test('all nodes but one stand by, although nobody asks for a signature', () => {
  const failover = new Failover()
  const [first, second, third] = [{}, {}, {}]
  const standBy = (...nodes: object[]) => nodes.map((node) => failover.isBehindAnother(node))
  for (const node of [first, second, third]) failover.arrive(node)
  assert.deepEqual(standBy(first, second, third), [false, true, true])
  failover.leave(first)
  assert.deepEqual(standBy(second, third), [false, true])
})
