import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  type AttestRequest,
  decodeAttesters,
  decodeAttestReply,
  decodeAttestRequest,
  decodeBindingsAndLists,
  decodeKeptListsRequest,
  decodeRange,
  encodeAttesters,
  encodeAttestReply,
  encodeAttestRequest,
  encodeBindingsAndLists,
  encodeKeptListsRequest,
  encodeRange,
  maxAttestReplyBytes,
  maxAttestRequestBytes,
  maxKeptListsBytes,
} from '../../../../src/core/codec/index.ts'

const upTo = (count: number) => Array.from({ length: count }, (_, at) => at)
const cardOf = (validator: number, fill = 1) => ({
  validator,
  address: new Uint8Array(20).fill(fill),
  card: new Uint8Array(64).fill(2),
})
const attestationOf = (validator: number) => ({ ...cardOf(validator), signature: new Uint8Array(64).fill(3) })
const listOf = (listed: number, signed = 1) => ({
  height: 1,
  threshold: 1,
  attesters: upTo(listed).map((at) => ({ ...cardOf(at), power: 1 })),
  attestations: upTo(signed).map(attestationOf),
})
const batch = { kind: 'batch', namespace: 'ä', from: 1, to: 1_000, isForAll: false } as const

test('the largest values fit their limits, come back as they were, and have no other length', () => {
  const cards = upTo(1_024).flatMap((at) => [cardOf(at), cardOf(at, 2)])
  const request = [encodeAttestRequest, decodeAttestRequest, maxAttestRequestBytes] as const
  for (const [value, encode, decode, maxBytes] of [
    [{ kind: 'block', height: 2 ** 40, isForAll: true }, ...request],
    [batch, ...request],
    [{ kind: 'attesters', height: 1, cards }, ...request],
    [{ from: 0, skip: 8, cards }, encodeKeptListsRequest, decodeKeptListsRequest, maxAttestRequestBytes],
    [
      { attestations: upTo(1_024).map(attestationOf), declined: upTo(1_024) },
      encodeAttestReply,
      decodeAttestReply,
      maxAttestReplyBytes,
    ],
    [
      { cards, lists: Array(8).fill(listOf(256, 1_024)) },
      encodeBindingsAndLists,
      decodeBindingsAndLists,
      maxKeptListsBytes,
    ],
    [
      { namespace: 'a'.repeat(64), from: 7, to: 7, count: 0, root: 'ab'.repeat(32) },
      encodeRange,
      decodeRange,
      117,
    ],
  ] as const) {
    const bytes = encode(value as never)
    assert(bytes.length <= maxBytes)
    assert.deepEqual(decode(bytes), { ok: true, value })
    for (const wrong of [bytes.subarray(0, -1), Buffer.concat([bytes, Buffer.of(0)])])
      assert.equal(decode(wrong).ok, false)
  }
})

test('too many, doubled or unsorted validators are refused', () => {
  for (const places of [upTo(1_025), [1, 1], [2, 1]])
    for (const reply of [
      { attestations: places.map(attestationOf), declined: [] },
      { attestations: [], declined: places },
    ])
      assert.equal(decodeAttestReply(encodeAttestReply(reply)).ok, false)
})

test('three cards of a validator, unsorted ones, the address 0, a list of 257 and nine lists are refused', () => {
  for (const wrong of [
    { cards: [1, 2, 3].map((fill) => cardOf(0, fill)) },
    { cards: [cardOf(0), cardOf(0)] },
    { cards: [cardOf(1), cardOf(0, 2)] },
    { cards: [cardOf(0, 0)] },
    { lists: [listOf(257)] },
    { lists: Array(9).fill(listOf(1)) },
  ])
    assert.equal(decodeBindingsAndLists(encodeBindingsAndLists({ cards: [], lists: [], ...wrong })).ok, false)
})

test('a request names blocks from 1 on, and at most 1,000', () => {
  const wrong: AttestRequest[] = [
    { kind: 'block', height: 0, isForAll: false },
    { kind: 'attesters', height: 0, cards: [] },
    ...[
      { from: 0, to: 1 },
      { from: 2, to: 1 },
      { to: 1_001 },
      { namespace: '' },
      { namespace: 'a'.repeat(65) },
    ].map((change) => ({ ...batch, ...change })),
  ]
  for (const bytes of [
    ...wrong.map(encodeAttestRequest),
    Uint8Array.of(1, 0, 0, 0, 0, 0, 0, 0, 1, 2),
    Uint8Array.of(4),
  ])
    assert.equal(decodeAttestRequest(bytes).ok, false)
})

test("a contract's list has each address once, with the sum of its power", () => {
  const entry = (fill: number, power: number) => ({ address: new Uint8Array(20).fill(fill), power })
  const bytes = encodeAttesters({ height: 5, threshold: 4 }, [entry(2, 1), entry(1, 2), entry(2, 3)])
  assert.deepEqual(decodeAttesters(bytes), {
    ok: true,
    value: { height: 5, threshold: 4, attesters: [entry(1, 2), entry(2, 4)] },
  })
  for (const wrong of [
    bytes.subarray(0, -1),
    bytes.subarray(0, 15),
    Buffer.concat([bytes, bytes.subarray(-28)]),
  ])
    assert.equal(decodeAttesters(wrong).ok, false)
})
