import assert from 'node:assert/strict'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { requestOf, type Unsigned } from '../../../../../src/node/replica/signing/own-statements.ts'
import { type SharedSigner, SharedSigning } from '../../../../../src/node/replica/signing/shared-signing.ts'
import { Signing } from '../../../../../src/node/replica/signing/signing.ts'
import { NodeRecordFile, SigningRecord } from '../../../../../src/state/storage/index.ts'
import type { BlockId, Hash, PublicKey } from '../../../../../src/core/types/index.ts'
import { tempDir } from '../../../../support/scope.ts'
import { MemoryRecordFile, openRecord, signatureOf } from '../../../state/storage/signing/signing-fixture.ts'

const silent = () => undefined
const log = { debug: silent, info: silent, warn: silent, error: silent }

const commitment = (height: number, time = 1): Unsigned => ({
  kind: 'pool-commitment',
  commitment: { height, time, entries: [] },
})
const notarize = (height: number, block = 'ab'): Unsigned => ({
  kind: 'vote',
  body: { kind: 'notarize', height, view: 0, blockId: block.repeat(32) as BlockId },
})

const votingKey = '02'.repeat(32) as PublicKey

async function aRecord(t: TestContext): Promise<SigningRecord> {
  const folder = tempDir(t)
  return SigningRecord.open({
    file: new NodeRecordFile(join(folder, 'signing-record')),
    genesisHash: '01'.repeat(32) as Hash,
    votingKey,
    sign: () => new Uint8Array(64),
  })
}

test('heights below those of its record are skipped without an alarm; a second signature raises one', async (t) => {
  const record = await aRecord(t)
  const signing = new Signing({ record, votingKey, sets: { indexOf: () => 0, provenFrom: 0 }, log })
  assert.equal((await signing.signAll([commitment(5), notarize(5)])).length, 2)

  // As when a node with a new database fetches the chain.
  assert.deepEqual(await signing.signAll([commitment(2)]), [])
  assert.deepEqual(await signing.signAll([notarize(2)]), [])
  assert.equal(signing.refusedCount, 0)

  assert.deepEqual(await signing.signAll([commitment(5, 2)]), [])
  assert.deepEqual(await signing.signAll([notarize(5, 'cd')]), [])
  assert.equal(signing.refusedCount, 2)
})

test('a validator whose home was lost signs nothing below the height of a later set, with or without a signer', async (t) => {
  const sets = { indexOf: () => 0, provenFrom: 9 }
  const signer = {
    sign: async (requests: readonly unknown[]) => requests.map(() => ({ signature: new Uint8Array(64) })),
  }
  const shared = { signer: signer as unknown as SharedSigner, entriesMax: 1, entries: [] }
  for (const signing of [
    new Signing({ record: await aRecord(t), votingKey, sets, log }),
    new SharedSigning({ ...shared, votingKey, sets, log }),
  ]) {
    assert.deepEqual(await signing.signAll([commitment(8), notarize(8)]), [])
    assert.equal((await signing.signAll([notarize(8), commitment(9), notarize(9)])).length, 2)
  }
})

async function aSigning(file = new MemoryRecordFile()) {
  const [record, sets] = [await openRecord(file), { indexOf: () => 3, provenFrom: 0 }]
  return { signing: new Signing({ record, votingKey, sets, log }), record, sets, file }
}

test('a refused statement is left out, and each of the others has its own signature', async () => {
  const { signing } = await aSigning()
  await signing.signAll([notarize(5)])
  const voteOf = (item: Unsigned) => {
    const { kind, bytes } = requestOf(item)
    return { kind: 'vote', vote: { ...item.body, validator: 3, signature: signatureOf(kind, bytes) } }
  }
  const signed = await signing.signAll([
    notarize(4),
    notarize(5, 'cd'),
    notarize(6),
    notarize(6, 'cd'),
    notarize(5),
  ])
  assert.deepEqual(signed, [notarize(4), notarize(6), notarize(5)].map(voteOf))
})

test('a failed write of the record is an error, then and ever after', async () => {
  const { signing, file } = await aSigning()
  file.fails = true
  await assert.rejects(signing.signAll([notarize(5), notarize(6)]), /no space left/)
  file.fails = false
  await assert.rejects(signing.signAll([notarize(5)]), { code: 'record-failed' })
})

test('the core is told of the signatures from before a start or a recovery, and of no others', async () => {
  const { signing: before, file } = await aSigning()
  await before.signAll([commitment(5), commitment(6)])
  const { signing, record, sets } = await aSigning(file)
  await signing.signAll([notarize(5), notarize(6)])
  const earlier = () => [5, 6].map((height) => signing.earlier(height).length)
  assert.deepEqual([earlier(), signing.firstHeight], [[1, 1], 4])
  await record.startRecovery()
  await signing.finishRecovery({ name: record.gap?.name ?? '', from: 5, isSure: true })
  sets.provenFrom = 6
  assert.deepEqual([earlier(), signing.firstHeight, signing.gap], [[2, 2], 6, undefined])
})
