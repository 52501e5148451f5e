// Each verdict of a signing record that stops signing must outlast a restart (protocol D14).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { SignerService } from '../../../../src/node/signer/index.ts'
import { signerProtocol } from '../../../../src/node/signer/wire.ts'
import { checkAgainstDatabase, isDecidedAt, type RecordFile } from '../../../../src/state/storage/index.ts'
import {
  aVote,
  blockY,
  MemoryRecordFile,
  openRecord,
  owner,
  signatureOf,
} from '../../state/storage/signing/signing-fixture.ts'

const [earlier, foreign, next] = [
  aVote('notarize', 5, 0),
  aVote('notarize', 5, 0, blockY),
  aVote('notarize', 6, 0),
]
const signed = (request: typeof next) => ({ ...request, signature: signatureOf(request.kind, request.bytes) })

/** Starts a signer on the file. Starting another on the same file is a restart after a kill. */
async function aSigner(file: RecordFile) {
  const record = await openRecord(file)
  const errors: { notSaved?: string }[] = []
  const log = { info: () => undefined, warn: () => undefined, error: (fields: object) => errors.push(fields) }
  const service = new SignerService({ ...owner, record, isOwn: () => true, log })
  const client = { name: 'a node', isKnown: false }
  const ask = (call: object) => service.answer(call, client)
  return {
    record,
    errors,
    ask,
    state: () => service.stateFor(client),
    hello: (databaseNumber: number) =>
      ask({ ask: 'hello', protocol: signerProtocol, genesis: owner.genesisHash, databaseNumber }),
    sign: async (request = next) => (await ask({ ask: 'sign', requests: [request] }))[0],
  }
}

type Signer = Awaited<ReturnType<typeof aSigner>>

async function aSignerThatHasSigned() {
  const file = new MemoryRecordFile()
  const signer = await aSigner(file)
  await signer.sign(earlier)
  return { file, signer }
}

/** The verdicts that a node's evidence causes, each with the refusal that follows. */
const halts: [string, (signer: Signer) => Promise<unknown>, string][] = [
  ['a stale record', ({ hello }) => hello(2), 'record-older'],
  [
    'a foreign signature',
    ({ ask }) => ask({ ask: 'seen', signed: [signed(foreign)], isEvidence: false }),
    'halted',
  ],
  [
    'evidence of a double-sign',
    ({ ask }) => ask({ ask: 'seen', signed: [earlier, foreign].map(signed), isEvidence: true }),
    'halted',
  ],
]

const verdicts: typeof halts = [
  ...halts,
  ['an export', ({ record }) => record.halt('exported'), 'halted'],
  ['an open recovery', ({ record }) => record.startRecovery(), 'gap'],
  [
    'the first height after a recovery',
    async ({ record, ask }) => {
      await record.startRecovery()
      await ask({ ask: 'close-gap', name: record.gap?.name, from: 9 })
    },
    'forgotten',
  ],
]

for (const [name, cause, refused] of verdicts)
  test(`${name} stops signing after a restart too, whichever node connects first`, async () => {
    const { file, signer } = await aSignerThatHasSigned()
    await cause(signer)
    assert.deepEqual(await signer.sign(), { refused })
    const restarted = await aSigner(file)
    await restarted.hello(0)
    assert.deepEqual(await restarted.sign(), { refused })
  })

for (const [name, cause, refused] of halts) {
  test(`${name} is neither logged nor reported before it is on disk, and nothing is signed meanwhile`, async () => {
    const { file } = await aSignerThatHasSigned()
    const write = Promise.withResolvers<void>()
    const signer = await aSigner({
      read: () => file.read(),
      append: (bytes) => file.append(bytes),
      replace: (bytes) => write.promise.then(() => file.replace(bytes)),
    })
    const [causing, signing] = [cause(signer), signer.sign()]
    await turn()
    assert.deepEqual(
      [signer.errors, signer.state().halted, signer.state().isRecordOld],
      [[], undefined, false],
    )
    write.resolve()
    await causing
    assert.deepEqual([await signing, signer.errors.length], [{ refused: 'halted' }, 1])
  })

  test(`${name} that cannot be written keeps the process running, and the log warns against a restart`, async () => {
    const { file, signer } = await aSignerThatHasSigned()
    file.fails = true
    await cause(signer)
    assert.deepEqual(await signer.sign(), { refused })
    assert.match(signer.errors[0]?.notSaved ?? '', /a restart would end this halt: no space left/)
  })
}

test('a missing record stays missing after a restart with an empty database, until a recovery', async () => {
  const file = new MemoryRecordFile()
  await (await openRecord(file)).compareWithDatabase(2 ** 37 + 5)
  const record = await openRecord(file)
  assert.equal(checkAgainstDatabase(record, 0)?.code, 'record-missing')
  await record.startRecovery()
  assert.equal(checkAgainstDatabase(await openRecord(file), 2 ** 37 + 5), undefined)
})

