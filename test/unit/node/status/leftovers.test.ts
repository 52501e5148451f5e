import assert from 'node:assert/strict'
import { test } from 'node:test'
import { leftoverWarnings } from '../../../../src/node/status/leftovers.ts'

/** At Anna's node, after Dan's validator was removed at time 0. */
function warningOf(members: string[], nowMs: number): string | undefined {
  const sets = {
    newest: { set: { validators: ['dan', ...members].map((name) => ({ name, peerId: name })) } },
    members: new Map(members.map((name, at) => [name, at + 1])),
    validatorPeers: { lastBlockTimes: new Map([['dan', 0]]) },
  }
  const access = {
    lists: { allowlist: ['follower', 'denied', ...members] },
    allows: (peer: string) => peer !== 'denied',
  }
  const network = { peerId: 'anna', guards: { isPermissioned: true }, access }
  const accounts = { file: { accounts: { anna: {}, 'dan-app': {}, dana: {} } } }
  return leftoverWarnings({ network, sets, accounts }, nowMs)[0]?.reason
}

test("a removed validator's accounts are named until they are gone, and listed followers for a day", () => {
  assert.match(warningOf(['anna'], 86_399_999), /still work: dan-app; .* former validator dan: follower$/)
  assert.match(warningOf(['anna'], 86_400_000), /still work: dan-app$/)
})

test('a rotation of keys leaves no access to warn of', () => {
  for (const name of ['dan2', 'dan-new']) assert.equal(warningOf(['anna', name], 0), undefined)
})
