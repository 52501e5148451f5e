import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  ByteWriter,
  bytesToHex,
  decodeBatch,
  decodeBatchMessage,
  decodeMessage,
  decodePoolCommitment,
  defaultLimits,
  encodeBatchBody,
  encodeMessage,
  encodePoolCommitmentBody,
  hexToBytes,
  highestLimits,
  isListable,
  messageIdOf,
  messagesOfBatch,
  sizeInBatch,
} from '../../../../src/core/codec/index.ts'
import { sha256, sha256Hex, sha256OfAll } from '../../../../src/core/crypto/native/index.ts'
import type { BatchId, Message } from '../../../../src/core/types/index.ts'
import { fc } from '../../../support/fast-check.ts'

const author = 'ab'.repeat(32)
const signature = new Uint8Array(64)
const context = { limits: defaultLimits, sha256 }
const plain: Message = { data: Uint8Array.of(1, 2, 3), timestamp: 7 }

test('messages have the bytes that the protocol states', () => {
  assert.equal(bytesToHex(encodeMessage(plain)), '00000000070000000301 0203'.replaceAll(' ', ''))
  const full = { ...plain, namespace: 'né', expiresAt: 300 }
  assert.equal(bytesToHex(encodeMessage(full)), `0300000007036ec3a9000000000000012c00000003010203`)
})

test('a message comes back as it went in, and no other bytes say the same', () => {
  for (const message of [
    plain,
    { ...plain, namespace: 'x' },
    { ...plain, expiresAt: 0 },
    { data: new Uint8Array(0), timestamp: 0 },
  ]) {
    const bytes = encodeMessage(message)
    assert.deepEqual(decodeMessage(bytes, defaultLimits), { ok: true, value: message })
    assert.equal(decodeMessage(bytes.subarray(0, -1), defaultLimits).ok, false)
    assert.equal(decodeMessage(Uint8Array.of(...bytes, 0), defaultLimits).ok, false)
  }
  assert.equal(
    decodeMessage(hexToBytes('04000000070000000301 0203'.replaceAll(' ', '')), defaultLimits).ok,
    false,
  )
  assert.equal(
    decodeMessage(hexToBytes('0100000007000000000301'), defaultLimits).ok,
    false,
    'an empty namespace',
  )
  assert.equal(decodeMessage(hexToBytes('010000000701ff00000000'), defaultLimits).ok, false, 'no UTF-8')
})

test('a message is as large as the limit and no larger', () => {
  const limits = { ...defaultLimits, maxMessageBytes: 64 }
  const sized = (size: number) => encodeMessage({ data: new Uint8Array(size - 9), timestamp: 0 })
  assert.equal(decodeMessage(sized(64), limits).ok, true)
  assert.equal(decodeMessage(sized(65), limits).ok, false)
})

test('a message of a chain with eras has a last height in its batch, which its id does not cover', () => {
  const message = { ...plain, lastHeight: 300 }
  const encoded = hexToBytes('0400000007000000000000012c00000003010203')
  assert.deepEqual(decodeBatchMessage(encoded, defaultLimits), { ok: true, value: message })
  assert.equal(decodeMessage(encoded, defaultLimits).ok, false, 'its id is not the hash of these bytes')
  assert.deepEqual(encodeMessage(message), encodeMessage(plain))
  assert.equal(decodeMessage(hexToBytes('080000000700000003010203'), defaultLimits).ok, false)
  const bytes = encodeBatchBody(author, [plain, message], defaultLimits)
  assert.deepEqual(bytes.slice(-encoded.length), encoded)
  const batch = decodeBatch({ bytes, signature }, context)
  const id = messageIdOf(plain, sha256)
  assert.deepEqual(batch.ok && batch.value.messageIds, [id, id])
  const reserved = encodeBatchBody(author, [{ ...message, namespace: 'diseq/a' }], defaultLimits)
  assert.equal(decodeBatch({ bytes: reserved, signature }, context).ok, false)
  const isTaken = (eraBlocks: number) =>
    batch.ok && isListable({ limits: defaultLimits, eraBlocks }, batch.value)
  assert.deepEqual([isTaken(0), isTaken(9)], [false, true])
})

/** A message's encoding, written one field after another. */
function fieldByField({ namespace, data, timestamp, expiresAt }: Message, lastHeight?: number): Uint8Array {
  const flagOf = (field: unknown, flag: number) => (field === undefined ? 0 : flag)
  const writer = new ByteWriter()
    .u8(flagOf(namespace, 1) | flagOf(expiresAt, 2) | flagOf(lastHeight, 4))
    .u32(timestamp)
  if (namespace !== undefined) writer.text(namespace)
  if (expiresAt !== undefined) writer.u64(expiresAt)
  if (lastHeight !== undefined) writer.u64(lastHeight)
  return writer.bytes(data).finish()
}

