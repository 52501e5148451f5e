// The double-sign rules as a table: every pair of statements, whatever happens to the record between the two.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { describe, it } from 'node:test'
import type { SigningRecord, SigningRequest } from '../../../../../src/state/storage/index.ts'
import type { BlockId, FaultModel } from '../../../../../src/core/types/index.ts'
import {
  aPoolCommitment,
  aProposal,
  aVote,
  blockX,
  MemoryRecordFile,
  openRecord,
  refused,
  signatureOf,
} from './signing-fixture.ts'

interface Statement {
  readonly kind: SigningRequest['kind']
  readonly height: number
  readonly view?: number
  readonly variant: number
  readonly request: SigningRequest
}

/** They differ only in the last byte, as do the two commitments. */
const blocks = [blockX, `${blockX.slice(0, -1)}b` as BlockId]
const statements = [5, 6].flatMap((height): Statement[] => [
  ...[0, 1].map((variant): Statement => {
    const { kind, bytes } = aPoolCommitment(height)
    return { kind, height, variant, request: { kind, bytes: bytes.with(-1, variant) } }
  }),
  ...(height === 5 ? [0, 256] : [0]).flatMap((view): Statement[] => [
    { kind: 'nullify', height, view, variant: 0, request: aVote('nullify', height, view) },
    ...blocks.flatMap((blockId, variant): Statement[] => [
      { kind: 'proposal', height, view, variant, request: aProposal(height, view, blockId) },
      { kind: 'notarize', height, view, variant, request: aVote('notarize', height, view, blockId) },
      { kind: 'finalize', height, view, variant, request: aVote('finalize', height, view, blockId) },
    ]),
  ]),
])

/** Protocol D3 and D3s. */
function conflict(a: Statement, b: Statement, faultModel: FaultModel): boolean {
  if (a.height !== b.height) return false
  if (a.kind !== b.kind) return a.view === b.view && [a.kind, b.kind].sort().join() === 'finalize,nullify'
  const isOnePerHeight = a.kind === 'finalize' && faultModel === 'synchronous'
  return a.variant !== b.variant && (a.view === b.view || isOnePerHeight)
}

const nameOf = ({ request: _, ...rest }: Statement) => JSON.stringify(rest)

type Open = (file: MemoryRecordFile) => Promise<SigningRecord>

/** Ways for a statement to get into a record, which is returned. */
const histories: Record<string, (open: Open, request: SigningRequest) => Promise<SigningRecord>> = {
  'was just signed': async (open, request) => {
    const record = await open(new MemoryRecordFile())
    await record.signAll([request])
    return record
  },
  'was appended before a restart': async (open, request) => {
    const file = new MemoryRecordFile()
    const record = await open(file)
    for (const each of [aPoolCommitment(4), request]) await record.signAll([each])
    return open(file)
  },
  'is at the lowest of its heights': async (open, request) => {
    const file = new MemoryRecordFile()
    await (await open(file)).signAll([request, aPoolCommitment(7)])
    return open(file)
  },
  'was there before a gap': async (open, request) => {
    const record = await open(new MemoryRecordFile())
    await record.signAll([request])
    await record.startRecovery()
    await record.finishRecovery({ name: record.gap?.name ?? '', from: 5 })
    return record
  },
  'came back from peers': async (open, request) => {
    const file = new MemoryRecordFile()
    const record = await open(file)
    await record.startRecovery()
    const held = [{ ...request, signature: signatureOf(request.kind, request.bytes) }]
    await record.finishRecovery({ name: record.gap?.name ?? '', from: 5, held })
    return open(file)
  },
  'was signed again in a recovery': async (open, request) => {
    const file = new MemoryRecordFile()
    const record = await open(file)
    await record.startRecovery()
    await record.finishRecovery({ name: record.gap?.name ?? '', from: 5, held: [], again: [request] })
    return open(file)
  },
}

async function signs(record: SigningRecord, ...requests: SigningRequest[]): Promise<boolean> {
  const signed = await record.signAll(requests).catch((error) => assert.equal(error.name, 'SigningRefused'))
  if (signed === undefined) return false
  assert.deepEqual(
    signed.signatures,
    requests.map(({ kind, bytes }) => signatureOf(kind, bytes)),
  )
  return true
}

