// A name denies a company's keys and their rotations, an id denies one key, and neither denies anybody else's.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { Accounts } from '../../../src/state/accounts/index.ts'
import { meantPeer } from '../../../src/cli/commands/access/peer-names.ts'
import { denial } from '../../../src/cli/commands/access/revoke.ts'
import { rowsOf } from '../../../src/cli/commands/status.ts'
import { requireNoDeniedName, requireSameCompany } from '../../../src/cli/commands/validators/consequences.ts'
import type { OwnNode } from '../../../src/cli/commands/validators/own-node.ts'
import { Client } from '../../../src/client/index.ts'
import { makeSet, setOfGenesis } from '../../../src/core/codec/index.ts'
import { sha256 } from '../../../src/core/crypto/native/index.ts'
import { readAccountsFile } from '../../../src/state/home/accounts-file.ts'
import { loadConfig } from '../../../src/state/home/config.ts'
import { readDenials } from '../../../src/state/home/denials-file.ts'
import { homePaths } from '../../../src/state/home/home-paths.ts'
import { peerIdOfHome } from '../../../src/state/home/keys.ts'
import { defaultTestnetOptions, makeTestnet } from '../../../src/state/home/testnet.ts'
import { encodeSignature, RequestBoard } from '../../../src/state/membership/board.ts'
import { approve } from '../../../src/state/membership/collect.ts'
import { requestFileOf } from '../../../src/state/membership/files.ts'
import { PeerAccess } from '../../../src/node/network/peers/access.ts'
import type { AnnouncedDenial } from '../../../src/node/network/ports.ts'
import { IncomingValidators } from '../../../src/node/process/accounts/incoming-validators.ts'
import { openRequestsOf } from '../../../src/node/process/accounts/open-requests.ts'
import { type AccessView, accessView } from '../../../src/node/process/api/access-view.ts'
import { denialWarnings, permissionsStatus } from '../../../src/node/process/health/permissions-view.ts'
import { ValidatorSets } from '../../../src/node/replica/index.ts'
import type { SetRequest } from '../../../src/core/types/index.ts'
import { refuses, succeeds } from '../../support/backups.ts'
import { tempDir } from '../../support/scope.ts'
import { aValidator, genesisOf, requestFrom, votingSeedOf } from '../../support/set-changes.ts'

const genesis = genesisOf([1, 1, 1, 1])
const first = setOfGenesis(genesis)
const [anna, ben, cleo, dan] = [0, 1, 2, 3]
const idOf = (person: number) => aValidator(person).peerId
const [dansKey, newKey] = [idOf(dan), idOf(4)]
const fileOf = (request: SetRequest) => requestFileOf(genesis.hash, request)
const withEntries = (request: SetRequest, ...entries: object[]) =>
  ({ ...request, validators: [...request.validators, ...entries] }) as SetRequest
const asDan = (person: number) => ({ ...aValidator(person), name: aValidator(dan).name })
const removal = requestFrom(first, { [dan]: 0 })
const rotation = withEntries(removal, asDan(4))
const renaming = requestFrom(first, { [dan]: 0, 4: 1 })
const joining = requestFrom(first, { 4: 1 }, { until: 20_000 })
const setOf = (request: SetRequest) => makeSet({ ...first, ...request }, sha256)

