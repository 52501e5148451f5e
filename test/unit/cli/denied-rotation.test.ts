// A denial covers a company's incoming keys, whatever the company has done to the requests, and nobody else's keys.
import assert from 'node:assert/strict'
import { readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { Accounts } from '../../../src/accounts/index.ts'
import {
  coverIncomingKeys,
  uncoverKeys,
  withPublished,
} from '../../../src/cli/commands/access/incoming-keys.ts'
import { denialNotes } from '../../../src/cli/commands/access/notes.ts'
import { meantPeer, peerOf } from '../../../src/cli/commands/access/peer-names.ts'
import { rowsOf } from '../../../src/cli/commands/status.ts'
import type { OwnNode } from '../../../src/cli/commands/validators/own-node.ts'
import { Client } from '../../../src/client/index.ts'
import { makeSet, setOfGenesis } from '../../../src/codec/index.ts'
import { sha256 } from '../../../src/crypto/native/index.ts'
import { readAccountsFile } from '../../../src/home/accounts-file.ts'
import { loadConfig } from '../../../src/home/config.ts'
import { readDenials } from '../../../src/home/denials-file.ts'
import { homePaths } from '../../../src/home/home-paths.ts'
import { peerIdOfHome } from '../../../src/home/keys.ts'
import { defaultTestnetOptions, makeTestnet } from '../../../src/home/testnet.ts'
import { encodeSignature, RequestBoard } from '../../../src/membership/board.ts'
import { approve } from '../../../src/membership/collect.ts'
import { requestFileOf } from '../../../src/membership/files.ts'
import { PeerAccess } from '../../../src/network/peers/access.ts'
import { IncomingValidators } from '../../../src/node/accounts/incoming-validators.ts'
import { openRequestsOf } from '../../../src/node/accounts/open-requests.ts'
import { type AccessView, accessView } from '../../../src/node/api/access-view.ts'
import { denialWarnings } from '../../../src/node/health/permissions-view.ts'
import { ValidatorSets } from '../../../src/replica/index.ts'
import type { SetRequest } from '../../../src/types/index.ts'
import { succeeds } from '../../support/backups.ts'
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
  const announced = new Map<number, number[]>()
  function apply(request: SetRequest) {
    stored.push({ from: 10 * request.number, set: setOf(request) })
    board.moveTo(stored.at(-1).set)
  }
  past.forEach(apply)
  function start() {
    const sets = new ValidatorSets(genesis, { final: 1_000, stored })
    const incoming = new IncomingValidators(paths.incoming, { genesis, sets, nowMs: () => nowMs })
    const signed = { incoming: () => [...incoming.open.keys()], signed: () => incoming.requests }
    const policy = {
      isPermissioned: true,
      accounts,
      ...lists,
      ...signed,
      denylist,
      ...listsInHome(),
      denials: readDenials(paths.denials),
    }
    const access = new PeerAccess(policy, sets, () => 1)
    for (const [validator, denied] of announced) access.noteDenials(idOf(validator), denied)
    const chain = { set: sets.newest.set, faultModel: genesis.faultModel, finalHeight: 1_000, time: nowMs }
    const requests = openRequestsOf(board.applicable, incoming.requests, chain, access)
    const network = { peerId: self, access, guards: access.guards, connections: () => [], refused: () => [] }
    const accessRecord = { lastSeen: { of: () => [] }, tokens: { refusals: [] } }
    const rest = { accounts, confirmed: { setNumberOf: () => 0 }, hasAllRequests: true }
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
    const peers = [peerOf(id, before)]
    peers.push(...coverIncomingKeys(home, peers, before).filter(({ peerId }) => peerId !== self))
    denylist = [...denylist, ...peers.map(({ peerId }) => peerId)]
    return denialNotes(peers, before, start().view).join('\n')
  }
  function allow(id: string) {
    uncoverKeys(home, [peerOf(id, undefined)], start().view)
    denylist = denylist.filter((each) => each !== id)
  }
  const denied = () => start().access.lists.denylist
  return { paths, announced, start, sign, publish, apply, deny, allow, denied }
}
type Node = ReturnType<typeof aNode>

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

