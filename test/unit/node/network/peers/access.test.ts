// Whom a permissioned node allows while the validators change (protocol C2).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { makeSet, setOfGenesis } from '../../../../../src/core/codec/index.ts'
import { sha256 } from '../../../../../src/core/crypto/native/index.ts'
import {
  announceGuards,
  denialsIn,
  guardsIn,
  versionIn,
} from '../../../../../src/node/network/patches/user-agent.ts'
import { PeerAccess } from '../../../../../src/node/network/peers/access.ts'
import { Refusals } from '../../../../../src/node/network/peers/refusals.ts'
import { ValidatorSets } from '../../../../../src/node/replica/index.ts'
import type { PeerId } from '../../../../../src/core/types/index.ts'
import { aChain } from '../signed-frames.ts'

const { genesis } = aChain({ count: 2 })
const roll = setOfGenesis(aChain({ count: 5 }).genesis)
const [a, b, c, d, outsider] = roll.validators.map(({ peerId }) => peerId) as [
  PeerId,
  PeerId,
  PeerId,
  PeerId,
  PeerId,
]
const setOf = (number: number, powers: readonly number[]) =>
  makeSet(
    { ...roll, number, validators: powers.map((power, at) => ({ ...roll.validators[at], power })) },
    sha256,
  )
const tenMinutes = 600_000

function aNode(policy = {}) {
  const sets = new ValidatorSets(genesis)
  const clock = { ms: 10 * tenMinutes }
  const access = new PeerAccess({ isPermissioned: true, ...policy }, sets, () => clock.ms)
  const allowed = () => [a, b, c, d, outsider].filter((peer) => access.allows(peer))
  return { sets, clock, access, allowed }
}

test('the denylist outranks the validator set, every list and an account, also on an open node', () => {
  for (const isPermissioned of [true, false]) {
    const lists = { allowlist: [a], privatePeerIds: [a], persistentPeers: [`/ip4/192.0.2.1/tcp/1/p2p/${a}`] }
    const { access } = aNode({
      isPermissioned,
      ...lists,
      accounts: { peers: new Map([[a, {}]]), held: new Set() },
    })
    const rights = () => [access.allows(a), access.isKnown(a), access.named.has(a), !access.withholdsFrom(a)]
    assert.deepEqual(access.update([a], [a, b]), [a, b])
    assert.deepEqual(access.update(), [])
    assert.deepEqual(rights(), [false, false, false, false])
    access.update([a], [])
    assert.deepEqual(rights(), [true, true, true, true])
  }
})

/** A node with default settings. `c` is a follower, and `d` the node itself, unless the policy names another. */
function anInheritor(hosts: readonly PeerId[], policy = {}, saved = false) {
  const inheritance = {
    saved,
    save: (isInherited: boolean) => Object.assign(inheritance, { saved: isInherited }),
  }
  const node = aNode({ isPermissioned: false, self: d, inheritance, ...policy })
  for (const host of hosts) node.access.hosts.set(host, host)
  const meet = (permissioned: readonly PeerId[], open: readonly PeerId[] = []) => {
    const guardsOf = (peer: PeerId) =>
      guardsIn(permissioned.includes(peer) ? 'diseq/1 permissioned' : 'diseq/1')
    node.access.inherit(new Map([...permissioned, ...open].map((peer) => [peer, guardsOf(peer)])))
    assert.equal(inheritance.saved, node.access.isPermissioned)
    return node.access.isPermissioned
  }
  return { ...node, meet }
}

test('a follower is permissioned while its host is, unless it reaches an open validator', () => {
  const { meet } = anInheritor([a, c])
  assert.deepEqual([meet([]), meet([outsider]), meet([], [a]), meet([c], [b])], [false, false, false, false])
  assert.deepEqual([meet([c]), meet([]), meet([], [outsider])], [true, true, true])
  assert.equal(meet([], [c]), true, 'an open host may have its blocks from this node')
  assert.deepEqual([meet([a], [b]), meet([b], [c])], [false, true], 'an open host hides no validator')
  assert.equal(anInheritor([a], {}, true).meet([]), true, 'after a restart')
})

test('a sentry is permissioned like its validator, and no peer makes a validator permissioned', () => {
  assert.equal(anInheritor([c], { privatePeerIds: [a] }).meet([a], [c]), true)
  assert.equal(anInheritor([c], { privatePeerIds: [a] }).meet([c], [a]), false)
  assert.equal(anInheritor([b], { self: a }).meet([b]), false)
  assert.equal(
    anInheritor([b], { self: a }, true).meet([b]),
    true,
    'it has joined as a permissioned follower',
  )
})

test('a bootstrap peer has no access to a follower that has inherited its permissioning', () => {
  assert.deepEqual(anInheritor([a, c], {}, true).allowed(), [a, b])
})

test('every list allows a peer and makes it trusted; a delegation allows nobody', () => {
  const lists = [
    { allowlist: [c] },
    { privatePeerIds: [c] },
    { persistentPeers: [`/ip4/192.0.2.1/tcp/1/p2p/${c}`] },
  ]
  for (const list of lists) {
    const { sets, access, allowed } = aNode(list)
    sets.addDelegation(outsider, { validator: 0, until: Number.MAX_SAFE_INTEGER })
    assert.deepEqual(allowed(), [a, b, c])
    assert.deepEqual([access.isTrusted(c), access.isTrusted(d)], [true, false])
  }
  assert.equal(aNode({ isPermissioned: false }).allowed().length, 5)
})

