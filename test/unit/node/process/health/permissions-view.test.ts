import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  permissionWarnings,
  withAllowlistHint,
} from '../../../../../src/node/process/health/permissions-view.ts'
import { ValidatorSets } from '../../../../../src/node/replica/index.ts'
import { aChain } from '../../network/signed-frames.ts'

const sets = new ValidatorSets(aChain().genesis)
const [anna = '', ben = ''] = sets.validatorPeers.newest
const sourcesOf = (peerId: string, permissions?: object) => ({
  sets,
  network: { peerId, permissions: () => permissions },
})

test('the warning about open peers names validators, and at most three peers', () => {
  const warnings = permissionWarnings(
    sourcesOf(anna, { listed: new Set([ben]), open: [ben, 'p', 'q', 'r', 's'] }),
  )
  const reason = 'anybody can join through peers that are not permissioned: v1, p, q and 2 more'
  assert.deepEqual(warnings, [{ code: 'open-peer', reason }])
})

test('only a permissioned standby node without a quorum is advised to get listed', () => {
  const readiness = { isReady: false, code: 'no-quorum', reason: 'too few' } as const
  const { reason } = withAllowlistHint(readiness, sourcesOf('standby', {}))
  assert.equal(reason, 'too few; the other validators must have standby on their allowlists')
  assert.equal(withAllowlistHint(readiness, sourcesOf(anna, {})), readiness)
  assert.equal(withAllowlistHint(readiness, sourcesOf('standby')), readiness)
})

test('a node that may know only outdated validators says what it needs', () => {
  const readiness = { isReady: false, code: 'no-validators', reason: 'alone' } as const
  const { reason } = withAllowlistHint(readiness, sourcesOf(anna, { isSearching: true }))
  assert.match(reason, /^alone; .*; if the validators have changed .* "diseq access allow ID --of self"/)
})

test('only a permissioned node that reaches no validator is told that it may be refused', () => {
  const readiness = { isReady: false, code: 'no-validators', reason: 'alone' } as const
  const { reason } = withAllowlistHint(readiness, sourcesOf(anna, {}))
  assert.equal(reason, 'alone; "diseq access" on another node shows whether it refuses this one')
  assert.equal(withAllowlistHint(readiness, sourcesOf(anna)), readiness)
})
