// Entries with and without an owner, and the incoming validators of a signed request (protocol C9 and C10).
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { Accounts, tokenHashOf } from '../../../../../src/state/accounts/index.ts'
import { encodeSetRequest, makeSet, setOfGenesis } from '../../../../../src/core/codec/index.ts'
import { createSigner, sha256, signingInput } from '../../../../../src/core/crypto/native/index.ts'
import { makeGenesis } from '../../../../../src/state/home/genesis.ts'
import { randomKeys } from '../../../../../src/state/home/keys.ts'
import { checkValidatorRecord, validatorRecordOf } from '../../../../../src/state/home/validator-record.ts'
import { PeerAccess } from '../../../../../src/node/network/peers/access.ts'
import { Confirmation } from '../../../../../src/node/network/peers/confirmation.ts'
import { IncomingValidators } from '../../../../../src/node/process/accounts/incoming-validators.ts'
import { watchOwnRemoval } from '../../../../../src/node/process/accounts/outgoing.ts'
import { denialWarnings } from '../../../../../src/node/process/health/permissions-view.ts'
import { entryWarnings } from '../../../../../src/node/process/health/refused-entries.ts'
import { ValidatorSets } from '../../../../../src/node/replica/index.ts'
import { tempDir } from '../../../../support/scope.ts'

const companies = ['anna', 'ben', 'dan', 'dan', 'second', 'follower'].map((name) => {
  const keys = randomKeys()
  const text = JSON.stringify(validatorRecordOf(keys, { name, power: 1 }))
  return { keys, source: name, text, validator: checkValidatorRecord(text, name) }
})
const [anna, ben, dan, newDan, second, follower] = companies.map(({ validator }) => validator.peerId)
const genesis = makeGenesis({
  chainId: 'test',
  eraBlocks: 0,
  records: companies.slice(0, 3),
  faultModel: 'byzantine',
  time: 0,
})
const setOf = (number: number, powers: readonly number[]) => {
  const validators = powers.map((power, at) => ({ ...companies[at].validator, power }))
  return makeSet({ ...setOfGenesis(genesis), number, validators }, sha256)
}
const [rotated, withoutDan, withNamesake] = [
  setOf(1, [1, 1, 0, 1]),
  setOf(1, [1, 1, 0]),
  setOf(2, [1, 1, 0, 1]),
]
const tenMinutes = 600_000
const token = `diseq_${'a'.repeat(43)}`

/** Anna's closed node. Dan owns the listed peer `second`, and an account with a token and the peer `follower`. */
function aNode(
  t: TestContext,
  { sets = new ValidatorSets(genesis), folder = tempDir(t), owner = dan, persistentPeers = [] } = {},
) {
  const state = { nowMs: 1_000 * tenMinutes, final: 0, blockTime: 1_000 * tenMinutes }
  const nowMs = () => state.nowMs
  const handler = {
    heightWindow: () => state,
    lastBlockTime: () => state.blockTime,
    status: () => ({ holding: { height: 1 } }),
  }
  const confirmation = new Confirmation({ self: anna, sets, handler, wallClock: nowMs })
  const accounts = new Accounts()
  accounts.replace({
    accounts: { app: { owner, read: 'all', tokens: [tokenHashOf(token)], peers: [follower] } },
  })
  const incoming = new IncomingValidators(join(folder, 'incoming.json'), { genesis, sets, nowMs })
  const policy = {
    ...{ isPermissioned: true, isClosed: true, accounts, allowlist: [`${second}@${owner}`] },
    persistentPeers,
    privatePeerIds: [second],
    incoming,
  }
  const access = new PeerAccess(policy, sets, nowMs, confirmation)
  accounts.stateOfOwner = (each) => access.stateOfOwner(each)
  const rightOf = (peer: string) => {
    access.update()
    return !access.allows(peer) ? 'refused' : access.withholdsFrom(peer) ? 'connects' : 'reads'
  }
  const caller = accounts.callerOf(`Bearer ${token}`)
  const rights = () => [
    rightOf(second),
    rightOf(follower),
    caller.allows('all') ? 'reads' : caller.deny('all').code,
  ]
  const warnings = () => {
    const network = { peerId: anna, access, guards: access.guards }
    const sources = { network, sets, accounts }
    return [...denialWarnings(sources), ...entryWarnings(sources)].map(
      ({ code, reason }) => `${code}: ${reason}`,
    )
  }
  return {
    sets,
    state,
    confirmation,
    accounts,
    access,
    incoming,
    folder,
    rightOf,
    rights,
    warnings,
  }
}

const admitted = ['reads', 'reads', 'reads']
const ended = ['refused', 'refused', 'unauthorized']

