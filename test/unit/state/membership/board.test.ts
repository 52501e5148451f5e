import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeSetChange, setOfGenesis } from '../../../../src/core/codec/index.ts'
import {
  approvalsPerValidator,
  budgetPerValidator,
  encodeSignature,
  messagesOf,
  RequestBoard,
} from '../../../../src/state/membership/board.ts'
import { approve, signerOf, signReadiness } from '../../../../src/state/membership/collect.ts'
import { type RequestFile, requestFileOf } from '../../../../src/state/membership/files.ts'
import { progressOf } from '../../../../src/state/membership/progress.ts'
import { Random } from '../../../../src/simulation/world/random.ts'
import { junkEntries } from '../../../support/consortium/dishonest-proposer.ts'
import { testSeed } from '../../../support/seed.ts'
import {
  aValidator,
  blockIdAt,
  genesisOf,
  requestFrom,
  signedChange,
  votingSeedOf,
} from '../../../support/set-changes.ts'

const genesis = genesisOf([1, 1, 1, 1])
const set = setOfGenesis(genesis)
const fileOf = (...args: [Record<number, number>, Parameters<typeof requestFrom>[2]?]) =>
  requestFileOf(genesis.hash, requestFrom(set, ...args))
const joining = fileOf({ 4: 1 })
const padded = (entries: number, until: number) =>
  fileOf({}, { until, validators: [...set.validators, ...junkEntries(entries, 0)] })
const approval = (file: RequestFile, index: number, person = index) =>
  encodeSignature(file, approve(file, index, votingSeedOf(person)))
const ready = (height: number, validator = 4, person = validator) =>
  encodeSignature(
    joining,
    signReadiness(
      joining,
      { validator, time: 5_000, height, blockId: blockIdAt(height) },
      votingSeedOf(person),
    ),
  )

function boardOf(messages: readonly Uint8Array[], at = set): RequestBoard {
  const board = new RequestBoard(genesis, at)
  for (const data of messages) board.add(data)
  return board
}

const signersOn = ({ requests }: RequestBoard) =>
  Object.fromEntries(requests.map(({ file, signatures }) => [file.hash, signatures.map(signerOf).sort()]))

test('each approval opens its request by itself, and counts once', () => {
  const board = boardOf([2, 1, 2].map((index) => approval(joining, index)))
  assert.deepEqual(signersOn(board), { [joining.hash]: [1, 2] })
})

test('only what a current validator has signed for the next set of this chain counts', () => {
  const otherKey = { ...joining.request, validators: joining.request.validators.with(0, aValidator(9)) }
  const stolenSeat = requestFileOf(genesis.hash, otherKey)
  const junk = [
    new Uint8Array(),
    approval(joining, 1).subarray(0, -1),
    approval(joining, 1, 9),
    approval(joining, 4),
    approval(stolenSeat, 0, 9),
    approval(stolenSeat, 1),
    approval(fileOf({ 4: 1 }, { number: 2 }), 1),
    approval(requestFileOf(genesisOf([1, 2]).hash, joining.request), 1),
    encodeSetChange(signedChange({ request: joining.request, genesisHash: genesis.hash, approvals: [0, 1] })),
    encodeSetChange({ requestBytes: joining.bytes, approvals: [], ready: [] }),
    ready(4),
  ]
  assert.deepEqual(boardOf(junk).requests, [])
  assert.deepEqual(signersOn(boardOf([...junk, approval(joining, 1), ...junk.slice(0, -1)])), {
    [joining.hash]: [1],
  })
  const afterLeaving = { ...set, validators: set.validators.with(1, aValidator(1, 0)) }
  assert.deepEqual(boardOf([approval(joining, 1)], afterLeaving).requests, [])
})

test("a validator's rivals displace only its own approvals, in any order and with any replay", () => {
  const rivals = Array.from({ length: 3 * approvalsPerValidator }, (_, at) =>
    fileOf({ 3: 2 }, { until: 20_000 + at }),
  )
  const messages = [approval(joining, 0), approval(joining, 3), ...rivals.map((file) => approval(file, 3))]
  const kept = rivals.slice(-approvalsPerValidator).map(({ hash }) => [hash, [3]])
  const random = new Random(testSeed)
  for (let round = 0; round < 3; round++)
    assert.deepEqual(signersOn(boardOf(random.shuffle([...messages, ...messages]))), {
      [joining.hash]: [0],
      ...Object.fromEntries(kept),
    })
})

