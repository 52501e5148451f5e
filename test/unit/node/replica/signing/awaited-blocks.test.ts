import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { PeerStatus } from '../../../../../src/core/codec/index.ts'
import type { Input } from '../../../../../src/core/consensus/index.ts'
import { AwaitedBlocks } from '../../../../../src/node/replica/signing/awaited-blocks.ts'
import type { PeerId } from '../../../../../src/core/types/index.ts'

const peer = 'peer 1' as PeerId

function aNode() {
  const at = { height: 9, nowMs: 0 }
  const due: number[] = []
  const awaited = new AwaitedBlocks({
    sets: { members: new Map([[peer, 1]]), next: { powers: [1, 1] } as never },
    head: { state: at },
    inputs: {
      add: (...inputs: Input[]) => {
        for (const input of inputs) if (input.kind === 'timer') due.push(input.timer.height)
      },
    },
    clock: { elapsedMs: () => at.nowMs },
    blocksMax: 3,
  })
  const notify = (finalHeight: number, height: number, from = peer) =>
    awaited.onStatus(from, { finalHeight, holding: { height } } as unknown as PeerStatus)
  return { awaited, at, due, notify }
}

test('blocks are due up to the height for which a validator waits', () => {
  const { awaited, at, due, notify } = aNode()
  notify(9, 12)
  notify(9, 12)
  assert.deepEqual(due, [10])
  for (at.height = 10; at.height < 14; at.height += 1) awaited.poll()
  assert.deepEqual(due, [10, 11])
})

test('a working validator and an untrusted peer cause no wait', () => {
  const { due, notify } = aNode()
  notify(9, 10)
  notify(9, 0)
  notify(9, 99, 'outsider' as PeerId)
  assert.deepEqual(due, [])
})

test('a Byzantine validator is limited to three blocks a minute', () => {
  const { awaited, at, due, notify } = aNode()
  notify(9, 1_000)
  for (; at.height < 20; at.height += 1) awaited.poll()
  assert.deepEqual(due, [10, 11, 12])
  at.nowMs = 60_000
  awaited.poll()
  assert.deepEqual(due, [10, 11, 12, 21])
})
