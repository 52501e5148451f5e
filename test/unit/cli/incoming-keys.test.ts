// What a denial does about the open change requests.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { incomingKeysOf } from '../../../src/cli/commands/access/incoming-keys.ts'
import { denialNotes } from '../../../src/cli/commands/access/notes.ts'
import { meantPeer, peerOf } from '../../../src/cli/commands/access/peer-names.ts'
import type { AccessView } from '../../../src/node/status/access-view.ts'

/** The peer id `dan2` has the name `dan`. */
const entryOf = (peerId: string) => ({ peerId, name: peerId.replace(/\d+$/, '') })
const aRequest = (signers: string, keys: string, more = {}) => ({
  id: 'ID',
  signers: signers.split(' '),
  outgoing: [],
  mayHaveQuorum: false,
  beneficiaries: keys.split(' ').map(entryOf),
  ...more,
})

function viewOf(requests: readonly object[]): AccessView {
  const peers = [
    { ...entryOf('dan'), reasons: ['validator'], owner: null },
    { ...entryOf('ben0'), reasons: ['former-validator'], owner: null, reads: ['*'] },
    { peerId: 'dan8', name: null, reasons: ['allowlist'], owner: { peerId: 'anna' } },
    { peerId: 'sentry', name: null, reasons: ['persistentPeers'], owner: null },
    { peerId: 'second', name: null, reasons: ['allowlist'], owner: { peerId: 'dan' } },
  ].map((peer) => ({ reads: [], ...peer }))
  const rest = { accounts: [], refusedPeers: [], anonymousPeers: { reads: [] }, hasAllRequests: true }
  return {
    validators: ['anna', 'ben', 'dan'].map(entryOf),
    peers,
    requests,
    ...rest,
  } as unknown as AccessView
}

function keysFor(...requests: object[]): string[] {
  const view = viewOf(requests)
  return incomingKeysOf([peerOf('dan', view)], view, 'dan9').map(({ peerId }) => peerId)
}

test("a denial covers the company's incoming keys, by their name, their owner or its removal", () => {
  assert.deepEqual(keysFor(aRequest('dan', 'dan2')), ['dan2'])
  assert.deepEqual(keysFor(aRequest('anna', 'dan2 dan3 dora second ben')), ['dan2', 'dan3', 'second'])
  assert.deepEqual(keysFor(aRequest('anna dan', 'daniel', { outgoing: ['dan'] })), ['daniel'])
  assert.deepEqual(keysFor(aRequest('anna', 'dora', { outgoing: ['dan'] })), ['dora'])
  assert.deepEqual(keysFor(aRequest('anna', 'dora', { outgoing: ['ben'] }), aRequest('anna dan', 'emil')), [])
})

test("a company cannot use its denial to deny others' nodes, or to fill the denylist", () => {
  const hundred = Array.from({ length: 100 }, (_, at) => `dan${100 + at}`).join(' ')
  assert.deepEqual(keysFor(aRequest('dan', 'dan8'), aRequest('anna', 'dan9'), aRequest('dan', hundred)), [])
  assert.deepEqual(keysFor(aRequest('anna', 'dora'), aRequest('dan', 'dora', { outgoing: ['dan'] })), [])
  const keys = keysFor(aRequest('dan ben', hundred), aRequest('anna', 'dan2', { mayHaveQuorum: true }))
  assert.deepEqual([keys[0], keys.length], ['dan2', 16])
})

test("another validator cannot use a denial to deny others' nodes, unless a quorum may have signed", () => {
  const keysIf = (mayHaveQuorum: boolean) =>
    keysFor(aRequest('ben', 'dan2 dan8 sentry', { outgoing: ['dan'], mayHaveQuorum }))
  assert.deepEqual([keysIf(false), keysIf(true)], [['dan2'], ['dan2', 'dan8', 'sentry']])
})

test('a denial names a request that may have a quorum, and not the former keys of another validator', () => {
  const notesFor = (mayHaveQuorum: boolean) => {
    const view = viewOf([aRequest('anna', 'dan', { mayHaveQuorum })])
    return denialNotes([peerOf('dan', view)], view, view).join('\n')
  }
  assert.match(notesFor(true), /cannot be withdrawn: ID \(for dan\)\. .*propose --remove dan --publish/)
  assert.doesNotMatch(notesFor(false), /withdrawn|ben0/)
})

test('a denial covers the keys that would bring back a company that has left', () => {
  const requests = [aRequest('anna ben', 'emil2 ben2', { mayHaveQuorum: true })]
  const emil = { ...entryOf('emil'), reasons: ['former-validator'], owner: null, reads: [] }
  const others = viewOf(requests)
  const view = { ...others, peers: [...others.peers, emil] } as unknown as AccessView
  const keysOf = (id: string) => incomingKeysOf([peerOf(id, view)], view, 'anna')
  assert.deepEqual(
    keysOf('emil').map(({ peerId }) => peerId),
    ['emil2'],
  )
  const notes = denialNotes([peerOf('emil', view), ...keysOf('emil')], view, view).join('\n')
  assert.match(notes, /cannot be withdrawn: ID \(for emil\).*needs "diseq access deny emil2"/s)
  // Ben is still a validator, so his key from before a rotation does not stand for his company.
  assert.deepEqual(keysOf('ben0'), [])
})

test("a decoy in a request does not keep the company's real key from being denied as a typo", () => {
  const meantIf = (...reasons: string[]) =>
    meantPeer('key1', { peers: [{ peerId: 'key2', reasons }], refusedPeers: [] } as unknown as AccessView)
  assert.equal(meantIf('incoming')?.peerId, 'key2')
  assert.equal(meantIf('denylist', 'incoming'), undefined)
})
