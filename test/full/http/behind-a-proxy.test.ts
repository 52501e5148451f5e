// Runs the nginx file of the documentation in Debian's nginx, before real nodes.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { request } from 'node:http'
import { connect } from 'node:net'
import { test } from 'node:test'
import { Client } from '../../../src/client/index.ts'
import { aMessage } from '../../support/chain-builder.ts'
import { freePorts } from '../../support/free-ports.ts'
import { aLocalNetwork } from '../../support/local-network.ts'
import { nginxFileOf, startNginx, withoutNginx } from '../../support/programs/nginx.ts'
import { waitFor } from '../../support/wait.ts'

interface Asked {
  /** The client's address. nginx learns it by the PROXY protocol, as from a load balancer before it. */
  readonly from?: string
  readonly headers?: Record<string, string>
  readonly body?: string
}

test('clients reach a node through the nginx file of the documentation', {
  skip: withoutNginx,
}, async (t) => {
  const network = await aLocalNetwork(t, { validators: 1 })
  await network.stop(0)
  const rate = { rateLimitPerSecond: '1', rateLimitBurst: '3' }
  await network.start(0, { trustedProxies: '127.0.0.1', ...rate })
  const port = await freePorts(1)
  const site = nginxFileOf('behind-a-proxy')
    .replace('server 127.0.0.1:8080;', `server ${new URL(network.addresses[0] ?? '').host};`)
    .replace('listen 80;', `listen 127.0.0.1:${port} proxy_protocol;`)
  const clients = 'set_real_ip_from 127.0.0.1; real_ip_header proxy_protocol;'
  startNginx(t, `${clients}\n${site}`)

  const ask = async (path: string, { from = '127.0.0.1', headers = {}, body }: Asked = {}) => {
    const method = body === undefined ? 'GET' : 'POST'
    const createConnection = () => {
      const socket = connect(port, '127.0.0.1')
      socket.write(`PROXY TCP4 ${from} 127.0.0.1 1024 80\r\n`)
      return socket
    }
    const call = request({ path, method, headers, createConnection })
    call.end(body)
    const [reply] = await once(call, 'response')
    const chunks: Buffer[] = []
    // A stream has no end, so the test reads only its beginning.
    for await (const chunk of reply) {
      chunks.push(chunk)
      if (String(reply.headers['content-type']).startsWith('text/event-stream')) break
    }
    return { status: reply.statusCode, headers: reply.headers, text: Buffer.concat(chunks).toString() }
  }
  await waitFor('nginx serves', async () => (await ask('/health/ready')).status === 200)

  await t.test('messages are sent and awaited', async () => {
    const headers = { 'content-type': 'application/json' }
    const sent = await ask('/v1/messages?wait=final', { headers, body: '{"data":"YQ=="}' })
    assert.equal(sent.status, 200, sent.text)
  })

  await t.test('the closed routes are closed under every spelling that the node accepts', async () => {
    for (const name of ['metrics', 'commit', 'propose']) {
      const escaped = `%${name.charCodeAt(0).toString(16)}${name.slice(1)}`
      for (const path of [name, `${name}/`, `/${name}//`, `${name}?a`, `${name}#a`, escaped])
        assert.equal((await ask(`/${path}`)).status, 403, path)
    }
  })

  await t.test('each client has its own rate, whatever address it claims', async () => {
    const statuses = []
    for (let times = 0; times < 8; times += 1) {
      const headers = { 'x-forwarded-for': `198.51.100.${times}` }
      statuses.push((await ask('/v1/status', { from: '192.0.2.1', headers })).status)
    }
    assert.deepEqual([statuses[0], statuses.includes(429)], [200, true])
    assert.equal((await ask('/v1/status', { from: '192.0.2.2' })).status, 200)
  })

  await t.test('events come at once, and a node that is away is no reason to give up', async () => {
    const stream = await ask('/v1/stream?from=1')
    assert.match(stream.text, /^retry: \d+\n/)
    await network.stop(0)
    assert.equal((await ask('/v1/status')).status, 502)
    const later = await ask('/v1/stream')
    assert.deepEqual([later.status, later.text], [200, 'retry: 2000\n\n'])
    assert.match(String(later.headers['content-type']), /^text\/event-stream/)
  })
})

test("a client keeps its order behind the documentation's balancer, and behind one that takes the nodes in turn", {
  skip: withoutNginx,
}, async (t) => {
  const network = await aLocalNetwork(t, { validators: 2 })
  const guide = readFileSync(new URL('../../../docs/run/behind-a-proxy.md', import.meta.url), 'utf8')
  const [first, second] = network.addresses.map((address) => new URL(address).host)
  const sticky = (/upstream diseq {\n {2}hash[^}]*}/.exec(guide)?.[0] ?? '')
    .replace('10.0.0.1:8080', first)
    .replace('10.0.0.2:8080', second)
  for (const [namespace, upstream] of Object.entries({ sticky, turns: sticky.replace(/hash.*/, '') })) {
    const port = await freePorts(1)
    const site = nginxFileOf('behind-a-proxy').replace(/upstream diseq {[^}]*}/, upstream)
    startNginx(t, site.replace('listen 80;', `listen 127.0.0.1:${port};`))
    const url = `http://127.0.0.1:${port}`
    await waitFor('nginx serves', async () => (await fetch(`${url}/health/ready`)).ok)
    const seen = new Set<string>()
    const watching = async (input, init) => {
      const response = await fetch(input, init)
      seen.add(response.headers.get('diseq-node'))
      return response
    }
    const client = new Client({ nodes: [url], fetch: watching })
    const ids: string[] = []
    for (let count = 0; count < 20; count++)
      ids.push((await client.send(aMessage(`${count}`, { namespace })))[0].id)
    assert.equal((await new Client({ nodes: [url] }).wait(ids.at(-1))).state, 'final')
    const direct = new Client({ nodes: network.addresses })
    assert.deepEqual(await Array.fromAsync(direct.read(namespace), ({ id }) => id), ids)
    assert.equal(seen.size, namespace === 'sticky' ? 1 : 2)
  }
})
