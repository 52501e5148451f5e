// The writes of bench/overload.ts at a real HTTP server. It counts work instead of time, so the machine's speed does not matter.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { request } from 'node:http'
import { test } from 'node:test'
import { setImmediate as nextIteration } from 'node:timers/promises'
import { type Submission, WriteBudget } from '../../../src/node/api/index.ts'
import type { Message } from '../../../src/core/types/index.ts'
import { callsTo } from '../../support/api-calls.ts'
import { FakeNode } from '../../support/api-node.ts'
import { waitFor } from '../../support/wait.ts'

function arrayOf(count: number, sizeBytes: number): Buffer {
  const data = Buffer.alloc(sizeBytes).toString('base64')
  return Buffer.from(JSON.stringify(Array(count).fill({ data, namespace: 'load' })))
}

const [tiny, large] = [arrayOf(10_000, 32), arrayOf(36, 200_000)]
const bodies: Buffer[] = [...Array(16).fill(tiny), ...Array(4).fill(large)]

/** Holds arrays until it is opened, and then accepts them without yielding to the event loop. */
class GatedNode extends FakeNode {
  readonly opened = Promise.withResolvers<void>()
  arrayCount = 0

  override async submitMessages(
    messages: readonly Message[],
    context: { address: string },
  ): Promise<Submission> {
    if (messages.length > 1) {
      this.arrayCount++
      await this.opened.promise
    }
    return super.submitMessages(messages.slice(0, 1), context)
  }
}

/** Opens a new connection, as a probe does. */
async function statusOf(url: string, body?: Buffer): Promise<number> {
  const post = body && { method: 'POST', headers: { 'content-type': 'application/json' } }
  const [response] = await once(request(url, { agent: false, ...post }).end(body), 'response')
  return response.resume().statusCode
}

test('an overloaded server handles one full array per iteration of the event loop, and probes and small writes in between', async (t) => {
  const writeBudget = new WriteBudget()
  const { node, server } = callsTo(t, { writeBudget }, new GatedNode())
  const url = `http://127.0.0.1:${(await server.listen({ host: '127.0.0.1', port: 0 })).port}`
  const { parse } = JSON
  let parsedCount = 0
  t.mock.method(JSON, 'parse', (text, reviver) => {
    if (text.length >= tiny.length) parsedCount++
    return parse(text, reviver)
  })
  const statuses = Promise.all(bodies.map((body) => statusOf(`${url}/v1/messages`, body)))
  await waitFor('all bodies', () => node.arrayCount + writeBudget.figures()[0].waiting === bodies.length)
  const most = { parsed: parsedCount, submitted: node.arrayCount }

  node.opened.resolve()
  const short = [statusOf(`${url}/health/live`), statusOf(`${url}/v1/messages`, arrayOf(1, 200))]
  const arraysAhead = Promise.all(short).then(() => node.arrayCount)
  while (node.arrayCount < bodies.length) {
    const [parsed, submitted] = [parsedCount, node.arrayCount]
    await nextIteration(undefined, { signal: t.signal })
    most.parsed = Math.max(most.parsed, parsedCount - parsed)
    most.submitted = Math.max(most.submitted, node.arrayCount - submitted)
  }

  assert.deepEqual(await statuses, Array(bodies.length).fill(202))
  assert.deepEqual(await Promise.all(short), [200, 202])
  assert.deepEqual(most, { parsed: 1, submitted: 1 })
  assert.ok((await arraysAhead) <= 3, `they waited for ${await arraysAhead} arrays`)
})