for (const faultModel of ['byzantine', 'synchronous'] as const)
  describe(`a ${faultModel} validator's record refuses exactly what conflicts with a statement that`, () => {
    const open: Open = (file) => openRecord(file, { faultModel })
    const pairs = statements.flatMap((first) => statements.map((second) => [first, second] as const))

    for (const [how, recordWith] of Object.entries(histories))
      it(how, async () => {
        for (const [first, second] of pairs) {
          const record = await recordWith(open, first.request)
          const isAllowed = !conflict(first, second, faultModel)
          const what = `${nameOf(first)}, then ${nameOf(second)}`
          assert.equal(record.isOpen(second.request), isAllowed && first !== second, what)
          assert.equal(await signs(record, second.request), isAllowed, what)
        }
      })

    it('is in the same call, or in one that is still being written', async () => {
      for (const [first, second] of pairs) {
        const [one, other] = [await open(new MemoryRecordFile()), await open(new MemoryRecordFile())]
        const isAllowed = !conflict(first, second, faultModel)
        assert.equal(await signs(one, first.request, second.request), isAllowed)
        assert.equal(one.entries().length, isAllowed ? new Set([first, second]).size : 0)
        const both = await Promise.all([first, second].map(({ request }) => signs(other, request)))
        assert.deepEqual(both, [true, isAllowed])
      }
    })

    it('is hundreds of views old, after compactions and a restart', async () => {
      const file = new MemoryRecordFile()
      const record = await openRecord(file, { faultModel, compactAboveBytes: 1_000 })
      const views = [...Array(300).keys()]
      const last = (view: number) => aVote(view % 2 === 0 ? 'nullify' : 'finalize', 5, view)
      for (const view of views)
        await record.signAll([aProposal(5, view), aVote('notarize', 5, view), last(view)])
      assert.ok(file.replaces > 1)
      for (const each of [record, await open(file)]) {
        assert.equal(each.entries().length, 900)
        for (const view of views) {
          const opposite = aVote(view % 2 === 0 ? 'finalize' : 'nullify', 5, view)
          for (const request of [
            aProposal(5, view, blocks[1]),
            aVote('notarize', 5, view, blocks[1]),
            opposite,
          ])
            assert.ok(!each.isOpen(request) && each.lacks(request), `view ${view}`)
        }
        assert.equal(each.isOpen(aVote('finalize', 5, 300, blocks[1])), faultModel !== 'synchronous')
      }
    })
  })

