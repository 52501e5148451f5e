// A signer and the nodes of one validator, connected by streams in memory.
import assert from 'node:assert/strict'
import { type Duplex, duplexPair } from 'node:stream'
import { type TestContext, test } from 'node:test'
import { SignerClient, SignerServer, type SignerServerOptions } from '../../../../src/node/signer/index.ts'
import { Failover } from '../../../../src/node/signer/failover.ts'
import { type RecordFile, StorageError } from '../../../../src/state/storage/index.ts'
import type { Hash, PublicKey } from '../../../../src/core/types/index.ts'
import {
  aPoolCommitment,
  aVote,
  blockX,
  blockY,
  MemoryRecordFile,
  openRecord,
  signatureOf,
} from '../../state/storage/signing/signing-fixture.ts'

const genesisHash = 'aa'.repeat(32) as Hash
const silent = () => undefined

async function aSigner(
  file: RecordFile = new MemoryRecordFile(),
  options: Partial<SignerServerOptions> = {},
) {
  const record = await openRecord(file)
  const errors: string[] = []
  const server = new SignerServer({
    record,
    genesisHash,
    votingKey: 'bb'.repeat(32) as PublicKey,
    vrfKey: 'cc'.repeat(32),
    prove: (alpha) => alpha.toReversed(),
    vouch: () => ({ until: 0, signature: new Uint8Array(64) }),
    isOwn: ({ kind, bytes, signature }) => Buffer.compare(signatureOf(kind, bytes), signature) === 0,
    log: { info: silent, warn: silent, error: (_, text) => errors.push(text) },
    onFatal: (error) => assert.fail(String(error)),
    ...options,
  })
  return { server, record, errors }
}

/** A node whose connections lead to the signer that `signerOf` names at the time; to none while it is undefined. */
function aNode(signerOf: () => SignerServer | undefined, { databaseNumber = 0, genesis = genesisHash } = {}) {
  const streams: Duplex[] = []
  const warnings: object[] = []
  const numbers: number[] = []
  const client = new SignerClient({
    connect: () => {
      const [own, other] = duplexPair()
      streams.push(own, other)
      const server = signerOf()
      if (server === undefined) setImmediate(() => own.destroy())
      else server.serve(other, 'a node')
      return own
    },
    genesisHash: genesis,
    databaseNumber: () => databaseNumber,
    onNumber: (number) => numbers.push(number),
    log: { info: silent, warn: (about) => warnings.push(about) },
    times: { retryMs: 1 },
  })
  const cut = () => {
    for (const stream of streams.splice(0)) stream.destroy()
  }
  return { client, cut, warnings, numbers }
}

function end(t: TestContext, nodes: readonly ReturnType<typeof aNode>[]) {
  t.after(() => {
    for (const { client, cut } of nodes) {
      client.close()
      cut()
    }
  })
}

const notarize = aVote('notarize', 5, 0, blockX)
const signed = ({ kind, bytes }: typeof notarize) => ({ signature: signatureOf(kind, bytes) })

test('two nodes that ask for the same bytes get one signature; who asks for others gets the earlier one with the refusal', async (t) => {
  const { server, record } = await aSigner(undefined, { failover: new Failover({ failoverDelayMs: 1 }) })
  const nodes = [aNode(() => server), aNode(() => server)]
  end(t, nodes)
  const [first, second] = nodes.map(({ client }) => client) as [SignerClient, SignerClient]
  await Promise.all([first.met, second.met])

  assert.deepEqual(await first.sign([notarize]), [signed(notarize)])
  assert.deepEqual(await second.sign([notarize]), [signed(notarize)])
  assert.equal(record.number, 1)
  assert.deepEqual(
    await second.sign([aVote('notarize', 5, 0, blockY), aPoolCommitment(4)]).then(([answer]) => answer),
    {
      refused: 'second-in-view',
      signed: { ...notarize, ...signed(notarize) },
    },
  )
})

test('a node that stands by is served when the first one is gone', async (t) => {
  const { server } = await aSigner(undefined, { failover: new Failover({ failoverDelayMs: 1e6 }) })
  const [first, second] = [aNode(() => server), aNode(() => server)]
  end(t, [first, second])
  await Promise.all([first.client.met, second.client.met])
  await first.client.sign([notarize])

  const next = aVote('notarize', 6, 0)
  const waiting = second.client.sign([next])
  // Its later question is answered before the vote, which waits behind the first node.
  assert.deepEqual(await second.client.ask('prove', { alpha: Uint8Array.of(1, 2) }), Uint8Array.of(2, 1))
  assert.equal(second.client.state.isBehindAnother, true)
  first.cut()
  assert.deepEqual(await waiting, [signed(next)])
  assert.equal(second.client.state.isBehindAnother, false)
})

