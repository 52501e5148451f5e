import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type MembershipSources, membershipOf } from '../../../../../src/node/process/api/membership-view.ts'
import { aValidator } from '../../../../support/set-changes.ts'

const votingKey = aValidator(1).votingKey

function membership(
  changes: Partial<MembershipSources>,
  { power = 1, leftAt }: { power?: number; leftAt?: number } = {},
) {
  const sets = {
    newest: { powers: [1, power], set: { validators: [{ name: 'anna' }] } },
    newestFrom: 9,
    indexOf: (key: string) => (key === votingKey ? 1 : undefined),
    leftAt: () => leftAt,
  } as unknown as MembershipSources['sets']
  return membershipOf({ sets, votingKey, isValidator: true, finalHeight: 7, leaving: undefined, ...changes })
}

const leaving = { from: 9, power: 2, needed: 2, waiting: 0, behind: 0, mayStop: true }

test('nothing is reported for a validator that stays, nor for a node that never was one', () => {
  assert.equal(membership({}), undefined)
  assert.equal(membership({ votingKey: aValidator(2).votingKey, isValidator: false }), undefined)
})

test('an incoming validator learns from which height on it decides', () => {
  assert.deepEqual(membership({ isValidator: false }), {
    state: 'joins',
    from: 9,
    mayStop: false,
    reason: 'becomes a validator at height 9',
  })
})

test('an outgoing validator runs on until others have what it knows, and its messages are final', () => {
  const left = { power: 0, leftAt: 9 }
  const before = membership({}, left)
  assert.deepEqual([before?.state, before?.mayStop], ['leaves', false])
  assert.match(before?.reason ?? '', /until height 8; keep it running/)
  const gone = (changes: object) =>
    membership({ isValidator: false, finalHeight: 9, leaving: { ...leaving, ...changes } }, left)
  assert.match(gone({ power: 1, mayStop: false })?.reason ?? '', /until enough validators have block 8$/)
  assert.match(
    gone({ waiting: 3, mayStop: false })?.reason ?? '',
    /until the messages it accepted are final, /,
  )
  assert.match(gone({ behind: 5, mayStop: false })?.reason ?? '', /until it has caught up$/)
  assert.deepEqual(gone({}), {
    state: 'left',
    from: 9,
    mayStop: true,
    reason: 'is no longer a validator and can be shut down',
  })
})

test('an outgoing validator that attests runs on until the new validators keep their list', () => {
  const handover = { notAttesting: [0] }
  const view = membership({ isValidator: false, leaving, handover }, { power: 0, leftAt: 9 })
  assert.equal(view?.mayStop, false)
  assert.match(view?.reason ?? '', /keep it running until .* Ethereum .*not attesting: anna/)
})

test('an outgoing validator runs on while sealed messages may need its key', () => {
  for (const [unopened, reason] of [
    [{ searchedPercent: 40 }, /searched for sealed messages \(40% done\)/],
    [{ count: 2, lastDeadline: 0, isPartial: false }, /\(2 unopened, last deadline 1970-01-01T/],
    [{ count: 2, lastDeadline: 2 ** 53, isPartial: true }, /\(2 or more unopened, last deadline never/],
  ] as const) {
    const view = membership({ isValidator: false, leaving, unopened }, { power: 0, leftAt: 9 })
    assert.equal(view?.mayStop, false)
    assert.match(view?.reason ?? '', reason)
  }
})