/** A node of Anna's, which restarts before each step but keeps its files and the chain. */
function aNode(
  t: TestContext,
  {
    self = idOf(anna),
    past = [] as SetRequest[],
    home = tempDir(t),
    listsInHome = () => ({}),
    nowMs = 1,
    accounts = new Accounts(),
    ...lists
  } = {},
) {
  const paths = homePaths(home)
  const stored = []
  const board = new RequestBoard(genesis, first)
  let denylist: string[] = []
  /** The validators that each validator announces as denied. */
  const announced = new Map<number, AnnouncedDenial[]>()
  const saved = {}
  function apply(request: SetRequest) {
    stored.push({ from: 10 * request.number, set: setOf(request) })
    board.moveTo(stored.at(-1).set)
  }
  past.forEach(apply)
  function start() {
    const sets = new ValidatorSets(genesis, { final: 1_000, stored })
    const incoming = new IncomingValidators(paths.incoming, { genesis, sets, nowMs: () => nowMs })
    const policy = {
      isPermissioned: true,
      accounts,
      ...lists,
      incoming,
      denylist,
      ...listsInHome(),
      recordedKeys: readDenials(paths.denials),
      announcements: { saved, save: (latest) => Object.assign(saved, latest) },
    }
    const access = new PeerAccess(policy, sets, () => 1)
    for (const [validator, denied] of announced) access.denials.note(idOf(validator), denied)
    access.update()
    const chain = { set: sets.newest.set, faultModel: genesis.faultModel, finalHeight: 1_000, time: nowMs }
    const requests = openRequestsOf(board.open, incoming.requests, chain, access.denials)
    const network = { peerId: self, access, guards: access.guards, connections: () => [], refused: () => [] }
    const accessRecord = { lastSeen: { of: () => [] }, tokens: { refusals: [] } }
    const rest = { accounts, hasAllRequests: true }
    const view = accessView({ network, sets, incoming, requests, accessRecord, ...rest }, 1)
    return { incoming, access, view, alarm: denialWarnings({ network, sets }, requests)[0]?.reason ?? '' }
  }
  async function sign(request: SetRequest) {
    const file = fileOf(request)
    const { approval } = approve(file, anna, votingSeedOf(anna))
    assert('peers' in (await start().incoming.admit(file.bytes, approval.signature, anna)))
  }
  function publish(request: SetRequest, ...signers: number[]) {
    const file = fileOf(request)
    for (const each of signers) board.add(encodeSignature(file, approve(file, each, votingSeedOf(each))))
  }
  function deny(id = dansKey): string {
    const before = start().view
    const edit = denial([id], { home, self, view: before, isStopped: false, owner: undefined })
    denylist = edit.change({ allowlist: [], denylist }).denylist
    return edit.notes(before, start().view).join('\n')
  }
  const denied = () => start().access.lists.denylist
  return { paths, announced, start, sign, publish, apply, deny, denied }
}

/** A node whose lists the real `diseq access` edits. `onRequest` runs before it answers each request for its view. */
function aCommandedNode(t: TestContext) {
  const folder = join(tempDir(t), 'net')
  makeTestnet(folder, defaultTestnetOptions, Date.now())
  const home = join(folder, 'node0')
  function listsInHome() {
    const { allowlist, denylist } = loadConfig({ home, env: {} })
    return { allowlist, denylist }
  }
  const node = aNode(t, { home, listsInHome })
  // A mock of an earlier node's mock would outlast the test, and other files share this process.
  t.mock.restoreAll()
  const onRequest = t.mock.fn()
  t.mock.method(Client.prototype, 'status', async () => ({ peerId: peerIdOfHome(home), isReady: true }))
  t.mock.method(globalThis, 'fetch', async () => {
    onRequest()
    return Response.json(node.start().view)
  })
  const run = (...args: string[]) => succeeds('access', ...args, '--home', home)
  return { ...node, home, listsInHome, onRequest, run }
}
const dansName = aValidator(dan).name

const naming = (request: SetRequest) => new RegExp(`cannot be withdrawn: .*${fileOf(request).hash} `)

test('a name denies the keys of its rotations, whenever it is denied and whatever the node has seen', async (t) => {
  const again = withEntries(requestFrom(rotation, { 4: 0 }), asDan(5))
  for (const knownCount of [0, 1, 2]) {
    const node = aCommandedNode(t)
    for (const request of [rotation, again].slice(0, knownCount)) node.apply(request)
    await node.run('deny', dansName)
    for (const request of [rotation, again].slice(knownCount)) node.apply(request)
    const { access, alarm } = node.start()
    assert.deepEqual(new Set(node.denied()), new Set([dansKey, newKey, idOf(5)]))
    assert.deepEqual(
      [access.stateOfOwner(dansKey), access.denials.announcement],
      ['denied', [dan, 4, 5, '3@company', '4@company', '5@company']],
    )
    assert.match(alarm, /still have voting power/)
  }
})

test('a name denies no key of another name, of a later request, or beyond sets that the node lacks', (t) => {
  const namesake = withEntries({ ...removal, number: 2 }, asDan(4))
  for (const past of [[renaming], [removal, namesake], [namesake]]) {
    const node = aNode(t, { past, listsInHome: () => ({ denylist: [`${dansKey}@company`] }) })
    assert.deepEqual(node.denied(), [dansKey])
  }
})

test('a name denies the present validator, and no earlier company of that name', async (t) => {
  const node = aCommandedNode(t)
  const namesake = withEntries({ ...removal, number: 2 }, asDan(4))
  for (const request of [removal, namesake]) node.apply(request)
  await node.run('deny', dansName)
  assert.deepEqual(node.denied(), [newKey])
  node.apply(withEntries({ ...namesake, number: 3 }, asDan(5)))
  await assert.rejects(node.run('deny', dansName), /several validators have the name/)
})

