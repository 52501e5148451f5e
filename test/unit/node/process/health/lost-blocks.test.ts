import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LostBlocks } from '../../../../../src/node/process/health/lost-blocks.ts'
import { thresholdsOf } from '../../../../../src/core/quorum/index.ts'

function aNode(height: number, { oldTip, votes = [] }: { oldTip?: number; votes?: [string, number][] }) {
  const head = { state: { height } }
  const entries = () => votes.map(([kind, at]) => ({ subject: { kind, height: at } }))
  const old = oldTip === undefined ? undefined : { tip: { height: oldTip } }
  return { head, lost: new LostBlocks({ replica: { head }, old, signing: { entries }, elapsedMs: () => 0 }) }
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

/** A running node with block 7, whose signer has voted for nothing yet. */
function aStandby(powers: number[], file = { height: 0 }) {
  const rules = { powers, thresholds: thresholdsOf(powers, 'byzantine') }
  const sets = { next: rules, newest: rules }
  const replica = { head: { state: { height: 7 } }, bestKnownHeight: 7, validator: 0, sets }
  const signing = { entries: () => [], votedHeight: 0, unseenBlockHeight: 0 }
  let nowMs = 0
  const saved = { ...file, save: (height: number) => Object.assign(file, { height }) }
  const lost = new LostBlocks({ replica, old: undefined, signing, saved, elapsedMs: () => nowMs })
  const reasonAfter = (afterMs: number) => {
    nowMs += afterMs
    return lost.reason()
  }
  return { replica, signing, lost, reasonAfter }
}

test('a running standby that lacks blocks which its signer has signed is not ready, and refuses writes if no peer has them', () => {
  const { replica, signing, lost, reasonAfter } = aStandby([1, 1, 1, 1])
  assert.equal(reasonAfter(60_000), undefined)
  Object.assign(signing, { votedHeight: 10, unseenBlockHeight: 10 })
  assert.deepEqual([reasonAfter(0), reasonAfter(1_999), lost.refusal], [undefined, undefined, undefined])
  assert.equal(reasonAfter(1), 'catching up with its own votes: it has 7 of 9 blocks')
  assert.match(lost.refusal?.reason ?? '', /lacks block 9/)
  replica.bestKnownHeight = 9
  assert.equal(lost.refusal, undefined)
  replica.head.state.height = 9
  assert.equal(reasonAfter(0), undefined)
})

test('a standby that follows a busy chain one block behind its signer stays ready', () => {
  const { replica, signing, reasonAfter } = aStandby([1, 1, 1, 1])
  for (let height = 8; height < 20; height += 1) {
    replica.head.state.height = height
    signing.votedHeight = height + 2
    assert.equal(reasonAfter(1_000), undefined)
  }
})

test("a sole validator's vote decides its block, so a standby lacks that block too", () => {
  for (const [unseenBlockHeight, expected] of [
    [8, 8],
    [0, 0],
  ]) {
    const { signing, lost, reasonAfter } = aStandby([1])
    Object.assign(signing, { votedHeight: 8, unseenBlockHeight })
    for (const afterMs of [0, 2_000]) reasonAfter(afterMs)
    assert.equal(lost.signerHeight, expected)
  }
})

for (const state of [{ isRecordOld: true }, { halted: 'used-elsewhere' }, { gap: {} }])
  test(`a standby remembers its missing blocks until a restored signer has recovered: ${Object.keys(state)}`, () => {
    const file = { height: 0 }
    const running = aStandby([1], file)
    running.signing.votedHeight = 10
    for (const afterMs of [0, 2_000]) running.reasonAfter(afterMs)
    const again = aStandby([1], file)
    again.signing.votedHeight = 10
    assert.deepEqual(
      [again.lost.signerHeight, file.height],
      [9, 9],
      'a restart does not begin the wait again',
    )

    const restarted = aStandby([1], file)
    for (const { signing, lost } of [running, restarted]) {
      Object.assign(signing, { votedHeight: 0, ...state })
      assert.equal(lost.reason(), 'catching up with its own votes: it has 7 of 9 blocks')
      assert.match(lost.refusal?.reason ?? '', /lacks block 9/)
    }
    running.replica.head.state.height = 9
    assert.equal(running.lost.reason(), undefined)
    // The operator has abandoned the blocks.
    Object.assign(restarted.signing, { isRecordOld: false, halted: undefined, gap: undefined })
    assert.deepEqual([restarted.lost.reason(), file.height], [undefined, 0])
  })
