// The stream at full size: a reader gets each message exactly once while nodes are killed, and a thousand
// readers share one node.
import assert from 'node:assert/strict'
import { Agent, get, type IncomingMessage } from 'node:http'
import { type TestContext, test } from 'node:test'
import { Client } from '../../../src/client/index.ts'
import { isLong } from '../../support/extent.ts'
import { TestNetwork } from '../../support/processes.ts'
import { defer } from '../../support/scope.ts'
import { waitFor } from '../../support/wait.ts'

const messagesTotal = isLong ? 100_000 : 10_000
const groupSize = 500
/** A node is killed each time the readers have received this many more messages. */
const messagesPerKill = isLong ? 5_000 : 2_500
const readersTotal = 1_000
const blocksTotal = 20

test(`a reader counts each of ${messagesTotal} messages once, in one order, while nodes are killed under it`, async (context) => {
  const network = await TestNetwork.running(context, { logLevel: 'warn' })
  const urls = network.nodes.map(({ url }) => url)
  const client = new Client({ nodes: urls, busyTimeoutMs: 300_000 })
  const stop = new AbortController()
  defer(context, () => stop.abort())
  const readers = [urls, [...urls].reverse()].map((nodes) => readAll(nodes, stop.signal))

  let isSending = true
  let kills = 0
  const killing = (async () => {
    for (let turn = 0; isSending; turn++) {
      const node = network.node(turn % 4)
      const seen = Math.max(...readers.map(({ length }) => length))
      await waitFor(
        'the chain goes on',
        () => !isSending || readers.some(({ length }) => length >= seen + messagesPerKill),
      )
      await node.kill()
      kills += 1
      await network.start([turn % 4])
    }
  })()
  const accepted: string[] = []
  for (let from = 0; from < messagesTotal; from += groupSize) {
    const group = Array.from({ length: groupSize }, (_, at) => ({
      data: new TextEncoder().encode(`message ${from + at}`),
    }))
    for (const { id } of await client.send(group)) accepted.push(id)
  }
  isSending = false
  await killing
  assert.ok(kills > 0)

  await waitFor('all messages were streamed', () => readers.every(({ length }) => length >= messagesTotal))
  stop.abort()
  for (const ids of readers) {
    assert.equal(ids.length, messagesTotal)
    assert.deepEqual(new Set(ids), new Set(accepted))
  }
  assert.deepEqual(readers[0], readers[1])
  context.diagnostic(`${kills} kills`)
})

test('a thousand readers all get every block, and finality goes on', async (context) => {
  const network = await TestNetwork.running(context, { powers: [1], logLevel: 'warn' })
  const { url } = network.node(0)
  const readers = await openReaders(context, `${url}/v1/stream`)
  for (let at = 0; at < blocksTotal; at++) await network.finalize(`message ${at}`)
  await waitFor('all readers have every block', () => readers.every(({ blocks }) => blocks >= blocksTotal))
})

/** Ids in the order of the stream. */
function readAll(nodes: readonly string[], signal: AbortSignal): string[] {
  const ids: string[] = []
  void (async () => {
    for await (const { messages } of new Client({ nodes }).stream({ from: 1, signal })) {
      for (const { id } of messages) ids.push(id)
    }
  })()
  return ids
}

async function openReaders(context: TestContext, url: string): Promise<{ blocks: number }[]> {
  const agent = new Agent({ keepAlive: false, maxSockets: readersTotal })
  defer(context, () => agent.destroy())
  const responses = await Promise.all(
    Array.from(
      { length: readersTotal },
      () =>
        new Promise<IncomingMessage>((resolve, reject) => {
          get(url, { agent }, resolve).once('error', reject)
        }),
    ),
  )
  return responses.map((response) => {
    assert.equal(response.statusCode, 200)
    const reader = { blocks: 0 }
    response.on('data', (chunk: Buffer) => {
      for (let at = chunk.indexOf('event: block'); at >= 0; at = chunk.indexOf('event: block', at + 1))
        reader.blocks += 1
    })
    response.on('error', () => undefined)
    return reader
  })
}
