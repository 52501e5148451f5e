import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Counters } from '../../../../../src/node/network/counters.ts'
import { Requests } from '../../../../../src/node/network/requests/requests.ts'
import { RequestSlots } from '../../../../../src/node/network/requests/slots.ts'

const protocol = {
  name: 'view',
  requestMaxBytes: 200,
  recordMaxBytes: 1,
  timeoutMs: 10_000,
  inboundPerPeer: 1,
  inboundMax: 1,
}

/** The answering end of a request's stream. */
class FakeStream extends EventTarget {
  status = 'open'
  writeBufferLength = 0

  receive(...bytes: number[]): void {
    this.dispatchEvent(Object.assign(new Event('message'), { data: Uint8Array.from(bytes) }))
  }

  send(): void {}

  async close(): Promise<void> {
    this.status = 'answered'
  }

  abort(error: Error): void {
    this.status = error.message
    this.dispatchEvent(Object.assign(new Event('close'), { error }))
  }
}

test('a request takes its slot only when it is complete', async (t) => {
  let onStream = (_stream: FakeStream, _connection: object) => {}
  const requests = new Requests({
    chainId: 'test',
    node: {
      handle: (_: string, handler: typeof onStream) => {
        onStream = handler
      },
    },
    peerScores: { isBanned: () => false, allowRequest: () => true },
    slots: new RequestSlots(() => false),
    counters: new Counters(),
    log: { debug: () => {} },
  })
  const answering = Promise.withResolvers<void>()
  await requests.serve(protocol, async function* () {
    await answering.promise
    yield new Uint8Array(1)
  })
  const open = async (...bytes: number[]) => {
    const stream = new FakeStream()
    t.after(() => stream.abort(new Error('the test has ended')))
    onStream(stream, { remotePeer: 'peer' })
    await new Promise(setImmediate)
    stream.receive(...bytes)
    await new Promise(setImmediate)
    return stream
  }
  const streams = [await open(100), await open(1, 7), await open(1, 7)]
  answering.resolve()
  await new Promise(setImmediate)
  assert.deepEqual(
    streams.map(({ status }) => status),
    ['open', 'answered', 'busy'],
  )
})
