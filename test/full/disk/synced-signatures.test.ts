// Rule D1 on real processes: a signature leaves a validator only once a power loss would keep it in the signing record,
// and it enters the record only once its data is in the database. The specification's recovery rules assume this.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { realpathSync } from 'node:fs'
import { connect } from 'node:net'
import { test } from 'node:test'
import {
  encodePoolCommitmentBody,
  encodeVoteBody,
  type VerifiedFrame,
} from '../../../src/core/codec/index.ts'
import { homePaths } from '../../../src/state/home/home.ts'
import { readKeys } from '../../../src/state/home/keys.ts'
import type { MethodCall } from '../../../src/node/signer/methods.ts'
import { readLines, readReply, signerProtocol, writeLine } from '../../../src/node/signer/wire.ts'
import type { SigningRequest } from '../../../src/state/storage/index.ts'
import type { BatchId, Hash, PeerId, Statement } from '../../../src/core/types/index.ts'
import { aNode, RecordingHandler } from '../../e2e/network-nodes.ts'
import { NodeProcess, TestNetwork } from '../../support/processes.ts'
import { DiskTrace, lacksStrace } from '../../support/programs/disk-trace.ts'
import { defer, type TestScope } from '../../support/scope.ts'
import { SignerProcess } from '../../support/signer-process.ts'
import { waitFor } from '../../support/wait.ts'
import { aBlockId, Chain } from '../../unit/node/network/signed-frames.ts'

const skip = lacksStrace()

interface Received {
  readonly what: string
  readonly signature: Uint8Array
  /** Rounded up. */
  readonly atMs: number
}

const inRecord = (signature: Uint8Array) => Buffer.from(Buffer.from(signature).toString('base64'))

function assertSyncedFirst(trace: DiskTrace, received: readonly Received[]): void {
  assert.ok(received.length > 0)
  for (const { what, signature, atMs } of received) {
    const earlyMs = trace.durableMs(inRecord(signature)) - atMs
    assert.ok(earlyMs <= 0, `a ${what} arrived ${earlyMs} ms before the record had it for good`)
  }
}

/** The other validator's node, which only listens. */
class Listener extends RecordingHandler {
  readonly received: (Received & { readonly statement: Statement })[] = []

  override onAhead(height: number): void {
    this.final = height - 1
  }

  override onFrame(frame: VerifiedFrame, from: PeerId): void {
    super.onFrame(frame, from)
    if (frame.kind === 'certificate' && frame.certificate.kind === 'finalization')
      this.final = frame.certificate.height
    if (frame.kind !== 'vote' && frame.kind !== 'proposal' && frame.kind !== 'pool-commitment') return
    const { signature } =
      frame.kind === 'vote' ? frame.vote : frame.kind === 'proposal' ? frame.proposal : frame.commitment
    const what = frame.kind === 'vote' ? frame.vote.kind : frame.kind
    this.received.push({ what, signature, atMs: Date.now() + 1, statement: frame })
  }

  /** For each thing that must be in the database before a statement is signed, bytes that show it there. */
  dataOf(statement: Statement): Uint8Array[] {
    if (statement.kind === 'pool-commitment')
      return statement.commitment.entries.map(({ batchId }) => Buffer.from(batchId, 'hex'))
    if (statement.kind === 'proposal') return [Buffer.from(statement.proposal.blockId, 'hex')]
    const { vote } = statement
    if (vote.kind !== 'finalize') return vote.kind === 'notarize' ? [Buffer.from(vote.blockId, 'hex')] : []
    // The notarization consists of the validator's own vote.
    return this.received.flatMap(({ statement: other, signature }) =>
      other.kind === 'vote' && other.vote.kind === 'notarize' && other.vote.blockId === vote.blockId
        ? [signature]
        : [],
    )
  }
}

