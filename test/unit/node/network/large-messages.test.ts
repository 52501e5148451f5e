// How often each byte of a large message is hashed and copied. New buffers cost twice: they must be filled, and they
// bring the next garbage collection closer.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { encodeBatchBody, encodeFrame, encodeMessage } from '../../../../src/core/codec/index.ts'
import { sha256, sha256Hex, verifySignature } from '../../../../src/core/crypto/native/index.ts'
import { onRecords, sendRecords } from '../../../../src/node/network/transport/streams.ts'
import type { Batch } from '../../../../src/core/types/index.ts'
import { isLong } from '../../../support/extent.ts'
import { MemoryStore } from '../../../support/memory-store.ts'
import { anOpenStore, next } from '../../state/storage/chain-fixture.ts'
import { anAdmission, chain, peer } from './frames/admission-fixture.ts'
import { withTwoNodes } from './two-nodes.ts'

setFlagsFromString('--expose-gc')
const collectGarbage: () => void = runInNewContext('gc')

const messageBytes = 64 * 1024
const payloadBytes = 3 * messageBytes

function aBatch(seed: number): Batch {
  const data = (at: number) => new Uint8Array(messageBytes).map((_, index) => seed + at + (index % 251))
  return chain.batch({ messages: [0, 1, 2].map((at) => ({ data: data(at), timestamp: seed })) })
}

function frameOf(batch: Batch): Uint8Array {
  return encodeFrame({ kind: 'batch', batch })
}

/** Bytes of new buffers. A collection during the action can only lower the result. */
async function allocatedBy(action: () => unknown): Promise<number> {
  // The second collection waits for the first one's sweeper.
  collectGarbage()
  collectGarbage()
  const before = process.memoryUsage().arrayBuffers
  await action()
  return process.memoryUsage().arrayBuffers - before
}

function assertPasses(t: TestContext, what: string, sizeBytes: number, passesMax: number): void {
  const passes = sizeBytes / payloadBytes
  t.diagnostic(`${what}: ${passes.toFixed(1)} passes`)
  assert.ok(passes < passesMax + 0.5, `${what}: ${passes.toFixed(1)} passes, not ${passesMax}`)
}

test('a received batch is hashed twice, for its id and those of its messages, and an own frame not at all', (t) => {
  let hashedBytes = 0
  const counted =
    <Digest>(hash: (bytes: Uint8Array) => Digest) =>
    (bytes: Uint8Array) => {
      hashedBytes += bytes.length
      return hash(bytes)
    }
  const crypto = { sha256: counted(sha256), sha256Hex: counted(sha256Hex), verifySignature }
  const { admission, admit, verifier } = anAdmission({ crypto })
  assert.equal(admit({ kind: 'batch', batch: aBatch(1) }), 'accept')
  assertPasses(t, 'received', hashedBytes, 2)

  const own = aBatch(2)
  hashedBytes = 0
  admission.remember({ kind: 'batch', batch: own }, frameOf(own))
  assertPasses(t, 'own', hashedBytes, 0)
  assert.equal(admit({ kind: 'batch', batch: own }), 'accept')
  assert.equal(verifier.verifications, 1, 'a copy of the own frame is a duplicate')
})

test('a batch frame that differs in any part from an accepted one is no duplicate', () => {
  const bytes = frameOf(chain.batch())
  for (const at of [4, bytes.length - 65, bytes.length - 1]) {
    const { admission } = anAdmission()
    assert.equal(admission.admit({ channel: 'direct', bytes, from: peer }), 'accept')
    const changed = bytes.with(at, (bytes[at] ?? 0) ^ 1)
    assert.equal(admission.admit({ channel: 'direct', bytes: changed, from: peer }), 'reject', `byte ${at}`)
  }
})

test('a message, a batch and a frame are each encoded into one new buffer', async (t) => {
  const batch = aBatch(3)
  const encoders = {
    messages: () => batch.messages.map(encodeMessage),
    batch: () => encodeBatchBody(batch.author, batch.messages, chain.genesis.limits),
    frame: () => frameOf(batch),
  }
  for (const [what, encode] of Object.entries(encoders)) {
    encode()
    assertPasses(t, what, await allocatedBy(encode), 1)
  }
})

test('a received batch is verified without a new buffer, and needs one for the pool and one for its block', async (t) => {
  const { admission, admit, frames } = anAdmission()
  admit({ kind: 'batch', batch: aBatch(4) })
  const bytes = frameOf(aBatch(5))
  assertPasses(
    t,
    'admission',
    await allocatedBy(() => admission.admit({ channel: 'direct', bytes, from: peer })),
    0,
  )
  const frame = frames[1]
  assert.ok(frame?.kind === 'batch')

  const memory = new MemoryStore()
  const store = await anOpenStore(memory)
  const step = next(store, [frame.batch])
  // The store's own copies do not count.
  t.mock.method(memory, 'write', async (operations: Iterable<unknown>) => void [...operations])
  const batches = [{ batch: frame.batch, receivedAt: 1, pinned: false }]
  assertPasses(t, 'pool', await allocatedBy(() => store.saveStep({ batches })), 1)
  assertPasses(t, 'block', await allocatedBy(() => store.saveFinal(step)), 1)
})

test('records cross a connection intact, with at most six new buffers per byte at both ends together', async (t) => {
  // Small packets take another cipher, which decrypts in place.
  const records = [
    frameOf(aBatch(6)),
    new Uint8Array(500).fill(1),
    frameOf(aBatch(7)),
    new Uint8Array(5_000).fill(2),
  ]
  await withTwoNodes(async ({ here, there }) => {
    let onRecord = (_: Uint8Array) => {}
    await there.handle('/test/1', (stream) =>
      onRecords(stream, {
        maxBytes: 2 * payloadBytes,
        onRecord: (record) => onRecord(record),
        onEnd: () => {},
      }),
    )
    const stream = await here.dialProtocol(there.peerId, '/test/1')
    const received: Uint8Array[] = []
    const transfer = (sent: readonly Uint8Array[]) =>
      new Promise<void>((resolve) => {
        const count = received.length + sent.length
        onRecord = (record) => received.push(record) === count && resolve()
        sendRecords(stream, sent)
      })
    for (const record of records) await transfer([record])
    const allocatedBytes = await allocatedBy(() => transfer(records))
    // Five, and up to one more if the send window splits a record. That depends on timing, so the gate does not judge it.
    if (isLong) assertPasses(t, 'connection', allocatedBytes / 2, 6)
    assert.deepEqual(received.map(sha256Hex), [...records, ...records].map(sha256Hex))
  })
})
