// The signer's handlers and the validation of its requests, without a node's client.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { duplexPair } from 'node:stream'
import { test } from 'node:test'
import { Failover, SignerServer, SignerService } from '../../../../src/node/signer/index.ts'
import { readMethodCall, signerProtocol, writeLine } from '../../../../src/node/signer/wire.ts'
import type { SigningRequest } from '../../../../src/state/storage/index.ts'
import {
  aPoolCommitment,
  aProposal,
  aVote,
  blockY,
  MemoryRecordFile,
  openRecord,
  owner,
  signatureOf,
} from '../../state/storage/signing/signing-fixture.ts'

const silent = () => undefined
const signed = (request: SigningRequest) => ({
  ...request,
  signature: signatureOf(request.kind, request.bytes),
})
const forged = (request: SigningRequest) => ({ ...request, signature: new Uint8Array(64) })
const hello = {
  ask: 'hello',
  protocol: signerProtocol,
  genesis: owner.genesisHash,
  databaseNumber: 0,
} as const

/** Its disk takes a turn of the event loop for each write. */
async function aSigner() {
  const file = new MemoryRecordFile()
  const late = (write: () => Promise<void>) => new Promise(setImmediate).then(write)
  const record = await openRecord({
    read: () => file.read(),
    append: (bytes) => late(() => file.append(bytes)),
    replace: (bytes) => late(() => file.replace(bytes)),
  })
  const clock = { nowMs: 0 }
  const options = {
    ...owner,
    record,
    isOwn: ({ kind, bytes, signature }) => Buffer.compare(signatureOf(kind, bytes), signature) === 0,
    log: { info: silent, warn: silent, error: silent },
    elapsedMs: () => clock.nowMs,
  }
  const service = new SignerService(options)
  const client = { name: 'a node', isKnown: false }
  const ask = (call: object, from = client) => service.answer(call, from)
  const sign = (...requests: SigningRequest[]) => ask({ ask: 'sign', requests })
  return {
    service,
    options,
    client,
    record,
    file,
    clock,
    ask,
    sign,
    onDisk: () => openRecord(new MemoryRecordFile(file.content)),
  }
}

test('a refusal carries the one signature that conflicts, and spoils no other request of its call', async () => {
  const { sign } = await aSigner()
  const earlier = [5, 6].flatMap((height) =>
    [0, 1].flatMap((view) => [
      aProposal(height, view),
      aVote('notarize', height, view),
      aVote('nullify', height, view),
    ]),
  )
  await sign(...earlier)
  const [before, after] = [aPoolCommitment(5), aPoolCommitment(6)]
  assert.deepEqual(
    await sign(before, aVote('notarize', 6, 1, blockY), aVote('finalize', 6, 1), aPoolCommitment(3), after),
    [
      { signature: signed(before).signature },
      { refused: 'second-in-view', signed: signed(aVote('notarize', 6, 1)) },
      { refused: 'finalize-after-nullify', signed: signed(aVote('nullify', 6, 1)) },
      { refused: 'forgotten' },
      { signature: signed(after).signature },
    ],
  )
})

test('a record is stale exactly if a database is ahead of it, and then for every node', async () => {
  const { ask, sign, service, client } = await aSigner()
  await sign(aVote('notarize', 5, 0), aPoolCommitment(6))
  const { entries } = await ask({ ...hello, databaseNumber: 2 })
  assert.deepEqual(entries, [aVote('notarize', 5, 0), aPoolCommitment(6)].map(signed))
  const { number, firstHeight, votedHeight, isRecordOld } = service.stateFor(client)
  assert.deepEqual([number, firstHeight, votedHeight, isRecordOld], [2, 4, 5, false])
  await ask({ ...hello, databaseNumber: 3 }, { name: 'another', isKnown: false })
  await ask(hello)
  assert.deepEqual(
    await sign(aPoolCommitment(6), aPoolCommitment(7)),
    Array(2).fill({ refused: 'record-older' }),
  )
})