/** Denies Dan, who then submits the request. */
function assertStaysOut(node: Node, request: SetRequest): void {
  assert.match(node.deny(), naming(request))
  assert.match(node.start().alarm, naming(request))
  assert.equal(node.start().access.allows(newKey), false)
  node.apply(request)
  const { access, alarm } = node.start()
  assert.equal(access.allows(newKey), false)
  assert.match(access.stateOfOwner(dansKey), /^(denied|left)$/)
  assert.match(alarm, /still have voting power/)
}

test("a denial covers the company's incoming keys, by their name, their owner or its removal", async (t) => {
  const owned = { allowlist: [`${newKey}@${dansKey}`] }
  for (const [request, lists] of [
    [withEntries(requestFrom(first, {}), asDan(4))],
    [joining, owned],
    [renaming],
  ]) {
    const node = aNode(t, lists)
    await node.sign(request)
    assertStaysOut(node, request)
  }
})

test('a signed file is covered, whichever of its signatures the company publishes', async (t) => {
  for (const signer of [dan, anna]) {
    const node = aNode(t, { persistentPeers: [`/ip4/127.0.0.1/tcp/1/p2p/${newKey}`] })
    await node.sign(renaming)
    node.publish(renaming, signer)
    assertStaysOut(node, renaming)
  }
})

test('a rotation is denied although the company has evicted its approval', (t) => {
  const node = aNode(t)
  node.publish(renaming, dan, ben, cleo)
  for (let at = 1; at <= 8; at++) node.publish({ ...removal, until: 10_000 + at }, dan)
  assertStaysOut(node, renaming)
})

test('a rotation that only release 0.8.0 would sign is denied', (t) => {
  for (const request of [withEntries(rotation, aValidator(5, 0)), { ...rotation, until: 9e15 }]) {
    const node = aNode(t)
    node.publish(request, dan, ben, cleo)
    assertStaysOut(node, request)
  }
})

test('a company that has left stays out, although a later file gives its key another name', async (t) => {
  const node = aNode(t, { past: [removal] })
  const back = { ...rotation, number: 2 }
  await node.sign(back)
  await node.sign({ ...renaming, number: 2, until: 20_000 })
  assertStaysOut(node, back)
})

test('a published removal does not hide a file that brings back former keys', async (t) => {
  const node = aNode(t, { past: [rotation] })
  const back = requestFrom(rotation, { [dan]: 1, 4: 0 })
  await node.sign(back)
  node.publish(requestFrom(rotation, { 4: 0 }), anna)
  assert.match(node.deny(newKey), naming(back))
  assert.deepEqual(node.denied(), [newKey, dansKey])
})

test('a signed file that only gives the company more power is named', async (t) => {
  const node = aNode(t)
  const raise = requestFrom(first, { [dan]: 3 })
  await node.sign(raise)
  assert.equal(node.start().incoming.open.size, 0)
  assert.match(node.deny(), naming(raise))
})

test('a file that was signed under release 0.8.0 may remove any validator', (t) => {
  const node = aNode(t)
  writeFileSync(
    node.paths.incoming,
    JSON.stringify([{ peerId: newKey, name: 'x', number: 1, until: 10_000 }]),
  )
  assert.match(
    node.deny(),
    new RegExp(`cannot be withdrawn: a file .*needs "diseq access deny ${newKey}"`, 's'),
  )
  assert.deepEqual(node.denied(), [dansKey, newKey])
})

test('decoys neither displace a rotation nor deny anybody', (t) => {
  const node = aNode(t)
  const decoys = Array.from({ length: 16 }, (_, at) => asDan(20 + at))
  node.publish(withEntries(removal, ...decoys), dan)
  for (let at = 0; at < 3; at++) node.publish(withEntries(removal, asDan(10 + at)), dan)
  node.publish(rotation, ben)
  assert.match(node.deny(), /further incoming keys/)
  assert.deepEqual(node.denied(), [dansKey])
  node.apply(rotation)
  assert.deepEqual(node.denied(), [dansKey, newKey])
  assert.equal(node.start().access.stateOfOwner(dansKey), 'denied')
  assert.deepEqual(node.start().access.deniedValidators, [dan, 4])
})

