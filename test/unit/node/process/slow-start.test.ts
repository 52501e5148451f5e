import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { SlowStart } from '../../../../src/node/process/slow-start.ts'
import { callsTo } from '../../../support/api-calls.ts'
import { freePorts } from '../../../support/free-ports.ts'
import { defer } from '../../../support/scope.ts'
import { waitFor } from '../../../support/wait.ts'

async function aStart(t: TestContext) {
  const [host, port] = ['127.0.0.1', await freePorts(2)]
  const lines: string[] = []
  const note = (_: object, text: string) => void lines.push(text)
  const time = { ms: 0, timers: new Set<() => void>() }
  const start = new SlowStart(
    { http: { host, port }, internalHttp: { host, port: port + 1 } },
    { debug: note, info: note, warn: note, error: note },
    {
      elapsedMs: () => time.ms,
      schedule: (_, action) => {
        time.timers.add(action)
        return () => void time.timers.delete(action)
      },
    },
  )
  defer(t, () => start.end())
  start.begin()
  const get = (path: string, offset = 0) => fetch(`http://${host}:${port + offset}${path}`)
  const isLive = (offset = 0) =>
    get('/health/live', offset).then(
      ({ ok }) => ok,
      () => false,
    )
  return { start, lines, time, get, isLive }
}

test('a node that checks its tables is live, reports the progress, and sends clients elsewhere', async (t) => {
  const { start, lines, time, get, isLive } = await aStart(t)
  for (const doneBytes of [50, 55, 60]) {
    start.onProgress({ doneBytes, totalBytes: 100 })
    time.ms += 5_000
  }
  for (const offset of [0, 1]) await waitFor('liveness', () => isLive(offset))
  assert.deepEqual(
    lines.map((line) => /: (.*);/.exec(line)?.[1]),
    ['50% done', '60% done, about 40 s left'],
  )
  for (const [path, code] of [
    ['/health/ready', 'not-ready'],
    ['/v1/status', 'no-validator'],
  ] as const) {
    const reply = await get(path)
    assert.equal(reply.status, 503)
    assert.match(await reply.text(), new RegExp(`60% done.*"code":"${code}"`))
  }
  const { paths } = (await callsTo(t).get('/openapi.json')).json()
  for (const [path, operations] of Object.entries(paths).filter(([each]) => each !== '/health/live')) {
    const [type] = (await get(path)).headers.get('content-type').split(';')
    assert.deepEqual([type], Object.keys(Object.values(operations)[0].responses[503].content), path)
  }
  await start.end()
  start.onProgress({ doneBytes: 70, totalBytes: 100 })
  assert.deepEqual([await isLive(0), await isLive(1), time.timers.size], [false, false, 0])
})

test('any start answers probes once it is slow, and so does a restart', async (t) => {
  const { start, time, isLive } = await aStart(t)
  for (const _ of [1, 2]) {
    start.begin()
    assert.equal(await isLive(), false)
    for (const action of time.timers) action()
    await waitFor('liveness', () => isLive())
    await start.end()
  }
})
