// What a node concludes from the guards that its peers claim.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Flags, loadSettings } from '../../../../../src/state/home/config.ts'
import { guardsIn } from '../../../../../src/node/network/patches/user-agent.ts'
import { lackingGuards } from '../../../../../src/state/home/guard-rules.ts'
import { isGuarded } from '../../../../../src/node/process/settings/network-guards.ts'
import { accountWarnings, closedWarnings } from '../../../../../src/node/process/health/permissions-view.ts'
import type { PeerId } from '../../../../../src/core/types/index.ts'
import { tempDir } from '../../../../support/scope.ts'

const [closed, open, released] = [
  'diseq/1 permissioned accounts',
  'diseq/1 no-accounts',
  'diseq/1 permissioned',
]
const claimsOf = (agents: readonly string[]) =>
  new Map(agents.map((agent, at) => [`p${at}` as PeerId, guardsIn(agent)]))

test('a network has a guard if more than the faulty power claims it, or a host, or all that a new node reaches', () => {
  const found = (agents: readonly string[], rest = {}) => {
    const powerOf = ({ length }: readonly PeerId[]) => length
    const survey = { met: claimsOf(agents), powerOf, faultyMax: 1, hosts: [], isDependent: false, ...rest }
    return (['permissioned', 'requireAccounts'] as const).filter((guard) => isGuarded(guard, survey)).join()
  }
  assert.equal(found([closed, closed, open]), 'permissioned,requireAccounts')
  assert.equal(found([closed, released]), 'permissioned')
  assert.equal(found([closed]), '')
  assert.equal(found([closed, open], { hosts: ['p0'] }), 'permissioned,requireAccounts')
  assert.equal(found([closed, open], { hosts: ['p1'], isDependent: true }), '')
  assert.equal(found([closed], { isDependent: true }), 'permissioned,requireAccounts')
  assert.equal(found([], { isDependent: true }), '')
})

test('one faulty validator cannot close a new node of an open network by being the first that it meets', () => {
  const isClosed = (agents: readonly string[]) => {
    const powerOf = ({ length }: readonly PeerId[]) => length
    return isGuarded('closed', { met: claimsOf(agents), powerOf, faultyMax: 1, hosts: [], isDependent: true })
  }
  assert.equal(isClosed([`${closed} closed`]), false)
  assert.equal(isClosed([`${closed} closed`, `${closed} not-closed`, closed]), false)
  assert.equal(isClosed([`${closed} closed`, `${closed} closed`, open]), true)
})

test('a closed node names the trusted peers that say that they are not closed, or have no accounts', () => {
  const agents = [`${closed} closed`, closed, `${closed} not-closed`, open, open]
  const network = {
    peerGuards: () => claimsOf(agents),
    access: { isTrusted: (peer: PeerId) => peer !== 'p4' } as never,
  }
  const sets = { newest: { set: { validators: [] } } }
  assert.match(closedWarnings({ network, sets: sets as never })[0]?.reason ?? '', /not closed: p2, p3$/)
})

test('a node looks for the guards that it lacks and has not turned off, if it keeps guards or is restored', (t) => {
  const lacking = (flags: Flags, { hasAccounts = false, isRestored = false } = {}) =>
    lackingGuards(loadSettings({ home: tempDir(t), flags, env: {} }), { hasAccounts, isRestored }).join()
  assert.equal(lacking({}), 'closed')
  assert.equal(lacking({ closed: 'off' }), '')
  assert.equal(lacking({ closed: 'on' }, { hasAccounts: true }), '')
  assert.equal(lacking({}, { isRestored: true }), 'closed,permissioned,requireAccounts')
  assert.equal(lacking({ keepGuards: 'off' }, { isRestored: true }), '')
  assert.equal(lacking({ keepGuards: 'on' }, { hasAccounts: true }), 'closed,permissioned')
  assert.equal(lacking({ keepGuards: 'on', permissioned: 'off' }), 'closed,requireAccounts')
  assert.equal(lacking({ keepGuards: 'on', permissioned: 'on', requireAccounts: 'off' }), 'closed')
})

test('only validators that say that they have no accounts are reported', () => {
  const network = { peerGuards: () => claimsOf([closed, released, open, open]) }
  const members = new Map(['p0', 'p1', 'p2'].map((peer, at) => [peer, at]))
  const sets = { members, newest: { set: { validators: [{ peerId: 'p2', name: 'cleo' }] } } }
  assert.deepEqual(accountWarnings({ network, sets: sets as never }), [
    {
      code: 'validator-without-accounts',
      reason: 'anybody can read and write through validators without accounts: cleo',
    },
  ])
})
