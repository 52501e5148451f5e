// What the commands for a change request say about an incoming validator's guards.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { guardWarnings } from '../../../src/cli/commands/validators/incoming-guards.ts'
import type { NodeStatus } from '../../../src/client/index.ts'
import type { PeerId } from '../../../src/core/types/index.ts'

type Guards = NodeStatus['guards']
const [anna, dora, follower] = ['anna', 'dora', 'follower'] as [PeerId, PeerId, PeerId]
const guarded = { permissioned: true, accounts: true }
const open = { permissioned: false, accounts: false }

function warningsWith(ofAnna: Guards, ofDora: Guards): string {
  const seen = new Map([
    [anna, ofAnna],
    [dora, ofDora],
    [follower, guarded],
  ])
  const incoming = [{ peerId: dora, name: 'dora' }]
  return guardWarnings({ present: [{ peerId: anna }], incoming, seen }).join('\n')
}

test('each guard that a validator has and the incoming one lacks is named', () => {
  assert.match(
    warningsWith(guarded, open),
    /^Warning: .* dora is not permissioned.*\nWarning: .* no accounts/,
  )
  assert.match(warningsWith(guarded, { ...guarded, accounts: false }), /^Warning: .* dora has no accounts.*$/)
  assert.equal(warningsWith(guarded, guarded), '')
  assert.equal(warningsWith(open, open), '')
})

test('a node that cannot see the incoming validator says so, unless the validators have no guards', () => {
  assert.match(warningsWith(guarded, undefined), /cannot see whether .* dora .*\(permissioned, accounts\)/)
  assert.equal(warningsWith(open, undefined), '')
  assert.equal(warningsWith(undefined, open), '')
})
