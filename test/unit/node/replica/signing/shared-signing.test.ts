// What a node makes of its remote signer's answers, and what it reports to the signer.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Frame } from '../../../../../src/core/codec/index.ts'
import { requestOf, type Unsigned } from '../../../../../src/node/replica/signing/own-statements.ts'
import { SharedSigning } from '../../../../../src/node/replica/signing/shared-signing.ts'
import type { SigningRequest } from '../../../../../src/state/storage/index.ts'
import {
  aPoolCommitment,
  aProposal,
  aVote,
  blockX,
  blockY,
  signatureOf,
} from '../../../state/storage/signing/signing-fixture.ts'

const self = 2
const silent = () => undefined
const signed = (request: SigningRequest) => ({
  ...request,
  signature: signatureOf(request.kind, request.bytes),
})
const notarize = (height: number, blockId = blockX): Unsigned => ({
  kind: 'vote',
  body: { kind: 'notarize', height, view: 0, blockId },
})
const frameOf = (item: Unsigned): Frame => ({
  kind: 'vote',
  vote: { ...item.body, validator: self, signature: signed(requestOf(item)).signature },
})

/** A node whose signer signs everything, unless the test replaces a method. `calls` lists its other calls. */
function aNode(entries: readonly SigningRequest[] = []) {
  const calls: unknown[][] = []
  const listed =
    (name: string) =>
    async (...args: unknown[]) =>
      void calls.push([name, ...args])
  const signer = {
    state: { number: 7, firstHeight: 3, votedHeight: 0, blockVoteHeight: 0 },
    sign: async (requests: readonly SigningRequest[]) =>
      requests.map((each) => ({ signature: signed(each).signature })),
    ...Object.fromEntries(
      ['reportSeen', 'finishRecovery', 'discardCommitment', 'settle'].map((name) => [name, listed(name)]),
    ),
  }
  const sets = { indexOf: () => self, provenFrom: 0 }
  const log = { debug: silent, info: silent, warn: silent, error: silent }
  const signing = new SharedSigning({ signer, sets, log, entriesMax: 9, entries: entries.map(signed) })
  return { signing, signer, sets, calls }
}

test("each statement gets its own signature, and a refused one the signer's earlier statement or nothing", async () => {
  const { signing, signer } = aNode()
  const [first, earlier, last] = [notarize(5), notarize(6, blockY), notarize(8)]
  signer.sign = async () => [
    { signature: signed(requestOf(first)).signature },
    { refused: 'second-in-view', signed: signed(requestOf(earlier)) },
    { refused: 'forgotten' },
    { signature: signed(requestOf(last)).signature },
  ]
  const wanted = [first, notarize(6), notarize(7), last]
  assert.deepEqual(await signing.signAll(wanted), [first, earlier, last].map(frameOf))
  assert.deepEqual(
    await signing.signAll(wanted),
    [first, last].map(frameOf),
    'the earlier one was sent already',
  )
  for (const sign of [async () => [], () => Promise.reject(new Error('refused'))]) {
    signer.sign = sign
    assert.deepEqual(await signing.signAll(wanted), [])
  }
})

test("the signer's latest block is unseen unless this node requested the vote for it", async () => {
  const { signing, signer } = aNode()
  await signing.signAll([notarize(5)])
  const unseenAt = (blockVoteHeight: number) => {
    Object.assign(signer.state, { blockVoteHeight })
    return signing.unseenBlockHeight
  }
  assert.deepEqual([0, 5, 6].map(unseenAt), [0, 0, 6])
})

test('an earlier commitment is sent every time, and an earlier proposal never, because its block is missing', async () => {
  for (const [request, kinds] of [
    [aPoolCommitment(5), ['pool-commitment']],
    [aProposal(5, 0), []],
  ] as const) {
    const { signing, signer } = aNode()
    signer.sign = async () => [{ refused: 'second-in-view', signed: signed(request) }]
    for (const _ of [1, 2])
      assert.deepEqual(
        (await signing.signAll([notarize(5)])).map(({ kind }) => kind),
        kinds,
      )
  }
})

