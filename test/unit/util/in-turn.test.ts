import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Rotation } from '../../../src/util/in-turn.ts'

const peers = (ids: string) => [...ids].map((peerId) => ({ peerId }))

test('every peer gets its turn, however many others connect and disconnect', () => {
  const rotation = new Rotation()
  const turns = ['abcde', 'vwabcde', 'xyabcde', 'zae'].map((ids) => rotation.next(peers(ids), 2))
  assert.deepEqual(turns, ['ab', 'cd', 'ea', 'ea'].map(peers))
})