test("a signed rotation of a denied name admits nobody, and is named, but another's node keeps its access", async (t) => {
  const node = aCommandedNode(t)
  await node.sign(rotation)
  assert.match(await node.run('deny', dansName), naming(rotation))
  assert.match(node.start().alarm, naming(rotation))
  assert.equal(node.start().access.allows(newKey), false)
  await node.run('allow', newKey, '--of', aValidator(ben).name)
  assert.equal(node.start().access.allows(newKey), true)
})

test('an id denies one key, which suspends what it owns until a rotation replaces it', async (t) => {
  const node = aCommandedNode(t)
  assert.match(await node.run('deny', dansKey), /This denies one key/)
  await node.sign(rotation)
  assert.deepEqual(
    [node.start().access.allows(newKey), node.start().access.stateOfOwner(dansKey)],
    [true, 'denied'],
  )
  node.apply(rotation)
  const { access, alarm } = node.start()
  assert.deepEqual([access.allows(newKey), access.stateOfOwner(dansKey), alarm], [true, 'validator', ''])
})

test('no new key is signed for a denied name, and the refusal names the steps for a stolen key', async (t) => {
  const node = aCommandedNode(t)
  const check = async (request: SetRequest) => {
    const status = permissionsStatus({
      network: { access: node.start().access, permissions: () => undefined },
    })
    requireNoDeniedName(fileOf(request), { set: first, status } as OwnNode)
  }
  await node.run('deny', dansName)
  await assert.rejects(
    check(rotation),
    new RegExp(`"diseq access deny ${dansKey}" and then "diseq access allow`),
  )
  for (const request of [removal, renaming]) await check(request)
  await node.run('deny', dansKey)
  assert.match(await node.run('allow', dansName), /stays denied by its id/)
  assert.deepEqual(node.listsInHome(), { allowlist: [], denylist: [dansKey] })
  await check(rotation)
})

test("no namesake inherits a validator's entries, unless its key has signed or is denied", async (t) => {
  const node = aCommandedNode(t)
  const check = (request: SetRequest, ...signers: number[]) =>
    requireSameCompany(fileOf(request), { set: first, address: 'http://127.0.0.1:1' } as OwnNode, signers)
  await check(rotation, anna)
  await node.run('allow', idOf(5), '--of', dansName)
  await assert.rejects(
    check(rotation, anna, ben),
    new RegExp(`would inherit .*"diseq access deny ${dansKey}"`),
  )
  await check(rotation, anna, dan)
  await check(renaming, anna)
  await node.run('deny', dansKey)
  await check(rotation, anna)
  node.onRequest.mock.mockImplementation(() => assert.fail('the route is out of reach'))
  await assert.rejects(check(rotation, anna), /does not say whether .* node\.token with --token-file/)
  await check(rotation, anna, dan)
})

test("allowing a company's name releases all its keys, and allowing an id only that key", async (t) => {
  for (const [word, denylist] of [
    [dansName, []],
    [newKey, [dansKey]],
  ] as const) {
    const node = aCommandedNode(t)
    await node.run('deny', dansName)
    node.apply(rotation)
    await node.run('allow', word)
    assert.deepEqual(node.listsInHome(), { allowlist: [], denylist })
  }
})

test("allowing a company's name does not let in its stolen key", async (t) => {
  const node = aCommandedNode(t)
  await node.run('deny', dansKey)
  assert.match(await node.run('allow', dansName).catch(String), new RegExp(`pass its id: ${dansKey}`))
  assert.deepEqual(node.listsInHome(), { allowlist: [], denylist: [dansKey] })
})

test("a backup without keys passes a company's denial on", async (t) => {
  const node = aCommandedNode(t)
  await node.run('deny', dansName)
  t.mock.restoreAll()
  const [backup, home] = [join(tempDir(t), 'backup'), join(tempDir(t), 'home')]
  await succeeds('backup', backup, '--no-keys', '--home', node.home)
  await succeeds('restore', backup, '--home', home)
  assert.deepEqual(loadConfig({ home, env: {} }).denylist, [`${dansKey}@company`])
})

test('the keys that release 0.9.0 recorded with a denial stay denied, until they are allowed', async (t) => {
  const node = aCommandedNode(t)
  await node.run('deny', dansKey)
  writeFileSync(node.paths.denials, JSON.stringify({ [dansKey]: [newKey, idOf(5)] }))
  assert.deepEqual(node.denied(), [dansKey])
  node.apply(renaming)
  assert.deepEqual(node.denied(), [dansKey, newKey])
  await assert.rejects(node.run('allow', newKey, '--of', 'self'), /--of lifts no denial/)
  await node.run('allow', newKey)
  assert.deepEqual([node.listsInHome(), node.denied()], [{ allowlist: [], denylist: [dansKey] }, [dansKey]])
  assert.deepEqual(readDenials(node.paths.denials), { [dansKey]: [idOf(5)] })
})

