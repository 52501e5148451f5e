import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  cutBlob,
  joinBlob,
  lastMessageOf,
  type PiecePosition,
} from '../../../../src/node/blob-api/cut-blobs.ts'
import { pieceNamespaceOf, pieceWindowBlocks } from '../../../../src/node/blob-api/large-blobs.ts'
import { messageIdOf } from '../../../../src/core/codec/index.ts'
import { sha256 } from '../../../../src/core/crypto/native/index.ts'
import type { Message } from '../../../../src/core/types/index.ts'

const MiB = 1024 * 1024
const namespace = '0x00'
const height = 2_000

/** A chain whose block at each height has one message. */
function chainOf(pieces: readonly Uint8Array[], { from = 10, firstHeight = 1 } = {}) {
  const messages = pieces.map(
    (data, at): Message => ({ namespace: pieceNamespaceOf(namespace), data, timestamp: at }),
  )
  const start = height - from
  const places = messages.map(
    (message, at): PiecePosition => ({ id: messageIdOf(message, sha256), height: start + at, index: 0 }),
  )
  const ports = {
    firstHeight: () => firstHeight,
    messageAt: async (place: { height: number }) =>
      place.height < firstHeight ? undefined : messages[place.height - start],
  }
  return { places, join: (last: Uint8Array) => joinBlob(last, { ports, namespace, height }) }
}

test('a blob of any size up to 8 MiB comes back from its pieces and its last message', async () => {
  const [message, most] = [256 * 1024, 8 * MiB]
  for (const size of [message - 128, message - 127, message, 2 * message, 3_000_001, most]) {
    const data = Buffer.alloc(size, 'all of it ')
    const cut = cutBlob(data, { maxMessageBytes: message })
    assert(cut !== undefined)
    assert.equal(cut.pieces.length === 0, size === message - 128, `${size}`)
    if (cut.pieces.length === 0) continue
    const { places, join } = chainOf(cut.pieces, { from: 40 })
    const last = lastMessageOf(places, cut.rest)
    assert(last.length <= message - 128)
    assert.equal(Buffer.compare((await join(last)) ?? Buffer.of(), data), 0, `${size}`)
  }
  assert.equal(cutBlob(Buffer.alloc(most), { maxMessageBytes: 64 * 1024 }), undefined)
})

test('whoever names pieces pays with data of its own, a 64th of all and 1 KiB for each', async () => {
  const large = chainOf([Buffer.alloc(63 * 2_048)])
  assert.equal((await large.join(lastMessageOf(large.places, Buffer.alloc(2_048))))?.length, 64 * 2_048)
  assert.equal(await large.join(lastMessageOf(large.places, Buffer.alloc(2_047))), undefined)
  const small = chainOf([Buffer.of(1), Buffer.of(2)])
  assert.equal((await small.join(lastMessageOf(small.places, Buffer.alloc(2_048))))?.length, 2_050)
  assert.equal(await small.join(lastMessageOf(small.places, Buffer.alloc(2_047))), undefined)
})

test('what names other things than pieces shortly before it is no blob', async () => {
  const rest = Buffer.alloc(4_096)
  const { places, join } = chainOf([Buffer.of(1), Buffer.of(2)])
  const [first, second] = places
  assert(first !== undefined && second !== undefined)
  const wrong = [
    [{ ...first, id: second.id }],
    [{ ...first, height: height + 1 }],
    [{ ...first, height: height - pieceWindowBlocks - 1 }],
    [{ ...first, height: height - 20 }],
  ]
  for (const named of wrong) assert.equal(await join(lastMessageOf(named, rest)), undefined)
  for (const bytes of [Buffer.of(), Buffer.of(0, 1), Buffer.of(0xff, 0xff, 1)])
    assert.equal(await join(bytes), undefined)
})

test('a node without a piece says so, unless another piece shows that there is no blob', async () => {
  const rest = Buffer.alloc(4_096)
  const { places, join } = chainOf([Buffer.of(1), Buffer.of(2)], { firstHeight: height - 9 })
  await assert.rejects(
    join(lastMessageOf(places, rest)),
    /^RpcError: requested header \(1990\) is below Tail \(1991\)$/,
  )
  const [first, second] = places
  assert(first !== undefined && second !== undefined)
  assert.equal(await join(lastMessageOf([first, { ...second, id: first.id }], rest)), undefined)
})