test('a request that gets its signatures after the denial admits nobody, and raises the alarm', async (t) => {
  const node = aNode(t)
  node.publish(rotation, dan)
  assert.doesNotMatch(node.deny(), /withdrawn/)
  assert.deepEqual(node.start().view.requests[0]?.deniedKeys, [newKey])
  await node.sign(rotation)
  assert.equal(node.start().access.allows(newKey), false)
  assert.match(node.start().alarm, naming(rotation))
  node.allow(newKey)
  assert.equal(node.start().access.allows(newKey), true)
})

test("another validator cannot use a denial to deny others' nodes", (t) => {
  const node = aNode(t, { persistentPeers: [`/ip4/127.0.0.1/tcp/1/p2p/${newKey}`] })
  node.publish(renaming, ben)
  node.deny()
  node.apply(removal)
  assert.equal(node.start().access.allows(newKey), true)
})

test("a rotation to the key of another company's node spares that node until it takes effect", async (t) => {
  for (const options of [{ allowlist: [`${newKey}@${idOf(anna)}`] }, { self: newKey }]) {
    const node = aNode(t, options)
    if (!options.self) await node.sign(rotation)
    node.publish(rotation, anna, ben, cleo)
    assert.match(node.deny(), naming(rotation))
    assert.match(node.start().alarm, naming(rotation))
    assert.deepEqual(node.denied(), [dansKey])
    node.apply(rotation)
    assert.equal(node.start().access.stateOfOwner(dansKey), 'denied')
  }
})

test('a node that does not know the request is told to deny a key that the signer spares', async (t) => {
  const lists = { allowlist: [`${newKey}@${idOf(ben)}`] }
  const [signer, other] = [aNode(t, lists), aNode(t, { ...lists, self: idOf(cleo) })]
  await signer.sign(rotation)
  const [, printed = ''] =
    /needs "diseq access deny (\w+)".*supersede the request before/.exec(signer.deny()) ?? []
  assert.equal(printed, newKey)
  for (const id of [dansKey, printed]) other.deny(id)
  other.apply(rotation)
  assert.equal(other.start().access.stateOfOwner(dansKey), 'denied')
})

test('a covered key that has joined for another company may get more power as the denied one leaves', async (t) => {
  const node = aNode(t)
  node.publish(rotation, dan)
  node.deny()
  node.apply(joining)
  await node.sign(requestFrom(joining, { [dan]: 0, 4: 2 }))
  assert.deepEqual([node.denied(), node.start().view.requests[0]?.deniedKeys], [[dansKey], []])
})

test("a newcomer joins, although the company has listed the newcomer's key as its own", async (t) => {
  const node = aNode(t)
  await node.sign(joining)
  node.publish(rotation, dan)
  node.deny()
  assert.equal(node.start().access.allows(newKey), true)
  node.apply(joining)
  node.apply(requestFrom(joining, { [dan]: 0 }))
  assert.deepEqual(node.denied(), [dansKey])
})

test("a denial spares another company's rotation, and a former key stands for no company", async (t) => {
  const node = aNode(t, { past: [rotation] })
  await node.sign(withEntries(requestFrom(rotation, { 4: 0 }), asDan(5)))
  node.deny()
  node.deny(idOf(ben))
  assert.deepEqual(node.denied(), [dansKey, idOf(ben)])
})

test("a later request replaces a stolen key, at its signers' nodes and at others", async (t) => {
  for (const isSigner of [true, false]) {
    const node = aNode(t)
    node.publish(withEntries(removal, asDan(9)), dan)
    node.deny()
    if (isSigner) await node.sign(rotation)
    assert.equal(node.start().access.allows(newKey), isSigner)
    node.apply(rotation)
    const { access, alarm } = node.start()
    assert.deepEqual([access.allows(newKey), access.stateOfOwner(dansKey), alarm], [true, 'validator', ''])
  }
})

