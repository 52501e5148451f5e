import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { describe, it } from 'node:test'
import { checkAgainstDatabase, type SigningRecord } from '../../../../../src/state/storage/index.ts'
import {
  aPoolCommitment,
  aVote,
  blockY,
  MemoryRecordFile,
  nowAndAfterRestart,
  openRecord,
  owner,
  refused,
  signatureOf,
  signatures,
} from './signing-fixture.ts'

describe('SigningRecord: a gap', () => {
  it('is open until something that names it closes it, also after a restart', async () => {
    const file = new MemoryRecordFile()
    const record = await openRecord(file)
    await record.signAll([aVote('notarize', 8, 0)])
    await record.startRecovery(70)
    const name = record.gap?.name ?? ''

    await nowAndAfterRestart(file, record, async (opened) => {
      assert.equal(checkAgainstDatabase(opened, 70), undefined)
      await assert.rejects(signatures(opened, aPoolCommitment(90)), refused('gap'))
      assert.equal(opened.lacks(aPoolCommitment(90)), false)
      assert.equal(await opened.finishRecovery({ name: 'another', from: 3 }), false)
      assert.equal(opened.gap?.name, name)
    })
    await record.startRecovery()
    assert.equal(await record.finishRecovery({ name, from: 3 }), false, 'it is a new one')
    assert.equal(await record.finishRecovery({ name: record.gap?.name ?? '', from: 12 }), true)
    await nowAndAfterRestart(file, record, async (opened) => {
      await assert.rejects(signatures(opened, aPoolCommitment(11)), refused('forgotten'))
      assert.equal(opened.lacks(aPoolCommitment(11)), false)
      assert.equal(opened.lacks(aPoolCommitment(12)), true)
    })
    await record.signAll([aPoolCommitment(12)])
  })

  it('is closed with the signatures that others hold; those that turn up later prove no other process', async () => {
    const file = new MemoryRecordFile()
    const record = await openRecord(file)
    await record.signAll([aVote('notarize', 8, 0)])
    await record.startRecovery()
    const heard = [aVote('notarize', 8, 0, blockY), aVote('finalize', 8, 0), aPoolCommitment(9)]
    const held = heard.map(({ kind, bytes }) => ({ kind, bytes, signature: signatureOf(kind, bytes) }))
    await record.finishRecovery({ name: record.gap?.name ?? '', from: 8, held })

    await nowAndAfterRestart(file, record, async (opened) => {
      await assert.rejects(signatures(opened, aVote('nullify', 8, 0)), refused('nullify-after-finalize'))
      await assert.rejects(signatures(opened, aPoolCommitment(9, 6)), refused('second-commitment'))
      assert.deepEqual(await signatures(opened, aVote('notarize', 8, 0)), [
        signatureOf('notarize', aVote('notarize', 8, 0).bytes),
      ])
      assert.equal(opened.lacks(aVote('nullify', 9, 0)), false)
      assert.equal(opened.lacks(aVote('nullify', 10, 0)), true)
    })
  })
})

describe('SigningRecord: a rewrite keeps a signature that was still being written', () => {
  const rewrites: Record<string, (record: SigningRecord) => Promise<void>> = {
    'discarding a commitment': (record) =>
      record.discardCommitment(signatureOf('pool-commitment', aPoolCommitment(8).bytes)),
    'a halt': (record) => record.halt('exported'),
    'opening a gap': (record) => record.startRecovery(),
  }
  for (const [name, rewrite] of Object.entries(rewrites))
    it(name, async () => {
      const file = new MemoryRecordFile()
      const record = await openRecord(file)
      await record.signAll([aPoolCommitment(8)])
      const append = file.append.bind(file)
      let rewritten: Promise<void> | undefined
      file.append = (bytes) => {
        rewritten = rewrite(record)
        return append(bytes)
      }
      // A halt refuses the signature after it was written.
      await Promise.allSettled([record.signAll([aVote('finalize', 8, 0)])])
      await (rewritten ?? assert.fail('nothing was appended'))
      await nowAndAfterRestart(file, record, async (opened) =>
        assert.equal(opened.entries().at(-1)?.subject.kind, 'finalize'),
      )
    })
})