test('a node follows the denial of a key by f + 1 voting power, also after a restart, and does not echo it', (t) => {
  const home = tempDir(t)
  const node = aNode(t, { home, past: [renaming] })
  node.deny()
  node.announced.set(ben, [dan, 4]).set(dan, [4])
  assert.equal(
    node.start().access.allows(newKey),
    true,
    'one validator may be faulty, and a former one has no power',
  )
  node.announced.set(cleo, [dan, 4])
  assert.deepEqual(
    [node.start().access.allows(newKey), node.start().access.denials.announcement],
    [false, [dan]],
  )
  node.announced.clear()
  assert.equal(node.start().access.allows(newKey), false)
  node.announced.set(cleo, [dan])
  assert.equal(node.start().access.allows(newKey), true)
})

test("a node that has missed a company's denial follows f + 1 voting power against its new keys too", async (t) => {
  for (const [announcements, isExpelled] of [
    [[[dan], [dan]], false],
    [[[dan], [dan, '3@company']], false],
    [
      [
        [dan, '3@company'],
        [dan, '3@company'],
      ],
      true,
    ],
  ] as const) {
    const node = aNode(t)
    await node.sign(rotation)
    node.announced.set(ben, announcements[0]).set(cleo, announcements[1])
    const { access } = node.start()
    assert.deepEqual(
      [access.allows(dansKey), access.allows(newKey), access.denials.names, access.denials.announcement],
      [false, !isExpelled, isExpelled ? [dansName] : [], []],
    )
    // The others have not announced the new key yet.
    node.apply(rotation)
    assert.equal(node.start().access.allows(newKey), !isExpelled)
  }
})

test('announced denials never cost a node its quorum', (t) => {
  const node = aNode(t, { past: [renaming] })
  node.deny()
  node.announced.set(anna, [cleo, 4]).set(ben, [cleo, 4])
  assert.deepEqual(node.denied(), [dansKey, idOf(cleo)])
  assert.match(
    node.start().alarm,
    new RegExp(`^this node admits .* no quorum.* "diseq access deny ${newKey}"`),
  )
})

test('a signed file that only gives the company more power is named', async (t) => {
  const node = aNode(t)
  const raise = requestFrom(first, { [dan]: 3 })
  await node.sign(raise)
  assert.equal(node.start().incoming.open.size, 0)
  assert.match(node.deny(), naming(raise))
})

test('no missed key is named after a stolen key is replaced, or on the word of a denied validator', (t) => {
  const node = aNode(t)
  node.deny()
  node.announced.set(ben, [dan, cleo]).set(dan, [cleo])
  assert.deepEqual(node.start().access.denials.notAdopted, [])
  node.announced.set(ben, [dan]).set(cleo, [dan])
  node.apply(rotation)
  assert.deepEqual([node.start().access.allows(newKey), node.start().alarm], [true, ''])
})

const namesSuccessor = new RegExp(
  `is not denied, and succeeds the denied .* run "diseq access deny ${newKey}"`,
)

test('`deny` names the successor of a validator that has left, or that leaves while it waits', async (t) => {
  for (const request of [rotation, renaming, removal])
    for (const isLate of [true, false]) {
      const node = aCommandedNode(t)
      if (isLate) node.apply(request)
      else node.onRequest.mock.mockImplementationOnce(() => node.apply(request), 1)
      assert.equal(namesSuccessor.test(await node.run('deny', dansKey)), request !== removal)
      assert.deepEqual(node.denied(), [dansKey])
    }
})

test('the status names the latest successor, without an alarm, until it is denied', (t) => {
  const node = aNode(t)
  node.deny()
  const renamed = withEntries(removal, { ...aValidator(5), name: 'other' })
  node.apply(renamed)
  node.apply(withEntries(requestFrom(renamed, { 4: 0 }), aValidator(4)))
  const status = {
    validator: null,
    finalHeight: 0,
    pool: { sizeBytes: 0 },
    alarms: [],
    warnings: [],
    signing: {},
  }
  const rows = () => rowsOf(status, node.start().view).filter(([label]) => label === 'successor')
  assert.deepEqual([rows().length, node.start().alarm], [1, ''])
  assert.match(rows()[0][1], namesSuccessor)
  node.deny(newKey)
  assert.deepEqual(rows(), [])
})

