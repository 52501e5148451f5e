// The benchmark's checks catch errors that are planted in the system under test.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import { type TestContext, test } from 'node:test'
import { DiseqTarget, randomWorkload, runStage } from '../../../../src/cli/load/index.ts'
import { diseq } from '../../../support/operators.ts'
import { defer } from '../../../support/scope.ts'

/** The URL of a node that finalizes its first message this many times, and every other once. */
async function aNode(t: TestContext, copiesOfFirst: number, scrapeStatuses: number[] = []): Promise<string> {
  let stream: ServerResponse | undefined
  let syncs = 1_000
  let copies = copiesOfFirst
  const server = createServer(async (request, response) => {
    if (request.url === '/v1/stream') {
      stream = response
      return response.flushHeaders()
    }
    if (request.url === '/metrics')
      return void response.writeHead(scrapeStatuses.shift() ?? 404).end(`syncs ${syncs++}\n`)
    response.statusCode = request.method === 'POST' ? 202 : 404
    for (const message of request.method === 'POST' ? [await json(request)].flat() : []) {
      stream?.write(`event: block\ndata: ${JSON.stringify({ messages: Array(copies).fill(message) })}\n\n`)
      copies = 1
    }
    response.end('{}')
  }).listen(0, '127.0.0.1')
  defer(t, () => server.close().closeAllConnections())
  await once(server, 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

async function stageAt(url: string, drainMs: number) {
  const target = new DiseqTarget({ nodes: [url], reader: url, form: 'array' })
  const load = { rate: 'max', groupSize: 1, inFlight: 1, pendingMax: 2 } as const
  const times = { warmUpMs: 0, durationMs: 50, drainMs }
  return runStage(target, randomWorkload(16), { ...load, ...times, onProgress: assert.fail })
}

test('a stage counts a message that is never final as missing', async (t) => {
  const { missing, doubled } = await stageAt(await aNode(t, 0), 100)
  assert.ok(missing >= 1)
  assert.equal(doubled, 0)
})

test('a stage reports no counters if its first scrape fails', async (t) => {
  const countersOf = async (...statuses: number[]) =>
    (await stageAt(await aNode(t, 1, statuses), 100)).counters
  assert.deepEqual([await countersOf(200, 200), await countersOf(503, 200)], [{ syncs: 1 }, {}])
})

test('diseq bench fails if a message is final twice, and passes if each is final once', async (t) => {
  const bench = async (copiesOfFirst: number) => {
    const node = await aNode(t, copiesOfFirst)
    const args = ['--node', node, '--rate', '50', '--warm-up', '0', '--duration', '1', '--json']
    const { code, out, err } = await diseq(['bench', ...args])
    const [{ accepted, missing, doubled }] = JSON.parse(out)
    assert.ok(accepted > 0, err)
    return { code, missing, doubled }
  }
  assert.deepEqual(await Promise.all([bench(1), bench(2)]), [
    { code: 0, missing: 0, doubled: 0 },
    { code: 1, missing: 0, doubled: 1 },
  ])
})