test('a node that stands by takes the place of one that is connected and asks for nothing', async (t) => {
  const { server } = await aSigner(undefined, { failover: new Failover({ failoverDelayMs: 1 }) })
  const [first, second] = [aNode(() => server), aNode(() => server)]
  end(t, [first, second])
  await first.client.met
  await first.client.sign([notarize])
  await second.client.met
  const next = aVote('notarize', 6, 0)
  assert.deepEqual(await second.client.sign([next]), [signed(next)])
  assert.equal(second.client.state.isBehindAnother, false)
  // The first one comes back from its sleep, and what it asks for contradicts nothing.
  assert.deepEqual(await first.client.sign([aVote('finalize', 5, 0)]), [signed(aVote('finalize', 5, 0))])
})

test('requests outlive the signer and the connection, and what was signed before is answered again', async (t) => {
  const file = new MemoryRecordFile()
  let { server } = await aSigner(file)
  let isUp = true
  const node = aNode(() => (isUp ? server : undefined))
  end(t, [node])
  await node.client.met
  await node.client.sign([notarize])

  isUp = false
  node.cut()
  const waiting = node.client.sign([notarize, aVote('finalize', 5, 0, blockX)])
  const over = node.client.sign([aPoolCommitment(4)])
  node.client.settle(4)
  assert.deepEqual(await over, [], 'its height is over')
  ;({ server } = await aSigner(file))
  isUp = true
  assert.deepEqual(await waiting, [signed(notarize), signed(aVote('finalize', 5, 0, blockX))])
  assert.equal(node.client.unreachableReason, undefined)
})

test('a signer whose disk is full ends without an answer, and the next one gives it', async (t) => {
  const file = new MemoryRecordFile()
  const full = {
    read: () => file.read(),
    replace: (bytes: Uint8Array) => file.replace(bytes),
    append: () => Promise.reject(new StorageError('write-failed', 'the disk is full')),
  }
  const failures: unknown[] = []
  let { server } = await aSigner(full, { onFatal: (error) => failures.push(error) })
  const node = aNode(() => server)
  end(t, [node])
  await node.client.met
  // The first signature makes the file, the next ones are appended.
  await node.client.sign([notarize])
  const both = [aVote('finalize', 5, 0), aPoolCommitment(6)]
  const waiting = both.map((request) => node.client.sign([request]))
  while (failures.length < both.length) await new Promise(setImmediate)
  ;({ server } = await aSigner(file))
  node.cut()
  assert.deepEqual(
    await Promise.all(waiting),
    both.map((request) => [signed(request)]),
  )
})

test('a vote of a height that the record has left behind is handed out again', async (t) => {
  const { server } = await aSigner()
  const [first, second] = [aNode(() => server), aNode(() => server)]
  end(t, [first, second])
  await Promise.all([first.client.met, second.client.met])
  await first.client.sign([notarize, aVote('notarize', 6, 0)])
  assert.deepEqual(await second.client.sign([notarize]), [signed(notarize)])
})

test("the other node's signatures are no foreign ones; those that the record lacks end all signing", async (t) => {
  const { server, record, errors } = await aSigner()
  const [first, second] = [aNode(() => server), aNode(() => server)]
  end(t, [first, second])
  await Promise.all([first.client.met, second.client.met])
  await first.client.sign([notarize])

  second.client.reportSeen({ signed: [{ ...notarize, ...signed(notarize) }], isEvidence: false })
  const foreign = aVote('notarize', 5, 0, blockY)
  second.client.reportSeen({ signed: [{ ...foreign, signature: new Uint8Array(64) }], isEvidence: false })
  await second.client.ask('prove', { alpha: new Uint8Array() })
  assert.equal(record.halted, undefined, 'a forged signature proves nothing')
  second.client.reportSeen({ signed: [{ ...foreign, ...signed(foreign) }], isEvidence: false })
  await second.client.ask('prove', { alpha: new Uint8Array() })
  assert.equal(record.halted, 'used-elsewhere')
  assert.match(errors[0] ?? '', /another process is signing/)
  assert.deepEqual(await first.client.sign([aVote('finalize', 5, 0)]), [{ refused: 'halted' }])
})