test('a node syncs its database, then its signing record, and only then sends a signature', {
  skip,
}, async (t) => {
  // The first validator is a quorum by itself.
  const network = await TestNetwork.make(t, { powers: [10, 1] })
  const { name, home, url, p2pAddress } = network.node(0)
  const chain = new Chain(network.genesis, [], [], [readKeys(network.node(1).home).nodeSeed])
  const listener = new Listener(chain)
  const peer = aNode(chain, 0, {
    handler: listener,
    bootstrap: [p2pAddress],
    settings: { redialMaxMs: 200 },
  }).network
  defer(t, () => peer.stop())

  // The first run creates the record, and the second finds it.
  for (const run of [1, 2]) {
    const trace = new DiskTrace(t, homePaths(realpathSync(home)).signingRecord)
    const httpPort = Number(new URL(url).port)
    const node = new NodeProcess({ name, home, httpPort, p2pAddress, launcher: trace.launcher }).ownedBy(t)
    await node.start()
    if (run === 1) await peer.start()
    await waitFor('the validators are connected', () => peer.chainPeers().length === 1)
    const kinds = ['pool-commitment', 'proposal', 'notarize', 'finalize']
    let count = 0
    await waitFor('signatures of every kind have arrived', async () => {
      await node.post('/v1/messages', { data: Buffer.from(`message ${run}.${count++}`).toString('base64') })
      return kinds.every((kind) => listener.received.some(({ what }) => what === kind))
    })
    await node.stop()
    await waitFor('the validators are disconnected', () => peer.chainPeers().length === 0)
    assertSyncedFirst(trace, listener.received)

    const { database } = homePaths(realpathSync(home))
    for (const { what, signature, statement } of listener.received) {
      const recorded = trace.writeOf(realpathSync(home), inRecord(signature))
      // The second run may have found the data in the database.
      for (const data of run === 1 ? listener.dataOf(statement) : []) {
        // LevelDB's log may split a value once.
        const writes = [data.subarray(0, 16), data.subarray(-16)].flatMap(
          (part) => trace.writeOf(database, part) ?? [],
        )
        const savedMs = Math.min(...writes.map(({ path, endMs }) => trace.syncedMs(path, endMs)))
        assert.ok(savedMs <= Number(recorded?.startMs), `a ${what} was recorded before its data was synced`)
      }
    }
    listener.received.length = 0
  }
})

/** Starts the signer, has it sign each request in turn, and kills it. */
async function signAll(
  t: TestScope,
  { home, genesis }: { home: string; genesis: Hash },
  requests: readonly SigningRequest[],
): Promise<void> {
  const trace = new DiskTrace(t, homePaths(realpathSync(home)).signingRecord)
  const signer = new SignerProcess(t, home)
  signer.launcher = trace.launcher
  await signer.start()
  const socket = connect(signer.socket)
  defer(t, () => socket.destroy())
  readLines(socket, (value) => socket.emit('reply', readReply(value).answer, Date.now() + 1))
  const ask = (call: MethodCall) => {
    writeLine(socket, { id: 1, ...call })
    return once(socket, 'reply')
  }
  await ask({ ask: 'hello', protocol: signerProtocol, genesis, databaseNumber: 0 })
  const received: Received[] = []
  for (const request of requests) {
    const [[{ signature }], atMs] = await ask({ ask: 'sign', requests: [request] })
    received.push({ what: request.kind, signature, atMs })
  }
  socket.destroy()
  await signer.end('SIGKILL')
  assertSyncedFirst(trace, received)
}

test('a signer syncs a new, appended, compacted or inherited record before it answers', {
  skip,
}, async (t) => {
  const network = await TestNetwork.make(t, { powers: [1] })
  const signer = { home: network.node(0).home, genesis: network.genesis.hash }
  const vote = (height: number): SigningRequest => ({
    kind: 'notarize',
    bytes: encodeVoteBody({ kind: 'notarize', height, view: 0, blockId: aBlockId }),
  })
  // Two of these exceed the size at which the record is rewritten.
  const entries = Array.from({ length: 3_000 }, () => ({
    batchId: aBlockId as string as BatchId,
    receivedAt: 0,
  }))
  const large = (height: number): SigningRequest => ({
    kind: 'pool-commitment',
    bytes: encodePoolCommitmentBody({ height, time: 1, entries }),
  })
  await signAll(t, signer, [vote(1), vote(2), large(2), large(3), vote(3)])
  // Its predecessor might have been killed between the write and the sync.
  await signAll(t, signer, [vote(3), vote(4)])
})
