import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Turns } from '../../../src/signer/turns.ts'

test('a node that went while it waited takes nobody’s turn', async () => {
  const timers: (() => void)[] = []
  const schedule = (_: number, action: () => void) => {
    timers.push(action)
    return () => undefined
  }
  const turns = new Turns({ schedule })
  const [first, second] = [{}, {}]
  const isOpen = () => true
  assert.equal(await turns.turnOf(first, isOpen), true)
  const waiting = turns.turnOf(second, isOpen)
  turns.leave(second)
  for (const end of timers) end()
  assert.equal(await waiting, false)
  assert.ok(turns.isFirst(first))
})

test('all nodes but one stand by, although nobody asks for a signature', () => {
  const turns = new Turns()
  const [first, second, third] = [{}, {}, {}]
  const standBy = (...nodes: object[]) => nodes.map((node) => turns.isBehindAnother(node))
  for (const node of [first, second, third]) turns.arrive(node)
  assert.deepEqual(standBy(first, second, third), [false, true, true])
  turns.leave(first)
  assert.deepEqual(standBy(second, third), [false, true])
})