test('a report that the signer has not answered reaches it after its restart, before any request', async (t) => {
  const file = new MemoryRecordFile()
  let server: SignerServer | undefined = (await aSigner(file)).server
  const node = aNode(() => server)
  end(t, [node])
  await node.client.met
  server = undefined
  node.cut()
  const waiting = node.client.sign([aVote('notarize', 5, 0, blockY)])
  node.client.reportSeen({ signed: [{ ...notarize, ...signed(notarize) }], isEvidence: false })
  ;({ server } = await aSigner(file))
  assert.deepEqual(await waiting, [{ refused: 'halted' }])
})

test('a signer that comes back as a copy from before a report gets that report again', async (t) => {
  let { server } = await aSigner()
  const node = aNode(() => server)
  end(t, [node])
  await node.client.met
  for (const request of [notarize, aVote('notarize', 1, 0)])
    node.client.reportSeen({ signed: [{ ...request, ...signed(request) }], isEvidence: false })
  await node.client.ask('state', {})
  const copy = await aSigner()
  await copy.record.signAll([aVote('notarize', 1, 0)])
  server = copy.server
  node.cut()
  assert.deepEqual(await node.client.sign([aVote('notarize', 2, 0)]), [{ refused: 'halted' }])
})

test("a node's blocks keep another node of the validator from ending a recovery below them", async (t) => {
  const { server, record } = await aSigner()
  await record.startRecovery(0, { isDecided: true })
  const [lagging, ahead] = [aNode(() => server), aNode(() => server)]
  end(t, [lagging, ahead])
  await Promise.all([lagging.client.met, ahead.client.met])
  const request = { name: record.gap?.name ?? '', held: [] }
  ahead.client.settle(8)
  await ahead.client.ask('state', {})
  await lagging.client.finishRecovery({ ...request, from: 5 })
  assert.deepEqual(await lagging.client.sign([notarize]), [{ refused: 'gap' }])
  await ahead.client.finishRecovery({ ...request, from: 9 })
  assert.deepEqual([record.gap, record.first], [undefined, 9])
})

test("a standby learns the signer's number and heights from every reply", async (t) => {
  const { server } = await aSigner()
  const [active, standby] = [aNode(() => server), aNode(() => server)]
  end(t, [active, standby])
  await Promise.all([active.client.met, standby.client.met])
  await active.client.sign([notarize, aVote('nullify', 6, 0)])
  await standby.client.ask('state', {})
  const { votedHeight, blockVoteHeight } = standby.client.state
  assert.deepEqual([standby.numbers.at(-1), votedHeight, blockVoteHeight], [2, 6, 5])
})

test('nothing is signed with a record that is older than what a node has seen of it', async (t) => {
  const { server, errors } = await aSigner()
  const node = aNode(() => server, { databaseNumber: 7 })
  end(t, [node])
  await node.client.met
  assert.deepEqual(await node.client.sign([notarize]), [{ refused: 'record-older' }])
  assert.equal(node.client.state.isRecordOld, true)
  assert.match(errors[0] ?? '', /signing resume/)
})

test('a node that comes back after the record had a gap takes it for no old copy', async (t) => {
  const { server, record, errors } = await aSigner()
  await record.startRecovery()
  const first = aNode(() => server, { databaseNumber: 3 })
  end(t, [first])
  await first.client.met
  await first.client.finishRecovery({ name: record.gap?.name ?? '', from: 5 })
  assert.deepEqual(await first.client.sign([notarize]), [signed(notarize)])
  const late = aNode(() => server, { databaseNumber: 1_000_000 })
  end(t, [late])
  await late.client.met
  assert.deepEqual(await late.client.sign([notarize]), [signed(notarize)])
  assert.deepEqual(errors, [])
})

test('an old answer of the others closes no gap that opened after it', async (t) => {
  const file = new MemoryRecordFile()
  let { server, record } = await aSigner(file)
  await record.startRecovery()
  const gap = record.gap?.name ?? ''
  let isUp = true
  const node = aNode(() => (isUp ? server : undefined))
  end(t, [node])
  await node.client.met
  isUp = false
  node.cut()
  const closing = node.client.finishRecovery({ name: gap, from: 5 })
  // The signer's disk is lost meanwhile.
  ;({ server, record } = await aSigner())
  await record.startRecovery()
  isUp = true
  await closing
  assert.notEqual(record.gap, undefined)
  assert.deepEqual(await node.client.sign([notarize]), [{ refused: 'gap' }])
})