test("an incoming validator's latest confirmation counts, until it is outdated", () => {
  const approvals = [0, 1, 2].map((index) => approval(joining, index))
  const [request] = boardOf([...approvals, ready(9), ready(4), ready(20, 4, 9), ready(20, 3)]).requests
  assert(request !== undefined)
  const now = {
    set: { ...set, eraBlocks: 11 },
    faultModel: 'byzantine',
    finalHeight: 18,
    time: 5_000,
  } as const
  const at = (changes: object) => progressOf(joining, request.signatures, { ...now, ...changes })
  assert.deepEqual(
    at({}).change.ready.map(({ height }) => height),
    [9],
  )
  assert.equal(at({}).isComplete, true)
  for (const later of [{ finalHeight: 19 }, { time: 3_605_001 }])
    assert.deepEqual([at(later).unready, at(later).isComplete], [[4], false])
})

test('a protocol upgrade is complete only when every validator that stays has signed', () => {
  const file = fileOf({}, { protocol: 2 })
  const signatures = [0, 1, 2, 3].map((index) => approve(file, index, votingSeedOf(index)))
  const now = { set, faultModel: 'byzantine', finalHeight: 1, time: 0 } as const
  assert.deepEqual(progressOf(file, signatures.slice(1), now).upgradeBlockers, [0])
  assert.deepEqual(
    [1, 0].map((from) => progressOf(file, signatures.slice(from), now).isComplete),
    [false, true],
  )
})

test('a change of the set closes every request, and a replay reopens none', () => {
  const rival = fileOf({ 3: 0 })
  const board = boardOf([approval(rival, 0), approval(joining, 1)])
  board.moveTo({ ...set, number: 1, validators: joining.request.validators })
  board.add(approval(rival, 0))
  assert.deepEqual(
    board.requests.map(({ file, state }) => [file.hash, state]),
    [
      [joining.hash, 'applied'],
      [rival.hash, 'superseded'],
    ],
  )
})

test("a node's list is not trusted: its hashes are recomputed, and forged signatures dropped", () => {
  const listed = (data: Uint8Array) => signersOn(boardOf(messagesOf(Buffer.from(data).toString('base64'))))
  const signed = signedChange({ request: joining.request, genesisHash: genesis.hash, approvals: [0, 1] })
  assert.deepEqual(listed(encodeSetChange(signed)), { [joining.hash]: [0, 1] })
  assert.deepEqual([listed(approval(joining, 1, 2)), listed(new Uint8Array(9))], [{}, {}])
})

test('a request with hidden entries is not listed, and only its real signer is named', () => {
  const padded = fileOf({ 0: 2, 4: 0 })
  const board = boardOf([approval(padded, 3), approval(padded, 1, 9), approval(joining, 0)])
  assert.deepEqual([signersOn(board), board.junkSigners], [{ [joining.hash]: [0] }, [3]])
  board.moveTo({ ...set, number: 1 })
  assert.deepEqual(board.junkSigners, [])
})

test('requests with hidden entries displace no listed one', () => {
  const padded = Array.from({ length: 2 * approvalsPerValidator }, (_, at) =>
    fileOf({ 0: 2, 4: 0 }, { until: 20_000 + at }),
  )
  const board = boardOf([joining, ...padded].map((file) => approval(file, 3)))
  assert.deepEqual(signersOn(board), { [joining.hash]: [3] })
})

test('a synchronous chain has no requests', () => {
  const board = new RequestBoard({ ...genesis, faultModel: 'synchronous' }, set)
  board.add(approval(joining, 1))
  assert.deepEqual([board.requests, board.junkSigners], [[], []])
})

test("copies of a signed message are not examined again, and a validator's budget limits only its own requests", () => {
  const costMax = budgetPerValidator / approvalsPerValidator
  const large = approval(padded(costMax - 5, 1), 3)
  const board = boardOf([large, ...[2, 3, 4, 5, 6, 7, 8].map((until) => approval(padded(costMax, until), 3))])
  const { version } = board
  board.add(large)
  assert.equal(board.version, version)
  const opens = (index: number, until: number) =>
    board.add(approval(fileOf({ 0: 2 }, { until }), index)) !== undefined
  assert.deepEqual(
    [1, 2, 3, 4, 5].map((until) => opens(3, until)),
    [true, true, true, true, false],
  )
  const spent = board.version
  assert.equal(opens(3, 6), false)
  assert.equal(board.version, spent)
  assert.deepEqual([opens(0, 7), opens(3, 7)], [true, true], 'signing an open request is free')
  board.moveTo({ ...set, number: 1 })
  assert(board.add(approval(fileOf({ 0: 2 }, { number: 2 }), 3)))
})