test('owned entries end with the block that removes their owner, and a namesake does not revive them', (t) => {
  const { sets, accounts, rights, warnings } = aNode(t)
  assert.deepEqual(rights(), admitted)
  let changes = 0
  sets.onSuccession(() => changes++)
  sets.advance(1, withoutDan)
  assert.deepEqual([rights(), changes, accounts.ofPeer(follower)], [ended, 1, undefined])
  sets.advance(2, withNamesake)
  assert.deepEqual([rights(), warnings()], [ended, []])
})

test("an outgoing validator's sentry relays until that validator's last block, unless it is denied", (t) => {
  for (const denylist of [[], [dan]]) {
    const { sets, access, rightOf } = aNode(t, { persistentPeers: [`/ip4/192.0.2.1/tcp/1/p2p/${second}`] })
    access.update(undefined, denylist)
    sets.advance(1, withoutDan)
    assert.equal(rightOf(second), denylist.length === 0 ? 'reads' : 'refused')
    const stamps = [access.stamp]
    sets.onSuccession(() => stamps.push(access.stamp))
    sets.advance(2, withoutDan)
    assert.deepEqual([rightOf(second), new Set(stamps).size], ['refused', 2])
  }
})

test('owned entries follow a rotation from blocks, links and stored sets, and the denial of the latest keys', (t) => {
  const [byBlocks, byLinks] = [new ValidatorSets(genesis), new ValidatorSets(genesis)]
  byBlocks.advance(1, rotated)
  byLinks.prove(50, rotated)
  const pruned = new ValidatorSets(genesis, {
    final: 900,
    stored: [{ from: 800, set: rotated }],
    served: [{ from: 3, set: rotated }],
  })
  for (const sets of [byBlocks, byLinks, pruned]) {
    const { access, rights, warnings } = aNode(t, { sets })
    access.update(undefined, [dan])
    assert.deepEqual([rights(), warnings()], [admitted, []])
    access.update(undefined, [newDan])
    assert.deepEqual(rights(), ended)
    assert.match(warnings().join(), /^validator-denied: .*: dan$/)
  }
})

test('a node that lacks the deciding sets admits no owned entry', (t) => {
  const checkpoint = { height: 90, from: 60, set: withNamesake }
  const afterGap = aNode(t, { sets: new ValidatorSets(genesis, { checkpoint }) })
  const beforeOwner = aNode(t, { owner: newDan })
  for (const { rights } of [afterGap, beforeOwner])
    assert.deepEqual(rights(), ['refused', 'refused', 'not-ready'])
  beforeOwner.sets.prove(50, rotated)
  assert.deepEqual(beforeOwner.rights(), admitted)
})

test('a block from before the start confirms no owner, and a confirmation lasts for ten minutes', (t) => {
  const { state, confirmation, rights } = aNode(t)
  const waiting = ['connects', 'connects', 'not-ready']
  state.blockTime -= 1
  assert.deepEqual(rights(), waiting)
  confirmation.noteHeight(dan, 0)
  assert.deepEqual(rights(), waiting)
  confirmation.noteHeight(ben, 0)
  assert.deepEqual(rights(), admitted)
  state.nowMs += tenMinutes
  assert.deepEqual(rights(), waiting)
})

test("the operator's own entries need no chain", (t) => {
  const { sets, state, rights } = aNode(t, { owner: 'self' })
  state.blockTime = 0
  sets.prove(50, setOf(1, [0, 1, 1]))
  assert.deepEqual(rights(), admitted)
})

test('a closed node refuses every entry without an owner, and names it', (t) => {
  const { access, accounts, rights, warnings } = aNode(t)
  accounts.replace({ accounts: { app: { read: 'all', tokens: [tokenHashOf(token)], peers: [follower] } } })
  for (const allowlist of [[second], []]) {
    access.update(allowlist)
    assert.deepEqual(rights(), ['refused', 'refused', 'not-ready'])
    assert.match(warnings().join(), new RegExp(`until they have an owner: peer ${second}, account app$`))
  }
})

test("an entry for a validator's key ends with that key, unless it names an owner", (t) => {
  for (const next of [rotated, withoutDan]) {
    const { sets, access, warnings } = aNode(t)
    const isListedAs = (entry: string) => {
      access.update([`${second}@self`, entry])
      return access.listed.has(dan)
    }
    assert.equal(isListedAs(dan), true)
    for (const height of [1, 2]) sets.advance(height, next)
    assert.deepEqual([isListedAs(dan), warnings()], [false, []])
    assert.equal(isListedAs(`${dan}@self`), true)
    assert.match(warnings().join(), /^former-validator-allowed: .*: dan$/)
  }
})

