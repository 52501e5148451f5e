// A denial covers a company's rotation under another name, however the others have signed it.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { incomingKeysOf, withPublished } from '../../../src/cli/commands/access/incoming-keys.ts'
import { denialNotes } from '../../../src/cli/commands/access/notes.ts'
import { peerOf } from '../../../src/cli/commands/access/peer-names.ts'
import type { OwnNode } from '../../../src/cli/commands/validators/own-node.ts'
import { setOfGenesis } from '../../../src/codec/index.ts'
import { encodeSignature, RequestBoard } from '../../../src/membership/board.ts'
import { approve } from '../../../src/membership/collect.ts'
import { type RequestFile, requestFileOf } from '../../../src/membership/files.ts'
import { IncomingValidators } from '../../../src/node/accounts/incoming-validators.ts'
import { openRequestsOf } from '../../../src/node/accounts/open-requests.ts'
import type { AccessView } from '../../../src/node/status/access-view.ts'
import { ValidatorSets } from '../../../src/replica/index.ts'
import { tempDir } from '../../support/scope.ts'
import { aValidator, genesisOf, requestFrom, votingSeedOf } from '../../support/set-changes.ts'

const genesis = genesisOf([4, 2, 1])
const set = setOfGenesis(genesis)
const [anna, ben, dan] = [0, 1, 2]
const [dansKey, newKey] = [aValidator(dan).peerId, aValidator(3).peerId]
const fileOf = (powers: Record<number, number>, until = 10_000) =>
  requestFileOf(genesis.hash, requestFrom(set, powers, { until }))
const rotation = fileOf({ [dan]: 0, 3: 1 })
const joining = fileOf({ 3: 1 }, 20_000)

/** Anna's node, which restarts before she denies Dan. */
function aNode(t: TestContext) {
  const path = join(tempDir(t), 'incoming.json')
  const board = new RequestBoard(genesis, set)
  const incoming = () =>
    new IncomingValidators(path, { genesis, sets: new ValidatorSets(genesis), nowMs: () => 1_000 })
  async function sign(file: RequestFile) {
    const signature = approve(file, anna, votingSeedOf(anna))
    assert(signature.kind === 'approval')
    assert('peers' in (await incoming().admit(file.bytes, signature.approval.signature, anna)))
  }
  async function publish(file: RequestFile, ...signers: number[]) {
    for (const each of signers) board.add(encodeSignature(file, approve(file, each, votingSeedOf(each))))
    if (signers.includes(anna)) await sign(file)
  }
  function deny() {
    const chain = { set, faultModel: genesis.faultModel, finalHeight: 0, time: 1_000 }
    const view = {
      ...{ accounts: [], refusedPeers: [], anonymousPeers: { reads: [] }, hasAllRequests: true },
      validators: set.validators,
      peers: [
        { ...aValidator(dan), reasons: ['validator'], owner: null, reads: [] },
        { ...aValidator(3), reasons: ['incoming'], owner: null, reads: [] },
      ],
      requests: openRequestsOf(board.applicable, incoming().open, chain, (peer) => peer === dansKey),
    } as unknown as AccessView
    const company = peerOf(dansKey, view)
    const keys = incomingKeysOf([company], view, aValidator(anna).peerId)
    const notes = denialNotes([company, ...keys], view, view).join('\n')
    return { keys: keys.map(({ peerId }) => peerId), notes }
  }
  return { path, board, sign, publish, deny }
}

function assertDenied({ keys, notes }: { keys: string[]; notes: string }, id = rotation.hash): void {
  assert.deepEqual(keys, [newKey])
  assert.match(notes, new RegExp(`cannot be withdrawn: ${id} `))
  assert.match(notes, new RegExp(`run "diseq access allow ${newKey}"`))
}

test('a rotation that the others have signed as a file is denied, published or not', async (t) => {
  const node = aNode(t)
  await node.sign(rotation)
  assertDenied(node.deny())
  await node.publish(rotation, dan)
  assertDenied(node.deny())
})

test('a rotation is denied although the company has evicted its approval', async (t) => {
  const node = aNode(t)
  await node.publish(rotation, dan, anna, ben)
  for (let at = 1; at <= 8; at++) await node.publish(fileOf({ [ben]: 1 }, 10_000 + at), dan)
  assert.equal(node.board.requests.find(({ file }) => file.hash === rotation.hash)?.signatures.length, 2)
  assertDenied(node.deny())
})

test('a second request for the same key does not hide a rotation that was signed as a file', async (t) => {
  const node = aNode(t)
  await node.sign(rotation)
  await node.publish(joining, anna)
  assertDenied(node.deny(), joining.hash)
})

test('a file that was signed under release 0.8.0 may remove any validator', (t) => {
  const node = aNode(t)
  writeFileSync(node.path, JSON.stringify([{ peerId: newKey, name: 'other', number: 1, until: 10_000 }]))
  assertDenied(node.deny(), 'a file')
})

test('a rotation that only release 0.8.0 would sign is denied', async (t) => {
  for (const file of [fileOf({ [dan]: 0, 3: 1, 4: 0 }), fileOf({ [dan]: 0, 3: 1 }, 9e15)]) {
    const node = aNode(t)
    for (const each of [anna, dan])
      node.board.add(encodeSignature(file, approve(file, each, votingSeedOf(each))))
    assertDenied(node.deny(), file.hash)
  }
})

test("the command's own search keeps the node's requests, and is incomplete after pruning or a change", () => {
  const requests = [{ id: 'unlisted', signers: [dansKey], mayHaveQuorum: false }]
  const view = { setNumber: 0, peers: [], requests } as unknown as AccessView
  const searched = (firstHeight: number, number: number) => {
    const own = { genesis, set: { ...set, number }, setFrom: 1, status: { firstHeight } } as OwnNode
    return withPublished(view, { own, applicable: [] })
  }
  assert.deepEqual(searched(1, 0), { ...view, hasAllRequests: true })
  assert.deepEqual([searched(9, 0).hasAllRequests, searched(1, 1).hasAllRequests], [false, false])
})

test("a denial spares a newcomer and another company's rotation, as a file or published", async (t) => {
  for (const file of [joining, fileOf({ [ben]: 0, 3: 2 })]) {
    const node = aNode(t)
    await node.sign(file)
    assert.deepEqual(node.deny().keys, [])
    await node.publish(file, dan, anna)
    assert.deepEqual(node.deny().keys, [])
  }
})

test('a published request does not hide a file that brings back a former key, although it lists that key', () => {
  const former = aValidator(3, 0)
  const later = { ...set, validators: [...set.validators, former] }
  const file = requestFileOf(genesis.hash, requestFrom(later, { [dan]: 0 }))
  const signatures = [approve(file, anna, votingSeedOf(anna))]
  const signed = { ...former, number: 1, until: 10_000, id: rotation.hash, signer: anna, outgoing: [dansKey] }
  const views = openRequestsOf(
    [{ file, state: 'open', summary: '', signatures }],
    new Map([[newKey, signed]]),
    { set: later, faultModel: genesis.faultModel, finalHeight: 0, time: 1_000 },
    () => false,
  )
  assert.deepEqual(
    views.map(({ id }) => id),
    [rotation.hash, file.hash],
  )
})