test('the bytes, sizes and ids of a batch are those of its messages, encoded and hashed one at a time', async () => {
  // The first and last character of each length in UTF-8, and those around the surrogates.
  const edges = [0x01, 0x7f, 0x80, 0x7ff, 0x800, 0xd7ff, 0xe000, 0xffff, 0x10000, 0x10ffff]
  const unit = fc.constantFrom('a', ...edges.map((code) => String.fromCodePoint(code)))
  const size = fc.oneof(fc.nat(700), fc.constant(5_000))
  const message = fc.record(
    {
      data: fc
        .tuple(size, fc.nat(255))
        .map(([length, first]) => Uint8Array.from({ length }, (_, at) => first + at)),
      timestamp: fc.nat(0xffff_ffff),
      namespace: fc.string({ unit, minLength: 1, maxLength: 16 }),
      expiresAt: fc.maxSafeNat(),
      lastHeight: fc.maxSafeNat(),
    },
    { requiredKeys: ['data', 'timestamp'], noNullPrototype: true },
  )
  await fc.assert(
    fc.property(fc.array(message, { minLength: 1, maxLength: 20, size: 'max' }), (messages) => {
      const encoded = messages.map((each) => fieldByField(each, each.lastHeight))
      const ids = messages.map((each) => sha256Hex(fieldByField(each)))
      const bytes = encodeBatchBody(author, messages, defaultLimits)
      assert.equal(bytesToHex(bytes.subarray(36)), encoded.map(bytesToHex).join(''))
      assert.deepEqual(
        messages.map(sizeInBatch),
        encoded.map(({ length }) => length),
      )
      for (const hashing of [context, { ...context, sha256OfAll }]) {
        const batch = decodeBatch({ bytes, signature }, hashing)
        assert.deepEqual(batch.ok && batch.value.messageIds, ids)
      }
      assert.deepEqual(
        [...messagesOfBatch(bytes, { limits: defaultLimits, sha256OfAll })],
        messages.map((each, at) => ({ id: ids[at], message: each })),
      )
    }),
  )
})

test('a field out of bounds is not encoded', () => {
  const namespaces = ['', '\ud800', 'a'.repeat(65), 'é'.repeat(33)].map((namespace) => ({ namespace }))
  const timestamps = [-1, 0.5, 2 ** 32].map((timestamp) => ({ timestamp }))
  const expiries = [-1, 0.5, 2 ** 53].map((expiresAt) => ({ expiresAt }))
  for (const field of [...namespaces, ...timestamps, ...expiries])
    assert.throws(() => encodeMessage({ ...plain, ...field }), RangeError, JSON.stringify(field))
})

test('a batch is within the limits of a set up to each of them', () => {
  const limits = { ...defaultLimits, maxMessageBytes: 100, maxBatchBytes: 300, maxBatchMessages: 3 }
  const isTaken = (sizes: readonly number[], extra: Partial<Message> = {}) => {
    const messages = sizes.map((size) => ({ data: new Uint8Array(size), timestamp: 0, ...extra }))
    const decoded = decodeBatch(
      { bytes: encodeBatchBody(author, messages, highestLimits), signature },
      context,
    )
    return decoded.ok && isListable({ limits, eraBlocks: 0 }, decoded.value)
  }
  assert.deepEqual([isTaken([91, 91]), isTaken([91, 92])], [true, false])
  assert.deepEqual([isTaken([91, 91, 55]), isTaken([91, 91, 56])], [true, false])
  assert.deepEqual([isTaken([1, 1, 1]), isTaken([1, 1, 1, 1])], [true, false])
  const named = { namespace: 'né', expiresAt: 1 }
  assert.deepEqual([isTaken([79, 79], named), isTaken([79, 80], named)], [true, false])
})

test('a batch holds at most one message of a reserved namespace', () => {
  const reserved = (namespace: string) => ({ ...plain, namespace })
  assert.throws(
    () => encodeBatchBody(author, [reserved('diseq/a'), reserved('diseq/b')], defaultLimits),
    /at most one/,
  )
  const bytes = encodeBatchBody(author, [reserved('diseq/a'), reserved('diseq')], defaultLimits)
  assert.equal(decodeBatch({ bytes, signature }, context).ok, true)
  const forged = Uint8Array.from(
    encodeBatchBody(author, [reserved('diseq/a'), reserved('diseqxb')], defaultLimits),
  )
  const at = Buffer.from(forged).indexOf('diseqxb')
  forged[at + 5] = 0x2f
  assert.equal(decodeBatch({ bytes: forged, signature }, context).ok, false)
})

test('a batch without messages, or with one byte too many, is none', () => {
  assert.throws(() => encodeBatchBody(author, [], defaultLimits), RangeError)
  const bytes = encodeBatchBody(author, [plain], defaultLimits)
  assert.equal(decodeBatch({ bytes: Uint8Array.of(...bytes, 0), signature }, context).ok, false)
  const empty = Uint8Array.from(bytes.subarray(0, 36))
  empty[35] = 0
  assert.equal(decodeBatch({ bytes: empty, signature }, context).ok, false)
})

test('a pool commitment lists batches in strictly ascending order, received before it was made', () => {
  const id = (digit: string) => digit.repeat(64) as BatchId
  const decode = (entries: readonly (readonly [string, number])[], entriesMax = 2) =>
    decodePoolCommitment(
      {
        validator: 0,
        signature,
        bytes: encodePoolCommitmentBody({
          height: 5,
          time: 100,
          entries: entries.map(([digit, receivedAt]) => ({ batchId: id(digit), receivedAt })),
        }),
      },
      entriesMax,
    )
  assert.equal(
    decode([
      ['1', 100],
      ['2', 0],
    ]).ok,
    true,
  )
  assert.equal(decode([['1', 101]]).ok, false, 'received later')
  assert.equal(
    decode([
      ['1', 1],
      ['1', 1],
    ]).ok,
    false,
    'listed twice',
  )
  assert.equal(
    decode([
      ['2', 1],
      ['1', 1],
    ]).ok,
    false,
    'descending',
  )
  assert.equal(
    decode(
      [
        ['1', 1],
        ['2', 1],
      ],
      1,
    ).ok,
    false,
    'more than M',
  )
})
