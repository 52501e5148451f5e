import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runCli } from '../../../src/cli/program.ts'
import { callsTo } from '../../support/api-calls.ts'

function exitCodeOf(...args: string[]): Promise<number> {
  const ignore = () => undefined
  const never = new Promise<never>(ignore)
  return runCli(args, {
    env: {},
    print: ignore,
    note: ignore,
    progress: ignore,
    async *input() {},
    untilStopped: () => ({ signal: never, forced: never }),
  })
}

test('--fail-on-alarm fails on any alarm and on alarms that it may not read, and --check does not', async (t) => {
  const { node, server } = callsTo(t)
  let isHidden = false
  server.app.addHook('onRequest', async ({ url }, reply) => {
    if (isHidden && url === '/v1/peers') await reply.code(403).send({ code: 'forbidden' })
  })
  const { port } = await server.listen({ host: '127.0.0.1', port: 0 })
  const status = (flag: string) => exitCodeOf('status', '--node', `http://127.0.0.1:${port}`, flag)
  const codes = async () => [await status('--check'), await status('--fail-on-alarm')]
  assert.deepEqual(await codes(), [0, 0])
  isHidden = true
  assert.deepEqual(await codes(), [0, 1])
  isHidden = false
  const well = node.status()
  const alarms = [{ name: 'DiseqClockOff', problem: 'the clock is ahead', remedy: 'synchronize it' }]
  Object.assign(node, { status: () => ({ ...well, alarms }) })
  assert.deepEqual(await codes(), [0, 1])
})