test("a company's node that has become a validator is its successor, also if it has an account", (t) => {
  const accounts = new Accounts()
  const text = `accounts:\n  second: { owner: ${dansKey}, bytesPerDay: 1GB, read: all, peers: [${newKey}] }\n`
  accounts.replace(readAccountsFile(text, 'accounts.yaml'))
  const node = aNode(t, { accounts })
  node.apply(joining)
  assert.match(node.deny(), namesSuccessor)
  node.apply(requestFrom(joining, { [dan]: 0 }))
  assert.deepEqual(
    node.start().view.successors.map(({ peerId }) => peerId),
    [newKey],
  )
})

test('the entry of a successor is not removed until the successor is denied', async (t) => {
  const node = aCommandedNode(t)
  await node.run('allow', newKey, '--of', dansName)
  node.apply(joining)
  await node.run('deny', dansName)
  await assert.rejects(node.run('remove', newKey), namesSuccessor)
  await node.run('deny', newKey)
  await node.run('remove', newKey)
})

test('a node with an older database keeps the files that it has signed since', async (t) => {
  const [home, past] = [tempDir(t), [requestFrom(first, { [ben]: 2 })]]
  const later = withEntries(requestFrom(past[0], { [dan]: 0 }), asDan(4))
  await aNode(t, { home, past }).sign(later)
  await aNode(t, { home }).sign(withEntries(requestFrom(first, {}), aValidator(5)))
  assert.deepEqual([...aNode(t, { home, past }).start().incoming.open.keys()], [newKey])
})

test('`keys --rotate` refuses waiting keys, which may be stolen too', async (t) => {
  const { home } = aCommandedNode(t)
  const naming = ['keys', '--name', 'dan', '--home']
  const votingKeyIn = (output: string) => /"votingKey": ?"(\w+)"/.exec(output)?.[1] ?? assert.fail(output)
  const votingKey = votingKeyIn(await succeeds(...naming, home, '--rotate'))
  await refuses(/keys\/next: new keys have been waiting since .* stolen/, ...naming, home, '--rotate')
  assert.equal(votingKeyIn(await succeeds(...naming, join(home, 'keys/next'))), votingKey)
})

test('allowing a denied id that nothing covers lists it, as in release 0.8.0, and says so', async (t) => {
  const node = aCommandedNode(t)
  await node.run('deny', newKey)
  assert.match(await node.run('allow', newKey), /now on the allowlist, without an owner.* access remove /)
  assert.deepEqual(node.listsInHome(), { allowlist: [newKey], denylist: [] })
})

test("a decoy cannot give a denied key another company's name", async (t) => {
  const node = aCommandedNode(t)
  const { name } = aValidator(ben)
  node.publish(withEntries(requestFrom(first, { [ben]: 0 }), { ...aValidator(4), name }), dan)
  await node.run('deny', dansName, newKey)
  assert.doesNotMatch(await node.run('allow', name), new RegExp(newKey))
})

test("a standby that lacks a denial does not cancel its validator's announcement", () => {
  const sets = new ValidatorSets(genesis)
  sets.prove(50, setOf(removal), 1)
  sets.addDelegation(newKey, { validator: anna, until: 9 })
  const access = new PeerAccess({ isPermissioned: true }, sets, () => 1)
  assert.notEqual(access.graceEndOf(dansKey), undefined)
  access.denials.note(idOf(anna), [dan])
  access.denials.note(newKey, [])
  access.update()
  assert.equal(access.graceEndOf(dansKey), undefined)
})

test("a decoy in a request does not keep the company's real key from being denied as a typo", () => {
  const meantIf = (...reasons: string[]) =>
    meantPeer('key1', { peers: [{ peerId: 'key2', reasons }], refusedPeers: [] } as unknown as AccessView)
  assert.equal(meantIf('incoming')?.peerId, 'key2')
  assert.equal(meantIf('denylist', 'incoming'), undefined)
})

test('a former validator joins the allowlist only with --of', async (t) => {
  const node = aCommandedNode(t)
  node.apply(removal)
  await node.run('deny', dansKey)
  await node.run('allow', dansKey)
  for (const word of [dansKey, dansName])
    await assert.rejects(node.run('allow', word), /is a former validator, .* pass --of self/)
  assert.deepEqual(node.listsInHome(), { allowlist: [], denylist: [] })
  await node.run('allow', dansKey, '--of', 'self')
  assert.deepEqual(node.listsInHome().allowlist, [`${dansKey}@self`])
})