describe('SigningRecord: records of older releases', () => {
  const head = {
    record: 'diseq-signing-record',
    version: 1,
    genesis: owner.genesisHash,
    votingKey: owner.votingKey,
  }
  const marks = { commitmentHeight: 9, voteHeight: 8, signFrom: 0, awaitsFloor: false }

  /** A file as releases up to version 2 wrote it. */
  function oldFile(
    fields: object,
    requests = [aPoolCommitment(8), aVote('notarize', 8, 0), aPoolCommitment(9)],
  ) {
    const lines = requests.map(({ kind, bytes }, at) => {
      const signature = Buffer.from(signatureOf(kind, bytes)).toString('base64')
      return { number: at + 5, kind, bytes: Buffer.from(bytes).toString('base64'), signature }
    })
    const all = [{ ...head, number: 6, kept: 2, ...marks, ...fields }, ...lines].map((line) =>
      JSON.stringify(line),
    )
    const sum = (text: string) => createHash('sha256').update(text).digest('hex').slice(0, 16)
    return new MemoryRecordFile(Buffer.from(all.map((text) => `${text} ${sum(text)}\n`).join('')))
  }

  it('are taken up with all signatures, and written in the new form with the first one', async () => {
    const file = oldFile({ commitmentHeight: 8 })
    const record = await openRecord(file)
    assert.deepEqual([record.number, record.first, record.gap], [7, 8, undefined])
    await assert.rejects(signatures(record, aVote('notarize', 8, 0, blockY)), refused('second-in-view'))
    await assert.rejects(signatures(record, aPoolCommitment(9, 6)), refused('second-commitment'))
    await assert.rejects(signatures(record, aVote('notarize', 7, 0)), refused('forgotten'))
    await record.signAll([aVote('finalize', 8, 0)])
    assert.deepEqual([file.appends, file.replaces], [0, 1])
    assert.match(Buffer.from(file.content ?? []).toString(), /^{"record":"diseq-signing-record","version":3/)
    assert.equal((await openRecord(file)).entries().length, 4)
  })

  it('sign nothing at a height that they know from a mark alone', async () => {
    const record = await openRecord(oldFile({ number: 4, kept: 0, commitmentHeight: 12, voteHeight: 11 }, []))
    assert.equal(record.first, 13)
  })

  it('sign from the highest of their limits, and are refused if one is missing', async () => {
    const firstOf = async (fields: object, requests: Parameters<typeof oldFile>[1] = []) =>
      (await openRecord(oldFile({ number: 9, kept: requests.length, ...fields }, requests))).first
    assert.equal(await firstOf({ voteHeight: 20 }), 21)
    assert.equal(await firstOf({ signFrom: 30 }), 30)
    assert.equal(await firstOf({ voteHeight: 9 }, [aPoolCommitment(9)]), 10, 'a commitment is no vote')
    assert.equal(await firstOf({ voteHeight: -1 }, [aPoolCommitment(8), aPoolCommitment(9)]), 8)
    for (const fields of [
      ...Object.keys(marks).map((name) => ({ [name]: undefined })),
      { version: 0 },
      { halted: 1 },
    ])
      await assert.rejects(firstOf(fields), { code: 'record-corrupted' })
  })

  it('have a gap where they waited for a floor, and stay halted', async () => {
    const waiting = await openRecord(oldFile({ commitmentHeight: 8, awaitsFloor: true }))
    assert.match(waiting.gap?.name ?? '', /^[0-9a-f]{16}$/)
    const halted = await openRecord(oldFile({ commitmentHeight: 8, version: 2, halted: 'exported' }))
    assert.equal(halted.halted, 'exported')
  })
})