test('earlier releases read a stale record as one whose key is used elsewhere', async () => {
  const { file, signer } = await aSignerThatHasSigned()
  await signer.hello(2)
  assert.match(Buffer.from(file.content ?? []).toString(), /"halted":"used-elsewhere"/)
})

test("a later block postpones the operator's override after a restart too", async () => {
  const { file, signer } = await aSignerThatHasSigned()
  await signer.record.startRecovery(0, { isDecided: true })
  await signer.ask({ ask: 'seen', signed: [], isEvidence: false, finalHeight: 12 })
  const { gap = assert.fail() } = await openRecord(file)
  assert.deepEqual([isDecidedAt(gap, 12), isDecidedAt(gap, 13)], [false, true])
})

test('a later block never turns an undecided recovery into a decided one', async () => {
  const { record } = await aSigner(new MemoryRecordFile())
  await record.startRecovery()
  await record.noteFinal(12)
  assert.equal(isDecidedAt(record.gap ?? assert.fail(), 13), false)
})

test("a request that relies on the operator's override ends no recovery at or below a later block", async () => {
  const signAfter = async (end: { from: number; held?: []; isWitnessed?: boolean }) => {
    const { record, ask, sign } = await aSigner(new MemoryRecordFile())
    await record.startRecovery(0, { isDecided: true })
    const name = record.gap?.name
    await ask({ ask: 'seen', signed: [], isEvidence: false, finalHeight: 12 })
    await ask({ ask: 'close-gap', name, ...end })
    return (await sign(aVote('finalize', end.from, 0))).refused ?? 'signed'
  }
  assert.equal(await signAfter({ from: 3, held: [], isWitnessed: false }), 'gap')
  assert.equal(await signAfter({ from: 12, held: [] }), 'gap', 'from a node of release 0.8.0')
  assert.equal(await signAfter({ from: 13, held: [] }), 'signed')
  assert.equal(await signAfter({ from: 12 }), 'signed', 'D7 needs no override')
  assert.equal(await signAfter({ from: 12, held: [], isWitnessed: true }), 'signed', 'D8 needs no override')
})

test('a block that is reported just after the end of a recovery is never signed again', async () => {
  for (const [finalHeight, first] of [
    [2, 3],
    [3, 4],
    [4, 5],
    [12, 5],
  ]) {
    const file = new MemoryRecordFile()
    const { record, ask } = await aSigner(file)
    await record.startRecovery(0, { isDecided: true })
    const closing = ask({ ask: 'close-gap', name: record.gap?.name, from: 3, held: [], finalHeight: 2 })
    await Promise.all([closing, ask({ ask: 'seen', signed: [], isEvidence: false, finalHeight })])
    const restarted = await openRecord(file)
    assert.equal(restarted.first, first)
    assert.ok(restarted.lacks(aVote('finalize', 5, 0)), 'a later block still exposes the record')
  }
})

test('a signature that is reported while the end of a recovery is being written halts the record', async () => {
  const { record, ask, sign } = await aSigner(new MemoryRecordFile())
  await record.startRecovery(0, { isDecided: true })
  await Promise.all([
    ask({ ask: 'close-gap', name: record.gap?.name, from: 3, held: [], finalHeight: 2 }),
    ask({ ask: 'seen', signed: [signed(aVote('finalize', 12, 0))], isEvidence: false, finalHeight: 12 }),
  ])
  assert.equal(record.halted, 'used-elsewhere')
  assert.equal((await sign(aVote('finalize', 5, 0, blockY))).refused, 'halted')
})

test("a node's higher number does not restore an override whose postponement is being written", async () => {
  const { record, ask, hello } = await aSigner(new MemoryRecordFile())
  await record.startRecovery(0, { isDecided: true })
  await Promise.all([ask({ ask: 'seen', signed: [], isEvidence: false, finalHeight: 12 }), hello(2 ** 40)])
  assert.ok(record.number > 2 ** 40)
  assert.equal(await record.finishRecovery({ name: record.gap?.name ?? '', from: 3, held: [] }), false)
  assert.equal(isDecidedAt(record.gap ?? assert.fail(), 12), false)
})

test("a height from the operator refuses no request of release 0.8.0's nodes, but a saved postponement does", async () => {
  for (const finalHeight of [12, 100]) {
    const file = new MemoryRecordFile()
    const record = await openRecord(file)
    await record.startRecovery(0, { isDecided: false, unsignedFrom: 100 })
    await record.noteFinal(finalHeight)
    const restarted = await openRecord(file)
    const isClosed = await restarted.finishRecovery({ name: record.gap?.name ?? '', from: 13, held: [] })
    assert.equal(isClosed, finalHeight === 12)
  }
})

test('a final height changes no record that is complete, or that has voted for that block', async () => {
  const { record, sign } = await aSigner(new MemoryRecordFile())
  await record.noteFinal(12)
  assert.ok(record.isMissing)
  await record.startRecovery()
  await record.finishRecovery({ name: record.gap?.name ?? '', from: 3, held: [] })
  await sign(aVote('finalize', 3, 0))
  await record.noteFinal(3)
  assert.deepEqual([record.first, record.entries().length], [3, 1])
})
