import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import {
  aPoolCommitment,
  aProposal,
  aVote,
  blockX,
  blockY,
  MemoryRecordFile,
  nowAndAfterRestart,
  openRecord,
  refused,
  signatureOf,
  signatures,
} from './signing-fixture.ts'

describe('SigningRecord: what may be signed', () => {
  it('signs what is new, in one durable append with running numbers', async () => {
    const file = new MemoryRecordFile()
    const record = await openRecord(file)
    await record.signAll([aPoolCommitment(1)])
    const requests = [aVote('notarize', 1, 0), aVote('finalize', 1, 0), aPoolCommitment(2)]
    const signed = await record.signAll(requests)

    assert.deepEqual(signed, {
      signatures: requests.map(({ kind, bytes }) => signatureOf(kind, bytes)),
      number: 4,
    })
    assert.deepEqual([file.replaces, file.appends], [1, 1])
    assert.deepEqual(
      record.entries().map(({ number, subject }) => [number, subject.kind, subject.height]),
      [
        [1, 'pool-commitment', 1],
        [2, 'notarize', 1],
        [3, 'finalize', 1],
        [4, 'pool-commitment', 2],
      ],
    )
  })

  it('signs and records what the bytes were when it was asked, also where they are a Buffer that changes', async () => {
    const file = new MemoryRecordFile()
    const record = await openRecord(file)
    const vote = aVote('notarize', 1, 0)
    const bytes = Buffer.from(vote.bytes)
    const signed = record.signAll([{ ...vote, bytes }])
    await Promise.resolve()
    bytes.fill(0)
    assert.deepEqual((await signed).signatures, [signatureOf(vote.kind, vote.bytes)])
    await nowAndAfterRestart(file, record, async (opened) => {
      assert.deepEqual(
        opened.entries().map((entry) => new Uint8Array(entry.bytes)),
        [new Uint8Array(vote.bytes)],
      )
    })
  })

  it('gives the same signature for the same bytes, without a new entry', async () => {
    const file = new MemoryRecordFile()
    const record = await openRecord(file)
    const requests = [
      aPoolCommitment(1),
      aProposal(1, 0),
      aVote('notarize', 1, 0),
      aVote('finalize', 1, 0),
      aVote('nullify', 1, 1),
    ]
    const first = await record.signAll(requests)
    const size = file.content?.length

    await nowAndAfterRestart(file, record, async (opened) => {
      assert.deepEqual(await opened.signAll([...requests, ...requests]), {
        signatures: [...first.signatures, ...first.signatures],
        number: 5,
      })
    })
    assert.equal(file.content?.length, size)
  })

  it('releases a signature only after its entry is durable', async () => {
    const file = new MemoryRecordFile()
    const record = await openRecord(file)
    await record.signAll([aPoolCommitment(1)])
    const written = Promise.withResolvers<void>()
    file.append = () => written.promise
    const signed = record.signAll([aVote('notarize', 1, 0)]).then(() => 'signed')
    assert.equal(await Promise.race([signed, setImmediate('waiting')]), 'waiting')
    written.resolve()
    assert.equal(await signed, 'signed')
  })

  it('signs one pool commitment a height', async () => {
    const file = new MemoryRecordFile()
    const record = await openRecord(file)
    await record.signAll([aPoolCommitment(4), aPoolCommitment(5)])

    await nowAndAfterRestart(file, record, async (opened) => {
      await assert.rejects(signatures(opened, aPoolCommitment(5, 6)), refused('second-commitment'))
      await assert.rejects(signatures(opened, aPoolCommitment(4, 6)), refused('second-commitment'))
      assert.equal((await signatures(opened, aPoolCommitment(4))).length, 1)
    })
  })

  for (const kind of ['notarize', 'finalize', 'proposal'] as const) {
    it(`signs one ${kind} a view`, async () => {
      const request = (view: number, blockId = blockX) =>
        kind === 'proposal' ? aProposal(3, view, blockId) : aVote(kind, 3, view, blockId)
      const file = new MemoryRecordFile()
      const record = await openRecord(file)
      await record.signAll([request(1)])

      await nowAndAfterRestart(file, record, async (opened) => {
        await assert.rejects(signatures(opened, request(1, blockY)), {
          ...refused('second-in-view'),
          asked: { kind, height: 3, view: 1, blockId: blockY },
          signed: { kind, height: 3, view: 1, blockId: blockX },
        })
      })
      await record.signAll([request(0, blockY), request(2, blockY)])
    })
  }

  it('signs finalize for one block a height in the synchronous model, and for several in the others', async () => {
    const [again, other] = [aVote('finalize', 3, 2), aVote('finalize', 3, 2, blockY)]
    for (const faultModel of ['byzantine', 'crash', 'synchronous'] as const) {
      const file = new MemoryRecordFile()
      const record = await openRecord(file, { faultModel })
      await record.signAll([aVote('finalize', 3, 0), aVote('notarize', 3, 1, blockY)])
      if (faultModel !== 'synchronous') {
        assert.equal((await signatures(record, other)).length, 1)
        continue
      }
      for (const opened of [record, await openRecord(file, { faultModel })]) {
        await assert.rejects(signatures(opened, other), {
          ...refused('second-finalized'),
          asked: { kind: 'finalize', height: 3, view: 2, blockId: blockY },
          signed: { kind: 'finalize', height: 3, view: 0, blockId: blockX },
        })
      }
      assert.equal((await signatures(record, again)).length, 1)
      assert.equal((await signatures(record, aVote('finalize', 4, 0, blockY))).length, 1)
    }
  })

  it('signs finalize or nullify of a view, not both', async () => {
    const file = new MemoryRecordFile()
    const record = await openRecord(file)
    await record.signAll([aVote('finalize', 1, 0), aVote('nullify', 1, 1)])

    await nowAndAfterRestart(file, record, async (opened) => {
      await assert.rejects(signatures(opened, aVote('nullify', 1, 0)), refused('nullify-after-finalize'))
      await assert.rejects(signatures(opened, aVote('finalize', 1, 1)), refused('finalize-after-nullify'))
    })
  })

  it('signs notarize and nullify of a view, in either order', async () => {
    const record = await openRecord(new MemoryRecordFile())

    await record.signAll([aVote('notarize', 1, 0), aVote('nullify', 1, 0)])
    await record.signAll([aVote('nullify', 1, 1), aVote('notarize', 1, 1), aProposal(1, 1)])
  })

  it('remembers three heights, signs there what contradicts nothing, and nothing below', async () => {
    const file = new MemoryRecordFile()
    const record = await openRecord(file)
    await record.signAll([
      aVote('notarize', 3, 0),
      aVote('notarize', 4, 0),
      aPoolCommitment(5),
      aVote('finalize', 4, 0),
    ])
    await record.signAll([aPoolCommitment(6)])

    await nowAndAfterRestart(file, record, async (opened) => {
      assert.equal(opened.first, 4)
      for (const request of [aVote('notarize', 3, 0), aProposal(3, 1), aPoolCommitment(3)])
        await assert.rejects(signatures(opened, request), refused('forgotten'))
      await assert.rejects(signatures(opened, aVote('nullify', 4, 0)), refused('nullify-after-finalize'))
      assert.deepEqual(
        opened.entries().map(({ subject }) => subject.height),
        [4, 5, 4, 6],
      )
    })
    await record.signAll([aVote('nullify', 4, 1), aPoolCommitment(4), aVote('notarize', 5, 0)])
  })

  it('lets another pool commitment take the place of one whose batches are lost', async () => {
    const file = new MemoryRecordFile()
    const record = await openRecord(file)
    const [lost] = (await record.signAll([aPoolCommitment(4)])).signatures as [Uint8Array]
    await record.discardCommitment(lost)
    await nowAndAfterRestart(file, record, async (opened) => {
      assert.equal((await signatures(opened, aPoolCommitment(4, 6))).length, 1)
      assert.equal(opened.lacks(aPoolCommitment(4)), false, 'the first one was its own too')
      await opened.discardCommitment(lost)
      assert.equal(opened.isOpen(aPoolCommitment(4, 7)), false, 'a second node strikes only the first one')
    })
  })

  it('signs all of a list or none of it', async () => {
    const file = new MemoryRecordFile()
    const record = await openRecord(file)
    await record.signAll([aVote('notarize', 1, 0)])
    const list = [aVote('nullify', 1, 0), aVote('finalize', 1, 0)]

    await assert.rejects(record.signAll(list), refused('finalize-after-nullify'))
    assert.equal(record.number, 1)
    await nowAndAfterRestart(file, record, async (opened) => assert.equal(opened.entries().length, 1))
    await record.signAll([aVote('finalize', 1, 0)])
  })

  it('refuses bytes that are not of their kind', async () => {
    const record = await openRecord(new MemoryRecordFile())
    const { bytes } = aVote('notarize', 1, 0)

    for (const kind of ['finalize', 'nullify', 'proposal', 'pool-commitment'] as const) {
      await assert.rejects(signatures(record, { kind, bytes }), refused('malformed'))
    }
    await assert.rejects(
      signatures(record, { kind: 'notarize', bytes: bytes.subarray(1) }),
      refused('malformed'),
    )
    await assert.rejects(
      signatures(record, { kind: 'pool-commitment', bytes: new Uint8Array() }),
      refused('malformed'),
    )
  })

  it('checks calls that overlap against one another', async () => {
    const record = await openRecord(new MemoryRecordFile())
    const calls = [blockX, blockY, blockX].map((blockId) =>
      record.signAll([aVote('notarize', 1, 0, blockId)]),
    )
    const outcomes = await Promise.allSettled(calls)

    assert.deepEqual(
      outcomes.map(({ status }) => status),
      ['fulfilled', 'rejected', 'fulfilled'],
    )
  })

  it('signs nothing more after a write that failed, until it is opened again', async () => {
    const file = new MemoryRecordFile()
    const record = await openRecord(file)
    await record.signAll([aVote('notarize', 1, 0)])
    file.fails = true
    await assert.rejects(record.signAll([aVote('notarize', 1, 1)]), /no space/)
    file.fails = false

    await assert.rejects(record.signAll([aVote('notarize', 1, 0)]), refused('record-failed'))
    await (await openRecord(file)).signAll([aVote('notarize', 1, 1, blockY)])
  })

  it('ends the writes that were asked for when it is closed, and begins no other', async () => {
    const file = new MemoryRecordFile()
    const record = await openRecord(file)
    void record.signAll([aVote('notarize', 1, 0)])
    void record.halt('exported')
    const closed = record.close()
    await assert.rejects(record.startRecovery(), refused('closed'))
    await closed
    const opened = await openRecord(file)
    assert.deepEqual([opened.number, opened.halted], [0, 'exported'])
  })

  it('keeps the file short, and forgets nothing that matters by it', async () => {
    const file = new MemoryRecordFile()
    const record = await openRecord(file, { compactAboveBytes: 4000 })
    let largest = 0
    for (let height = 1; height <= 100; height += 1) {
      await record.signAll([aPoolCommitment(height)])
      await record.signAll([aVote('notarize', height, 0), aVote('finalize', height, 0)])
      largest = Math.max(largest, file.content?.length ?? 0)
    }
    assert.ok(file.replaces > 3 && file.appends > 100)
    assert.ok(largest < 10_000, `${largest} bytes`)
    assert.equal(record.number, 300)

    await nowAndAfterRestart(file, record, async (opened) => {
      assert.equal(opened.number, 300)
      assert.equal(opened.entries().length, 9)
      await assert.rejects(signatures(opened, aVote('notarize', 97, 5)), refused('forgotten'))
      await assert.rejects(signatures(opened, aVote('notarize', 100, 0, blockY)), refused('second-in-view'))
      await assert.rejects(signatures(opened, aPoolCommitment(99, 9)), refused('second-commitment'))
    })
  })

  it('takes large pool commitments without being written anew each time', async () => {
    const file = new MemoryRecordFile()
    const record = await openRecord(file)
    for (let height = 1; height <= 12; height += 1) await record.signAll([aPoolCommitment(height, 5, 6000)])

    assert.ok(file.replaces < 6, `${file.replaces} replacements`)
    await nowAndAfterRestart(file, record, async (opened) => {
      assert.equal(opened.entries().at(-1)?.bytes.length, aPoolCommitment(12, 5, 6000).bytes.length)
    })
  })
})
