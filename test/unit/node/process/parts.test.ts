import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Parts } from '../../../../src/node/process/parts.ts'

const log = { debug() {}, info() {}, warn() {}, error() {} }
const never = () => new Promise(() => undefined)

test('parts stop in the reverse order of their start, also after one that fails', async () => {
  const parts = new Parts(log)
  const stopped = []
  for (const name of ['database', 'network', 'api'])
    await parts.start(
      async () => undefined,
      async () => {
        stopped.push(name)
        if (name === 'network') throw new Error('is stuck')
      },
    )
  await parts.stop()
  assert.deepEqual(stopped, ['api', 'network', 'database'])
  assert.equal(await parts.stopped, undefined)
})

test('a start that never ends is given up when the node has to stop, with the reason', async () => {
  const parts = new Parts(log)
  const starting = parts.untilStarted(parts.start(never, async () => undefined))
  const reason = new Error('the disk failed')
  void parts.stop(reason)
  await assert.rejects(starting, reason)
  assert.equal(await parts.stopped, reason)
  await assert.rejects(parts.start(never, never), reason)
})

test('a part that comes after the stop is stopped at once', async () => {
  const parts = new Parts(log)
  await parts.stop()
  let isOpen = true
  parts.add(() => {
    isOpen = false
  })
  assert.equal(isOpen, false)
})