for (const when of ['as the connection breaks', 'during an outage'])
  test(`a request to close a gap that is made ${when} is not sent after the reconnect`, async (t) => {
    const { server, record } = await aSigner()
    await record.startRecovery(0, { isDecided: true })
    const name = record.gap?.name ?? ''
    let isUp = true
    const { client, cut, ...node } = aNode(() => (isUp ? server : undefined))
    end(t, [{ client, cut, ...node }])
    await client.met
    isUp = false
    cut()
    if (when === 'during an outage')
      while (client.unreachableReason === undefined) await new Promise(setImmediate)
    const closing = client.finishRecovery({ name, from: 5, held: [] })
    isUp = true
    await closing
    assert.deepEqual(await client.sign([notarize]), [{ refused: 'gap' }])
    await client.finishRecovery({ name, from: 9, held: [] })
    assert.deepEqual([record.gap, record.first], [undefined, 9])
  })

for (const [key, halted] of [
  ['bb', 'stale'],
  ['ee', undefined],
])
  test(`a node that reconnects ${halted ? 'halts an empty record of its key' : 'halts no signer of another key'}`, async (t) => {
    let { server, record } = await aSigner()
    await record.signAll([notarize])
    const node = aNode(() => server, { databaseNumber: 1 })
    end(t, [node])
    await node.client.met
    ;({ server, record } = await aSigner(undefined, { votingKey: key?.repeat(32) as PublicKey }))
    node.cut()
    const isAnswered = () =>
      node.client.state.isRecordOld || /voting key has changed/.test(node.client.unreachableReason ?? '')
    while (!isAnswered()) await new Promise(setImmediate)
    assert.equal(record.halted, halted)
  })

test('a node of another network is told so', async (t) => {
  const { server } = await aSigner()
  const node = aNode(() => server, { genesis: 'dd'.repeat(32) as Hash })
  end(t, [node])
  while (node.warnings.length === 0) await new Promise(setImmediate)
  assert.match(JSON.stringify(node.warnings[0]), /belongs to another network, with genesis hash aaaa/)
})

test('withdraws a pool commitment only after a minute on its own clock, and logs it', async (t) => {
  const file = new MemoryRecordFile()
  const warnings: string[] = []
  let nowMs = 0
  const start = async () => {
    const log = { info: silent, warn: (_: object, text: string) => void warnings.push(text), error: silent }
    const { server } = await aSigner(file, { log, elapsedMs: () => nowMs })
    const node = aNode(() => server)
    end(t, [node])
    await node.client.met
    return node.client
  }
  const [first, second] = [aPoolCommitment(7, 5), aPoolCommitment(7, 6)]
  const signature = signatureOf(first.kind, first.bytes)
  let client = await start()
  const signsSecond = async () => (await client.sign([second])).some((answer) => 'signature' in answer)
  nowMs = 100_000
  await client.sign([first])
  nowMs += 59_999
  await assert.rejects(client.discardCommitment(signature), /only a minute after/)
  assert.equal(await signsSecond(), false)

  nowMs += 1
  client = await start()
  await assert.rejects(
    client.discardCommitment(signature),
    /only a minute after/,
    'a restart begins the minute again',
  )
  nowMs += 60_000
  await client.sign([first])
  await client.discardCommitment(signature)
  assert.equal(await signsSecond(), true)
  await assert.rejects(
    client.discardCommitment(signatureOf(second.kind, second.bytes)),
    /only a minute after/,
  )
  assert.deepEqual(
    warnings.map((text) => text.split(' ')[0]),
    ['refused', 'refused', 'withdrawing', 'refused'],
  )
})

test('a node does not sign through a signer that comes back with another voting key', async (t) => {
  let { server } = await aSigner()
  const node = aNode(() => server)
  end(t, [node])
  await node.client.met
  const other = await aSigner(undefined, { votingKey: 'dd'.repeat(32) as PublicKey })
  server = other.server
  node.cut()
  node.client.sign([notarize]).catch(() => undefined)
  const isDecided = () => other.record.number > 0 || /voting key/.test(node.client.unreachableReason ?? '')
  while (!isDecided()) await new Promise(setImmediate)
  assert.equal(other.record.number, 0)
})
