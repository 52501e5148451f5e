import assert from 'node:assert/strict'
import { test } from 'node:test'
import { lostBlocksOf } from '../../../../src/node/status/lost-blocks.ts'

function aNode(height: number, { oldTip, votes = [] }: { oldTip?: number; votes?: [string, number][] }) {
  const head = { state: { height } }
  const entries = () => votes.map(([kind, at]) => ({ subject: { kind, height: at } }))
  const old = oldTip === undefined ? undefined : { tip: { height: oldTip } }
  return { head, lost: lostBlocksOf({ replica: { head }, old, signing: { entries } }) }
}

test('a node is not ready until it has the blocks of its damaged database', () => {
  const { head, lost } = aNode(39, { oldTip: 40 })
  assert.deepEqual(
    [lost.isRebuilding(), lost.reason()],
    [true, 'rebuilding its database: it has 39 of 40 blocks'],
  )
  head.state.height = 40
  assert.deepEqual([lost.isRebuilding(), lost.reason()], [false, undefined])
})

test('a validator lacks the blocks below its votes, and one that it voted to finalize', () => {
  const reasonAfter = (kind: string, height: number) => aNode(7, { votes: [[kind, height]] }).lost.reason()
  assert.equal(reasonAfter('pool-commitment', 9), undefined)
  assert.equal(reasonAfter('notarize', 8), undefined)
  assert.equal(reasonAfter('finalize', 7), undefined)
  assert.equal(reasonAfter('nullify', 9), 'catching up with its own votes: it has 7 of 8 blocks')
  assert.equal(reasonAfter('finalize', 8), 'catching up with its own votes: it has 7 of 8 blocks')
})