test('a signature that the signer did not give to this node is reported once, from a frame or a final block', async () => {
  const { signing, calls } = aNode()
  await signing.signAll([notarize(5)])
  for (const item of [notarize(5), notarize(5, blockY), notarize(5, blockY)]) signing.notice(frameOf(item))
  assert.deepEqual(calls.splice(0), [
    ['reportSeen', { signed: [signed(aVote('notarize', 5, 0, blockY))], isEvidence: false }],
  ])

  const finalize = signed(aVote('finalize', 6, 0))
  const signatures = [{ validator: self, signature: finalize.signature }]
  const finalization = { kind: 'finalization', height: 6, view: 0, blockId: blockX, signatures }
  signing.onFinal({
    height: 6,
    messages: [],
    final: { finalization, block: { header: { leader: 0 }, commitments: [] } },
  })
  assert.deepEqual(calls.splice(0), [
    ['settle', 6],
    ['reportSeen', { signed: [finalize], isEvidence: false }],
  ])

  const [first, second] = [blockX, blockY].map((blockId) => signed(aVote('notarize', 2, 0, blockId)))
  signing.notice({ kind: 'evidence', evidence: { validator: self, height: 2, first, second } })
  assert.deepEqual(calls, [['reportSeen', { signed: [first, second], isEvidence: true }]])
})

test('signatures that turn up in a gap close it, with those on disk, and a notarized own block is signed again', async () => {
  const { signing, signer, calls } = aNode()
  signer.state.gap = { name: 'gap' }
  signing.notice(frameOf(notarize(5)))
  assert.deepEqual(
    calls.splice(0),
    [['reportSeen', { signed: [signed(aVote('notarize', 5, 0))], isEvidence: false }]],
    'the signer may have closed the gap since its last reply',
  )
  const block = (id: string, view: number, signature = new Uint8Array(64)) => ({
    kind: 'block',
    block: { id, header: { height: 5, view, leader: self }, signature, commitments: [] },
  })
  const onDisk = signed(aProposal(5, 2, blockX))
  const saved = [
    ...[block(blockX, 0), block(blockY, 1), block(blockX, 2, onDisk.signature)],
    {
      kind: 'certificate',
      certificate: { kind: 'notarization', height: 5, view: 0, blockId: blockX, signatures: [] },
    },
  ]
  await signing.finishRecovery({ name: 'gap', from: 8, isSure: true, saved })
  await signing.finishRecovery({ name: 'gap', from: 5, isSure: false, saved })
  await signing.finishRecovery({ name: 'another', from: 5, isSure: false })
  assert.deepEqual(
    calls.map(([, end]) => end),
    [
      { name: 'gap', from: 8 },
      { name: 'gap', from: 5, held: [signed(aVote('notarize', 5, 0)), onDisk], again: [aProposal(5, 0)] },
      { name: 'another', from: 5, held: [], again: [] },
    ],
  )
  assert.deepEqual(
    signing.earlier(5).map(({ signature }) => signature),
    [signed(aProposal(5, 0)).signature],
  )
})

test('a recovery fails if the signer cannot end it', async () => {
  const { signing, signer } = aNode()
  signer.finishRecovery = () => Promise.reject(new Error('closed'))
  await assert.rejects(signing.finishRecovery({ name: 'gap', from: 8, isSure: true }), /closed/)
})

test('a commitment stays among the earlier signatures until the signer has discarded it', async () => {
  const { signing, signer } = aNode([aPoolCommitment(5), aVote('notarize', 5, 0), aPoolCommitment(6)])
  const kindsAfter = async (discardCommitment: () => Promise<void>) => {
    Object.assign(signer, { discardCommitment })
    await signing.discardCommitment(signed(aPoolCommitment(5)).signature)
    return signing.earlier(5).map(({ subject }) => subject.kind)
  }
  assert.deepEqual(await kindsAfter(() => Promise.reject(new Error('too early'))), [
    'pool-commitment',
    'notarize',
  ])
  assert.deepEqual(await kindsAfter(async () => {}), ['notarize'])
})

test("the node reports its signer's state, and the higher of its first height and the proven one", () => {
  const { signing, signer, sets } = aNode()
  assert.deepEqual(
    [signing.number, signing.firstHeight, signing.votedHeight, signing.signerState],
    [7, 3, 0, undefined],
  )
  sets.provenFrom = 4
  Object.assign(signer.state, { votedHeight: 5, halted: 'exported', isBehindAnother: true })
  assert.deepEqual([signing.firstHeight, signing.votedHeight, signing.halted], [4, 5, 'exported'])
  assert.equal(signing.signerState, 'stands-by')
  signer.state.isRecordOld = true
  assert.equal(signing.signerState, 'record-older')
  signer.unreachableReason = 'timed out'
  assert.equal(signing.signerState, 'signer-away')
})