test("a removed validator's node serves its own peers and clients no messages, until a peer keeps it as a follower", async (t) => {
  const { sets, accounts, access, rights } = aNode(t, { owner: 'self' })
  const [store, listeners] = [{ tip: { height: 0 }, readHeader: async () => ({ header: { time: 5 } }) }, []]
  const replica = { head: { state: { height: 0, time: 0 } }, onFinal: (listener) => listeners.push(listener) }
  const home = { sets, store, role: { keys: companies[0].validator } }
  const rightsAfter = (height: number, time: number) => {
    sets.advance(height, setOf(1, [0, 1, 1]))
    ;[store.tip.height, replica.head.state] = [height, { height, time }]
    for (const listener of listeners) listener({ final: { block: { header: { height, time } } } })
    return rights()
  }
  await watchOwnRemoval(home, replica, accounts, access)
  const outgoing = ['connects', 'connects', 'not-ready']
  assert.deepEqual([rightsAfter(1, 4), rightsAfter(2, 5)], [admitted, outgoing])
  assert.equal(accounts.callerOf(`Bearer ${token}`).allows('monitoring'), true)
  assert.deepEqual(rightsAfter(3, 5 + tenMinutes), outgoing)
  const [restarted, open] = [new Accounts(), new Accounts()]
  await watchOwnRemoval(home, replica, restarted, { guards: { isPermissioned: true, isClosed: false } })
  const guards = { isPermissioned: false }
  await watchOwnRemoval(home, replica, open, { guards })
  assert.deepEqual([restarted.isOutgoing, open.isOutgoing], [true, false])
  guards.isPermissioned = true
  open.recheck()
  assert.equal(open.isOutgoing, true, 'without a further block')
  assert.deepEqual([rightsAfter(4, 2 * tenMinutes), restarted.isOutgoing], [admitted, false])
})

test('a removed validator that is only permissioned serves no peer without an owner, except a sentry', () => {
  const accounts = Object.assign(new Accounts(), { isOutgoing: true })
  const lists = { allowlist: [follower, ben], persistentPeers: [`/ip4/192.0.2.1/tcp/1/p2p/${second}`] }
  const access = new PeerAccess(
    { isPermissioned: true, accounts, ...lists },
    new ValidatorSets(genesis),
    () => 0,
  )
  assert.deepEqual(
    [follower, second, ben].filter((peer) => access.withholdsFrom(peer)),
    [follower],
  )
})

function aRequest(until: number, signer = 0, number = 1) {
  const { protocol, eraBlocks, limits, validators } = setOf(number, [1, 1, 1, 1])
  const bytes = encodeSetRequest({ number, until, protocol, eraBlocks, limits, validators })
  const input = signingInput({ kind: 'set-approval', genesisHash: genesis.hash, bytes })
  return [bytes, createSigner(companies[signer].keys.votingSeed).sign(input)] as const
}

test('a signed request admits its incoming validator until it expires, also after a restart', async (t) => {
  const first = aNode(t)
  const until = first.state.nowMs + 1_000
  assert.equal(first.rightOf(newDan), 'refused')
  assert.deepEqual(await first.incoming.admit(...aRequest(until), 0), { peers: [newDan] })
  await first.incoming.admit(...aRequest(until - 500), 0)
  const { state, access, rightOf } = aNode(t, { folder: first.folder })
  state.nowMs = until
  assert.equal(rightOf(newDan), 'reads')
  access.update(undefined, [newDan])
  assert.equal(rightOf(newDan), 'refused')
  access.update(undefined, [])
  state.nowMs += 1
  assert.equal(rightOf(newDan), 'refused')
})

test('a rival request ends the admission, and a node that may have missed one withholds messages', async (t) => {
  const { sets, state, incoming, rightOf } = aNode(t)
  await incoming.admit(...aRequest(state.nowMs + 9 * tenMinutes), 0)
  state.nowMs += tenMinutes
  assert.equal(rightOf(newDan), 'connects')
  sets.prove(50, withoutDan)
  assert.equal(rightOf(newDan), 'refused')
})

test("only the own validator's signature of a possible request admits anybody", async (t) => {
  const { state, incoming } = aNode(t)
  const results = [
    await incoming.admit(...aRequest(state.nowMs, 1), 0),
    await incoming.admit(...aRequest(state.nowMs), undefined),
    await incoming.admit(...aRequest(state.nowMs - 1), 0),
    await incoming.admit(...aRequest(state.nowMs, 0, 2), 0),
  ]
  assert.deepEqual(results.flatMap(Object.keys), Array(4).fill('refusal'))
  assert.equal(incoming.open.size, 0)
})