test("a database that is ahead of a record in recovery raises the record's number", async () => {
  const { ask, record, service, client } = await aSigner()
  await record.startRecovery()
  await ask({ ...hello, databaseNumber: 2 ** 40 })
  assert.ok(record.number > 2 ** 40 && !service.stateFor(client).isRecordOld)
})

test('a node of another protocol or chain stays unknown, and an unknown one gets no signature', async () => {
  const { ask, client, options, record } = await aSigner()
  for (const other of [
    { protocol: signerProtocol + 1 },
    { protocol: signerProtocol - 1 },
    { genesis: 'ff'.repeat(32) },
  ])
    await assert.rejects(ask({ ...hello, ...other }))
  assert.equal(client.isKnown, false)

  const [own, served] = duplexPair()
  new SignerServer(options).serve(served, 'a node')
  writeLine(own, { id: 1, ...hello, genesis: 'ff'.repeat(32) })
  await once(own, 'data')
  writeLine(own, { id: 2, ask: 'sign', requests: [aPoolCommitment(5)] })
  const ending = await Promise.race([once(served, 'error'), once(own, 'data')])
  assert.match(String(ending), /did not send a hello/)
  assert.equal(record.number, 0)
})

test('a node that has left gets no signature', async () => {
  const { service, client, sign, record } = await aSigner()
  service.leave(client)
  assert.deepEqual([await sign(aPoolCommitment(5)), record.number], [[], 0])
})

test('only genuine signatures close a gap or halt the signer, and both are on disk before the answer', async () => {
  const { ask, record, onDisk } = await aSigner()
  await record.startRecovery()
  const [held, again] = [aVote('notarize', 5, 0), aProposal(5, 0)]
  await ask({
    ask: 'close-gap',
    name: record.gap?.name,
    from: 5,
    held: [forged(aPoolCommitment(5)), signed(held)],
    again: [again],
  })
  assert.deepEqual(
    (await onDisk()).entries().map(({ signature }) => signature),
    [held, again].map((each) => signed(each).signature),
  )

  const pairAt = (height: number) => [aVote('notarize', height, 0), aVote('notarize', height, 0, blockY)]
  const reports = [
    [false, { signed: [], isEvidence: true }],
    [false, { signed: [forged(aPoolCommitment(7))], isEvidence: false }],
    [false, { signed: [forged(aPoolCommitment(7)), signed(held)], isEvidence: false }],
    // The record may lack signatures at the two heights at which it resumed.
    [false, { signed: pairAt(6).map(signed), isEvidence: true }],
    [false, { signed: [signed(aVote('notarize', 6, 0)), signed(aVote('notarize', 7, 0))], isEvidence: true }],
    [true, { signed: [signed(held), signed(aPoolCommitment(7))], isEvidence: false }],
  ] as const
  for (const [halts, report] of reports) {
    await ask({ ask: 'seen', ...report })
    assert.equal((await onDisk()).halted, halts ? 'used-elsewhere' : undefined)
  }

  const pruned = await aSigner()
  await pruned.sign(aPoolCommitment(9))
  for (const isEvidence of [false, true]) {
    await pruned.ask({ ask: 'seen', signed: pairAt(2).map(signed), isEvidence })
    assert.equal(pruned.record.halted !== undefined, isEvidence, 'evidence counts at a pruned height too')
  }
})

test('a vote is never discarded, and a commitment from a recovery only after its own minute', async () => {
  const { ask, record, clock, onDisk } = await aSigner()
  await record.startRecovery()
  const held = [aVote('notarize', 5, 0), aPoolCommitment(5)].map(signed)
  clock.nowMs = 100_000
  await ask({ ask: 'close-gap', name: record.gap?.name, from: 5, held })
  clock.nowMs += 59_999
  await assert.rejects(ask({ ask: 'strike', signature: held[1]?.signature }), /only a minute after/)
  clock.nowMs += 1
  for (const { signature } of held) await ask({ ask: 'strike', signature })
  assert.deepEqual(
    (await onDisk()).entries().map(({ subject }) => subject.kind),
    ['notarize'],
  )
})

