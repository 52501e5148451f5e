// Debian's nginx and HAProxy in front of a real node: with their stock settings, and with the manual's file for HAProxy.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { request } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { type TestContext, test } from 'node:test'
import { homePaths } from '../../../src/state/home/home-paths.ts'
import { freePorts } from '../../support/free-ports.ts'
import { TestNetwork } from '../../support/processes.ts'
import { startNginx, withoutNginx } from '../../support/programs/nginx.ts'
import { tempDir } from '../../support/scope.ts'
import { spawn } from '../../support/spawn.ts'
import { waitFor } from '../../support/wait.ts'

const skip = withoutNginx || (spawnSync('haproxy', ['-v']).status !== 0 && 'haproxy is missing')
const site = { host: 'node.example.org' }

/** `fetch` cannot set the Host header. */
async function ask(port: number, path: string, headers = {}, body?: string) {
  const method = body === undefined ? 'GET' : 'POST'
  const all = { ...site, 'content-type': 'application/json', ...headers }
  const [reply] = await once(
    request({ host: '127.0.0.1', port, path, method, headers: all }).end(body),
    'response',
  )
  return { status: reply.statusCode, text: await text(reply) }
}

/** Resolves with its port. @param section of the file, which names the ports 80 and 8080. */
async function startHaproxy(t: TestContext, section: string, nodePort: number): Promise<number> {
  const [port, file] = [await freePorts(1), join(tempDir(t), 'haproxy.cfg')]
  const own = section.replace(/bind :80$/m, `bind 127.0.0.1:${port}`).replace(':8080', `:${nodePort}`)
  const defaults =
    'defaults\n  mode http\n  timeout connect 5000\n  timeout client 50000\n  timeout server 50000'
  writeFileSync(file, `global\n  maxconn 50\n${defaults}\n${own}\n`)
  spawn(t, 'haproxy', ['-db', '-f', file])
  await waitFor('HAProxy listens', async () => (await ask(port, '/health/live')).status > 0)
  return port
}

test('behind a proxy', { skip }, async (t) => {
  // One of two validators, so it is not ready.
  const node = (await TestNetwork.make(t, { powers: [1, 1] })).node(0)
  const blobPort = await freePorts(1)
  await node.start('--blob-api', `127.0.0.1:${blobPort}`)
  const nodePort = Number(new URL(node.url).port)
  const stock = 'listen diseq\n  bind :80\n  server node 127.0.0.1:8080'
  const haproxy = await startHaproxy(t, stock, nodePort)
  const hasAdvice = () => node.log.some((line) => line.includes('reverse proxy'))
  const silence = (port: number, headers = {}) =>
    ask(port, '/v1/operator/log-level', headers, '{"logLevel":"silent"}')

  await t.test(
    'a node that does not know its proxy refuses its host name, except for probes and metrics',
    async () => {
      for (const [port, path] of [
        [haproxy, '/v1/status'],
        [haproxy, '/'],
        [blobPort, '/'],
      ] as const) {
        const { status, text } = await ask(port, path)
        assert.equal(status, 403, path)
        assert.match(text, /add 127\.0\.0\.1 to the node's trustedProxies/)
      }
      for (const path of ['/health/live', '/metrics'])
        assert.equal((await ask(haproxy, path)).status, 200, path)
      await waitFor('the log names the proxy', hasAdvice)
    },
  )

  await t.test("a stock nginx passes no client off as the node's operator", async (t) => {
    const port = await freePorts(1)
    startNginx(t, `server { listen 127.0.0.1:${port}; location / { proxy_pass ${node.url}; } }`)
    await waitFor('nginx serves', async () => (await ask(port, '/v1/status')).status === 200)
    assert.deepEqual(
      [(await silence(port)).status, (await ask(port, '/v1/operator/access')).status],
      [403, 403],
    )
    const authorization = `Bearer ${readFileSync(homePaths(node.home).token, 'utf8').trim()}`
    assert.equal((await ask(port, '/v1/operator/access', { authorization })).status, 200)
  })

  await t.test('a trusted stock HAProxy is served, and the log says that it hides its clients', async () => {
    await node.stop()
    const from = node.log.length
    await node.start('--trusted-proxies', '127.0.0.1')
    assert.deepEqual([(await ask(haproxy, '/v1/status')).status, (await silence(haproxy)).status], [200, 403])
    await waitFor('the log has advice', () =>
      node.log.slice(from).some((line) => /send X-Forwarded-For/.test(line)),
    )
  })

  await t.test(
    "HAProxy's health check, by OPTIONS or as in the manual, takes out a node that is not ready",
    async (t) => {
      const page = readFileSync(new URL('../../../docs/run/behind-a-proxy.md', import.meta.url), 'utf8')
      const manual = /```haproxy\n([\s\S]*?)```/.exec(page)?.[1] ?? ''
      for (const section of [manual, `${stock} check\n  option httpchk /health/ready`]) {
        const port = await startHaproxy(t, section, nodePort)
        await waitFor('the node is taken out', async () => (await ask(port, '/health/live')).status === 503)
      }
      const port = await startHaproxy(t, manual.replace('/health/ready', '/health/live'), nodePort)
      const statuses = ['/v1/status', '/metrics', '/%6detrics', '//metrics'].map(
        async (path) => (await ask(port, path)).status,
      )
      assert.deepEqual(await Promise.all(statuses), [200, 403, 403, 403])
    },
  )
})