describe('a record', () => {
  const commitment = aPoolCommitment(5)
  const changes: Record<string, (record: SigningRecord) => Promise<unknown>> = {
    'a signature': (record) => record.signAll([aVote('notarize', 5, 0)]),
    'a signature that compacts the file': (record) => record.signAll([aPoolCommitment(6, 5, 6_000)]),
    'a halt': (record) => record.halt('exported'),
    'a gap': (record) => record.startRecovery(),
    'the end of a gap': (record) => record.finishRecovery({ name: record.gap?.name ?? '', from: 6 }),
    "a database's number in a gap": (record) => record.compareWithDatabase(2 ** 40),
    'a discarded commitment': (record) =>
      record.discardCommitment(signatureOf(commitment.kind, commitment.bytes)),
  }
  const contentOf = (record: SigningRecord) => [
    record.number,
    record.first,
    JSON.stringify([record.gap, record.entries().map(({ number, signature }) => [number, ...signature])]),
  ]
  const stateOf = (record: SigningRecord) => [...contentOf(record), record.halted]
  const aRecord = async (name: string) => {
    const file = new MemoryRecordFile()
    const record = await openRecord(file)
    await record.signAll([commitment])
    if (name.endsWith(' a gap')) await record.startRecovery()
    return { file, record }
  }

  for (const [name, change] of Object.entries(changes)) {
    it(`has ${name} on disk when the call resolves`, async () => {
      const { file, record } = await aRecord(name)
      const before = stateOf(record)
      for (const method of ['append', 'replace'] as const) {
        const write = file[method].bind(file)
        file[method] = (bytes) => new Promise(setImmediate).then(() => write(bytes))
      }
      await change(record)
      assert.notDeepEqual(stateOf(record), before)
      assert.deepEqual(stateOf(await openRecord(new MemoryRecordFile(file.content))), stateOf(record))
    })

    it(`signs nothing more, and keeps its content, after failing to write ${name}`, async () => {
      const { file, record } = await aRecord(name)
      const before = contentOf(record)
      file.fails = true
      await assert.rejects(change(record), /no space left/)
      file.fails = false
      assert.deepEqual(contentOf(record), before)
      // `record-failed` would stop the process, and the restart would lose the halt.
      await assert.rejects(
        record.signAll([commitment]),
        refused(name === 'a halt' ? 'halted' : 'record-failed'),
      )
    })
  }

  it('hands out nothing, not even a recorded signature, while it is halted or has a gap', async () => {
    for (const [name, code] of [
      ['a halt', 'halted'],
      ['a gap', 'gap'],
    ] as const) {
      const { file, record } = await aRecord('')
      await changes[name]?.(record)
      for (const each of [record, await openRecord(file)])
        for (const request of [commitment, aPoolCommitment(6)]) {
          assert.equal(each.isOpen(request), false)
          await assert.rejects(each.signAll([request]), refused(code))
          assert.equal(each.entries().length, 1)
        }
    }
  })

  it('withholds a signature if it is halted during the write, and stays halted when a gap would end', async () => {
    const { file, record } = await aRecord('')
    const append = file.append.bind(file)
    file.append = (bytes) => {
      void record.halt('used-elsewhere')
      return append(bytes)
    }
    await assert.rejects(record.signAll([aPoolCommitment(6)]), refused('halted'))
    await record.startRecovery()
    assert.equal(record.halted, undefined)
    await record.halt('exported')
    assert.equal(await record.finishRecovery({ name: record.gap?.name ?? '', from: 9 }), false)
    assert.ok(record.gap)
  })

  it('discards only a pool commitment, and opens no pruned height by that', async () => {
    const file = new MemoryRecordFile()
    const record = await openRecord(file)
    const { signatures } = await record.signAll([
      aVote('notarize', 3, 0),
      aVote('notarize', 5, 0),
      commitment,
      aPoolCommitment(6),
    ])
    for (const signature of [signatures[1], signatures[3], new Uint8Array(64)])
      await record.discardCommitment(signature)
    for (const each of [record, await openRecord(file)]) {
      assert.deepEqual([each.first, each.votedHeight, each.entries().length], [4, 5, 2])
      assert.deepEqual(
        [5, 6].map((height) => each.isOpen(aPoolCommitment(height, 9))),
        [false, true],
      )
      // Peers may still hold the discarded one.
      assert.deepEqual(
        [6, 7].map((height) => each.lacks(aPoolCommitment(height))),
        [false, true],
      )
      assert.deepEqual(
        [6, 7].map((height) => each.answersFor(height)),
        [false, true],
      )
    }
  })

  it('has its first signature on disk when the call resolves', async () => {
    const file = new MemoryRecordFile()
    const replace = file.replace.bind(file)
    file.replace = (bytes) => new Promise(setImmediate).then(() => replace(bytes))
    await (await openRecord(file)).signAll([commitment])
    assert.equal((await openRecord(file)).number, 1)
  })

  it('never reopens a height, whatever is signed or discarded at lower ones', async () => {
    const { file, record } = await aRecord('')
    await record.signAll([
      aVote('notarize', 9, 0),
      aVote('notarize', 7, 0),
      aPoolCommitment(9),
      aPoolCommitment(8),
    ])
    for (const index of [-2, -1]) await record.discardCommitment(record.entries().at(index)?.signature)
    for (const each of [record, await openRecord(file)]) {
      assert.deepEqual([each.first, each.votedHeight, each.entries().length], [7, 9, 2])
      assert.deepEqual([each.isOpen(aPoolCommitment(6)), each.lacks(aPoolCommitment(9))], [false, false])
    }
    await record.startRecovery()
    await record.finishRecovery({ name: record.gap?.name ?? '', from: 8 })
    assert.equal(record.entries().length, 1)
  })

  it('answers for evidence from the height at which it resumed, and not in a gap', async () => {
    const { record } = await aRecord('in a gap')
    assert.equal(record.answersFor(9), false)
    await record.finishRecovery({ name: record.gap?.name ?? '', from: 9 })
    assert.deepEqual(
      [8, 9].map((height) => record.answersFor(height)),
      [false, true],
    )
  })

  it('signs nothing again in a recovery that conflicts with what came back', async () => {
    const { record } = await aRecord('in a gap')
    const [held, other] = [aProposal(5, 0), aProposal(5, 0, blocks[1])]
    const signature = signatureOf(held.kind, held.bytes)
    const again = [other, aPoolCommitment(5, 9), aProposal(4, 0)]
    await record.finishRecovery({
      name: record.gap?.name ?? '',
      from: 5,
      held: [{ ...held, signature }],
      again,
    })
    assert.deepEqual(
      record.entries().map(({ bytes }) => bytes),
      [commitment.bytes, held.bytes],
    )
  })

  it('never lowers its number, and opens a gap only for a database that is ahead of it', async () => {
    const { record } = await aRecord('')
    await record.compareWithDatabase(1)
    assert.deepEqual([record.number, record.gap], [1, undefined])
    for (const gaps of [1, 2]) {
      await record.startRecovery()
      const { gap } = record
      for (const databaseNumber of [0, record.number]) await record.compareWithDatabase(databaseNumber)
      assert.deepEqual([record.number, record.gap], [gaps * 2 ** 36, gap])
    }
  })

  it('is corrupted if an intact line with the right number conflicts with an earlier one', async () => {
    const lineOf = async (...requests: SigningRequest[]) => {
      const file = new MemoryRecordFile()
      const record = await openRecord(file)
      for (const request of requests) await record.signAll([request])
      return `${Buffer.from(file.content ?? [])
        .toString()
        .split('\n')
        .at(-2)}\n`
    }
    const { file } = await aRecord('')
    for (const request of [commitment, aPoolCommitment(5, 9)]) {
      const content = Buffer.concat([file.content, Buffer.from(await lineOf(aPoolCommitment(4), request))])
      await assert.rejects(openRecord(new MemoryRecordFile(content)), { code: 'record-corrupted' })
    }
  })

  it('is refused if a field of an intact line is missing or of another type', async () => {
    const { file } = await aRecord('in a gap')
    const lines = Buffer.from(file.content).toString().trimEnd().split('\n')
    const [head, entry] = lines.map((line) => JSON.parse(line.slice(0, line.lastIndexOf(' '))))
    const lineOf = (fields: object) => {
      const text = JSON.stringify(fields)
      return `${text} ${createHash('sha256').update(text).digest('hex').slice(0, 16)}\n`
    }
    const open = (...fields: object[]) =>
      openRecord(new MemoryRecordFile(Buffer.from(fields.map(lineOf).join(''))))
    const spoiled = (part: object, keys: readonly string[]) =>
      keys.flatMap((key) => [undefined, null, -1, 0.5, []].map((wrong) => ({ ...part, [key]: wrong })))
    const gaps = [...spoiled(head.gap, ['name', 'isDecided']), { ...head.gap, unsignedFrom: -1 }]
    const heads = [
      ...spoiled(head, ['record', 'version', 'genesis', 'votingKey', 'number', 'kept', 'from', 'lateTo']),
      ...gaps.map((gap) => ({ ...head, gap })),
      { ...head, halted: 'for no reason' },
    ]
    const entries = [
      ...spoiled(entry, Object.keys(entry)),
      { ...entry, kind: 'notarize' },
      { ...entry, signature: '*' },
    ]
    await open(head, entry)
    for (const fields of [...heads.map((each) => [each, entry]), ...entries.map((each) => [head, each])])
      await assert.rejects(open(...fields), { name: 'StorageError' }, JSON.stringify(fields))
  })
})