test('a request with any field of another type, or to sign for another purpose, is malformed', () => {
  const bytes = new Uint8Array(1)
  const payload = signed(aPoolCommitment(5))
  const calls = [
    hello,
    { ask: 'sign', requests: [aPoolCommitment(5), aPoolCommitment(6)] },
    { ask: 'prove', alpha: bytes },
    { ask: 'seen', signed: [payload], isEvidence: false },
    { ask: 'close-gap', name: 'gap', from: 5, held: [payload], again: [aProposal(5, 0)] },
    { ask: 'strike', signature: bytes },
    { ask: 'vouch', peer: 'peer' },
    { ask: 'attest', kind: 'block', bytes },
    { ask: 'open', requests: [{ call: bytes, first: 255, count: 1 }] },
  ]
  /** The value, with one of its parts wrong. */
  const spoiled = (value: unknown): unknown[] => {
    if (typeof value === 'number') return [-1, 0.5, '1']
    if (typeof value !== 'object' || value instanceof Uint8Array) return [7]
    const parts = Object.entries(value ?? {}).flatMap(([key, part]) =>
      spoiled(part).map((wrong) =>
        Object.assign(Array.isArray(value) ? [...value] : { ...value }, { [key]: wrong }),
      ),
    )
    return [7, ...parts]
  }
  const others = [
    ...['batch', 'heartbeat', 'set-change'].map((kind) => ({ ask: 'sign', requests: [{ kind, bytes }] })),
    { ask: 'attest', kind: 'notarize', bytes },
    { ask: 'constructor' },
    { ask: 'vouch', peer: 'p'.repeat(256) },
    { ask: 'open', requests: [{ call: bytes, first: 256, count: 1 }] },
    { ask: 'open', requests: Array(17).fill({ call: bytes, first: 0, count: 1 }) },
  ]
  for (const call of calls) readMethodCall({ id: 1, ...call })
  for (const call of [...calls.flatMap(spoiled), ...others])
    assert.throws(() => readMethodCall({ id: 1, ...call }), TypeError, JSON.stringify(call))
})

test('a commitment may be discarded a minute after it was signed, although nothing was signed since', async () => {
  const { ask, sign, clock, record } = await aSigner()
  const [{ signature }] = await sign(aPoolCommitment(5))
  clock.nowMs += 60_000
  await ask({ ask: 'strike', signature })
  assert.deepEqual(record.entries(), [])
})

test("a standby's call waits while any of its requests is open, and gets the active node's signatures", async () => {
  const { options, client: active } = await aSigner()
  const service = new SignerService({ ...options, failover: new Failover({ schedule: () => silent }) })
  const standby = { name: 'standby', isKnown: true }
  for (const node of [active, standby]) service.arrive(node)
  assert.equal(service.stateFor(standby).isBehindAnother, true)
  const [first, own, other] = [aVote('notarize', 5, 0), aPoolCommitment(6), aPoolCommitment(6, 9)]
  await service.answer({ ask: 'sign', requests: [first] }, active)
  const waiting = service.answer({ ask: 'sign', requests: [first, other] }, standby)
  await new Promise(setImmediate)
  await service.answer({ ask: 'sign', requests: [own] }, active)
  assert.deepEqual((await waiting)[1], { refused: 'second-commitment', signed: signed(own) })
})

test('a node that is silent for ten seconds is disconnected', async (t) => {
  const { options } = await aSigner()
  t.mock.timers.enable({ apis: ['setInterval'] })
  const [own, served] = duplexPair()
  new SignerServer(options).serve(served, 'a node')
  for (const _ of [1, 2]) {
    writeLine(own, { id: 1, ...hello })
    await once(own, 'data')
    t.mock.timers.tick(10_000)
    assert.equal(served.destroyed, false)
  }
  t.mock.timers.tick(2_000)
  assert.equal(served.destroyed, true)
})