test('an incoming validator is allowed at once, an outgoing one until ten minutes after its last block', () => {
  for (const blocksSince of [0, 100]) {
    const { sets, clock, allowed } = aNode()
    const next = setOf(1, [1, 0, 1])
    sets.advance(1, next, clock.ms)
    clock.ms += 2 * tenMinutes
    assert.deepEqual(allowed(), [a, b, c], 'it still has to sign block 2')
    for (let height = 2; height <= 2 + blocksSince; height++)
      sets.advance(height, next, clock.ms + height - 2)
    clock.ms += tenMinutes - 1
    assert.deepEqual(allowed(), [a, b, c])
    clock.ms += 1
    assert.deepEqual(allowed(), [a, c])
  }
})

test("the denials of f + 1 voting power end a former validator's ten minutes", () => {
  const { sets, clock, access, allowed } = aNode()
  const announce = (peers: readonly PeerId[], denied: readonly number[]) => {
    for (const peer of peers) access.denials.note(peer, denied)
    access.update()
  }
  const [four, withoutB] = [setOf(1, [1, 1, 1, 1]), setOf(2, [2, 0, 1, 1])]
  for (const height of [1, 2]) sets.advance(height, four, clock.ms)
  announce([a, c, d], [1])
  sets.advance(3, withoutB, clock.ms)
  access.update()
  assert.deepEqual(allowed(), [a, b, c, d], 'the chain may need its last votes')
  sets.advance(4, withoutB, clock.ms)
  access.update()
  assert.deepEqual(allowed(), [a, c, d])

  announce([a, d], [])
  announce([b, outsider], [1])
  assert.deepEqual(
    [allowed(), access.graceEndOf(b)],
    [[a, b, c, d], clock.ms + tenMinutes],
    'power 1 may be faulty',
  )
  announce([d], [1])
  access.forget(d)
  assert.deepEqual([allowed(), access.graceEndOf(b)], [[a, c, d], undefined])
  access.update([b])
  assert.deepEqual(allowed(), [a, c, d], 'its removal must not let it return through the allowlist')
})

test('a permissioned node that denies nobody follows f + 1 voting power, but not against its own key', () => {
  for (const [policy, expected] of [
    [{}, true],
    [{ self: b }, false],
    [{ isPermissioned: false }, false],
  ] as const) {
    const { sets, clock, access } = aNode(policy)
    for (const height of [1, 2]) sets.advance(height, setOf(1, [1, 1, 1, 1]), clock.ms)
    const isDeniedAfter = (peer: PeerId) => {
      access.denials.note(peer, [1])
      access.update()
      return access.isDenied(b)
    }
    assert.deepEqual([isDeniedAfter(a), isDeniedAfter(d), access.denials.notAdopted], [false, expected, []])
  }
})

test('only a permissioned node announces the validators that it denies', () => {
  for (const isPermissioned of [true, false]) {
    const { access } = aNode({ isPermissioned, denylist: [outsider, `${b}@company`, a] })
    const host = { agentVersion: '' }
    announceGuards(
      { host },
      () => access.guards,
      '1.0.0',
      true,
      () => access.denials.announcement,
    )
    assert.deepEqual(
      [denialsIn(host.agentVersion), versionIn(host.agentVersion)],
      [isPermissioned ? [0, 1, '1@company'] : [], '1.0.0'],
    )
  }
  for (const word of ['denies/', 'denies/x', 'expels/x', `denies/${'1,'.repeat(300)}`])
    assert.deepEqual(denialsIn(`diseq/1 ${word}`), [])
})

test('a node that replays the chain drops old validators only while a current peer has their blocks', () => {
  const { sets, access, allowed } = aNode()
  sets.prove(50, setOf(1, [0, 0, 1, 1]), 0)
  access.noteHeight(a, 90)
  access.noteHeight(c, 48)
  assert.deepEqual(allowed(), [a, b, c, d])
  access.noteHeight(c, 49)
  assert.deepEqual(allowed(), [c, d])
  access.forget(c)
  assert.deepEqual(allowed(), [a, b, c, d])
})

test('a link gives outgoing validators their ten minutes too', () => {
  const { sets, clock, access, allowed } = aNode()
  sets.prove(50, setOf(1, [0, 0, 1, 0]), 0)
  sets.prove(60, setOf(2, [0, 0, 0, 1]), clock.ms)
  access.noteHeight(d, 70)
  assert.deepEqual(allowed(), [c, d])
  clock.ms += tenMinutes
  assert.deepEqual(allowed(), [d])
})

test('refused peers are logged once each and at most ten a minute, and the last 16 are kept', () => {
  const lines: object[] = []
  const refusals = new Refusals({ info: (line: object) => lines.push(line) })
  for (let at = 0; at < 100; at++) refusals.note(`peer ${at >> 1}` as PeerId, '192.0.2.1', at)
  assert.deepEqual([lines.length, refusals.latest.length, refusals.latest[0]?.peer], [10, 16, 'peer 49'])
  refusals.note('peer 0' as PeerId, '192.0.2.1', 70_000)
  assert.equal(lines.length, 10)
  refusals.note('peer 49' as PeerId, '192.0.2.1', 70_000)
  assert.equal(lines.length, 11)
})