test('a node whose denial has missed a key names it, once f + 1 voting power denies that key', (t) => {
  for (const request of [rotation, renaming]) {
    const [node, signer] = [aNode(t), aNode(t, { self: idOf(ben) })]
    signer.publish(request, ben, cleo, dan)
    for (const each of [node, signer]) {
      each.deny()
      each.apply(request)
    }
    const { deniedValidators } = signer.start().access
    node.announced.set(ben, deniedValidators).set(dan, deniedValidators)
    assert.equal(node.start().alarm, '', 'one validator may be faulty, and a former one has no power')
    assert(node.start().access.needsDenials, 'the signers may deny the key long after the change')
    node.announced.set(cleo, deniedValidators)
    assert.match(node.start().alarm, new RegExp(`^this node admits .* run "diseq access deny ${newKey}"$`))
    node.deny(newKey)
    assert.match(node.start().alarm, /^this node denies validators/)
    assert.equal(node.start().access.allows(newKey), false)
  }
})

test('no missed key is named after a stolen key is replaced, or on the word of a denied validator', (t) => {
  const node = aNode(t)
  node.deny()
  node.announced.set(ben, [dan, cleo]).set(dan, [cleo])
  assert.deepEqual(node.start().access.missedDenials, [])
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
  const text = `accounts:\n  second: { owner: ${dansKey}, read: all, peers: [${newKey}] }\n`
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

test('naming a denied company as the owner of its key does not release that key', async (t) => {
  const node = aCommandedNode(t)
  await node.sign(rotation)
  await node.run('deny', dansName)
  await assert.rejects(
    node.run('allow', newKey, '--of', dansKey),
    /name its owner once its request has taken effect/,
  )
  assertStaysOut(node, rotation)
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

test("removing a denied company's entry does not end its key's cover", async (t) => {
  for (const isEarly of [true, false]) {
    const node = aCommandedNode(t)
    await node.run('allow', newKey, '--of', dansName)
    node.publish(joining, dan)
    await node.run('deny', dansName)
    if (!isEarly) node.apply(joining)
    await node.run('remove', newKey)
    if (isEarly) node.apply(joining)
    assert.deepEqual([node.listsInHome().allowlist, node.denied()], [[], [dansKey, newKey]])
  }
})

test("removing a denied company's account does not end its key's cover", (t) => {
  const home = tempDir(t)
  const node = aNode(t, { home })
  node.publish(joining, dan)
  const { view } = node.start()
  const owner = { name: dansName, peerId: dansKey, state: 'validator' }
  const withAccount = { ...view, peers: [...view.peers, { peerId: newKey, reasons: ['account'], owner }] }
  coverIncomingKeys(home, [peerOf(dansKey, view)], withAccount)
  node.deny()
  node.apply(joining)
  assert.deepEqual(node.denied(), [dansKey, newKey])
})

test('a backup restores the covered keys, and has no file that release 0.8.0 would refuse', async (t) => {
  const node = aCommandedNode(t)
  node.publish(rotation, dan)
  await node.run('deny', dansName)
  t.mock.restoreAll()
  const [backup, home] = [join(tempDir(t), 'backup'), join(tempDir(t), 'home')]
  await succeeds('backup', backup, '--home', node.home)
  assert(!readdirSync(backup).includes('denials.json'))
  await succeeds('restore', backup, '--home', home)
  assert.deepEqual(readDenials(homePaths(home).denials), { [dansKey]: [newKey] })
})

test("a denial covers a request that has expired only by this node's clock", async (t) => {
  for (const isFile of [true, false]) {
    const home = tempDir(t)
    const node = aNode(t, { home, nowMs: rotation.until + 1_000 })
    if (isFile) await aNode(t, { home }).sign(rotation)
    else node.publish(rotation, ben, cleo, dan)
    assert.equal(node.start().incoming.open.size, 0)
    assertStaysOut(node, rotation)
  }
})

test('`keys --rotate` warns that waiting keys may be stolen too', async (t) => {
  const { home } = aCommandedNode(t)
  const rotate = () => succeeds('keys', '--rotate', '--name', 'dan', '--home', home)
  assert.doesNotMatch(await rotate(), /stolen/)
  assert.match(await rotate(), /waiting since .* stolen since, delete .*keys\/next and repeat/)
})

test("allowing a company's key only releases it, even after the company itself", async (t) => {
  const node = aCommandedNode(t)
  await node.sign(rotation)
  await node.run('deny', dansName)
  writeFileSync(node.paths.incoming, '[]')
  await node.run('allow', dansName)
  assert.match(await node.run('allow', newKey), /only released/)
  assert.deepEqual(
    [node.listsInHome(), readDenials(node.paths.denials)],
    [{ allowlist: [], denylist: [] }, {}],
  )
})

test('allowing a denied id that nothing covers lists it, as in release 0.8.0, and says so', async (t) => {
  const node = aCommandedNode(t)
  await node.run('deny', newKey)
  assert.match(await node.run('allow', newKey), /now on the allowlist, without an owner.* access remove /)
  assert.deepEqual(node.listsInHome(), { allowlist: [newKey], denylist: [] })
})

test('allowing a former validator that a decoy brings back says that it has no access', async (t) => {
  const node = aCommandedNode(t)
  const without = requestFrom(first, { [cleo]: 0 })
  node.apply(without)
  node.publish(requestFrom(without, { [cleo]: 1, [dan]: 0 }), dan)
  await node.run('deny', dansName)
  assert.match(await node.run('allow', idOf(cleo)), /only released/)
})

test("a decoy cannot give a denied key another company's name", async (t) => {
  const node = aCommandedNode(t)
  const { name } = aValidator(ben)
  node.publish(withEntries(requestFrom(first, { [ben]: 0 }), { ...aValidator(4), name }), dan)
  await node.run('deny', dansName, newKey)
  assert.doesNotMatch(await node.run('allow', name), new RegExp(newKey))
})

test('allowing a covered key releases it, and only a second command lists it', async (t) => {
  const node = aCommandedNode(t)
  node.publish(renaming, ben)
  await node.run('deny', dansName)
  assert.match(await node.run('allow', newKey), /only released from the denial/)
  assert.deepEqual([node.listsInHome().allowlist, readDenials(node.paths.denials)], [[], {}])
  assert.doesNotMatch(await node.run('allow', newKey), /only released/)
  assert.deepEqual(node.listsInHome().allowlist, [newKey])
})

test('allowing a name says that its incoming keys stay denied', async (t) => {
  const node = aCommandedNode(t)
  await node.sign(rotation)
  await node.run('deny', dansName)
  assert.match(await node.run('allow', dansName), new RegExp(`stay denied until .* allow ${newKey}"`))
})

test('undoing a denial releases its covered keys, and a damaged record leaves the denylist in force', (t) => {
  const node = aNode(t)
  node.publish(rotation, dan)
  node.deny()
  node.allow(dansKey)
  node.apply(rotation)
  assert.deepEqual([node.denied(), readDenials(node.paths.denials)], [[], {}])
  writeFileSync(node.paths.denials, '{"')
  node.deny(newKey)
  assert.deepEqual(node.denied(), [newKey])
})

test("a standby that lacks a denial does not cancel its validator's announcement", () => {
  const sets = new ValidatorSets(genesis)
  sets.prove(50, setOf(removal), 1)
  sets.addDelegation(newKey, { validator: anna, until: 9 })
  const access = new PeerAccess({ isPermissioned: true }, sets, () => 1)
  assert.notEqual(access.graceEndOf(dansKey), undefined)
  access.noteDenials(idOf(anna), [dan])
  access.noteDenials(newKey, [])
  assert.equal(access.graceEndOf(dansKey), undefined)
})

test("the command's own search keeps the node's requests, and is incomplete after pruning or a change", () => {
  const requests = [{ id: 'unlisted', mayHaveQuorum: false }]
  const view = { setNumber: 0, peers: [], requests } as unknown as AccessView
  const searched = (firstHeight: number, number: number) => {
    const own = { genesis, set: { ...first, number }, setFrom: 1, status: { firstHeight } } as OwnNode
    return withPublished(view, { own, applicable: [] })
  }
  assert.deepEqual(searched(1, 0), { ...view, hasAllRequests: true })
  assert.deepEqual([searched(9, 0).hasAllRequests, searched(1, 1).hasAllRequests], [false, false])
})

test("a decoy in a request does not keep the company's real key from being denied as a typo", () => {
  const meantIf = (...reasons: string[]) =>
    meantPeer('key1', { peers: [{ peerId: 'key2', reasons }], refusedPeers: [] } as unknown as AccessView)
  assert.equal(meantIf('incoming')?.peerId, 'key2')
  assert.equal(meantIf('denylist', 'incoming'), undefined)
})
