// What only the runtime decides about a client's connections (protocol CL3): pools, HTTP/2, proxies and redirects. Each client
// runs in a process of its own, which has its own pools and trusts the test's certificate.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer as createHttp } from 'node:http'
import { createSecureServer } from 'node:http2'
import { createServer as createHttps } from 'node:https'
import { connect, createServer } from 'node:net'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { runInNewContext } from 'node:vm'
import { buildSync } from 'esbuild'
import { Connections } from '../../../src/client/transport/connections.ts'
import { Client } from '../../../src/client/index.ts'
import { defer, tempDir } from '../../support/scope.ts'
import { childEnvironment, spawn } from '../../support/spawn.ts'

const sourceOf = (path: string) =>
  JSON.stringify(new URL(`../../../src/${path}/index.ts`, import.meta.url).href)
const [cert, key] = ['cert.pem', 'key.pem'].map((name, _at, _all, folder = tempDir()) => join(folder, name))
const subject = ['-subj', '/CN=test', '-addext', 'subjectAltName=IP:127.0.0.1']
execFileSync(
  'openssl',
  ['req', '-x509', '-newkey', 'ed25519', '-nodes', '-keyout', key, '-out', cert, ...subject],
  { stdio: 'ignore' },
)
const pem = { cert: readFileSync(cert), key: readFileSync(key) }

async function portOf(t: TestContext, server): Promise<number> {
  const sockets = []
  server.on('connection', (socket) => sockets.push(socket)).listen(0, '127.0.0.1')
  defer(t, () => {
    for (const socket of sockets) socket.destroy()
    server.close()
  })
  await once(server, 'listening')
  return server.address().port
}

function answer(request, response): void {
  request.resume()
  response
    .writeHead(200, { 'content-type': 'application/json' })
    .end('{"finalHeight":1,"ids":["x"],"messages":[{"id":"x","state":"final","height":1,"index":0}]}')
}

/** Joins two sockets. Returns a function after which they pass no more bytes, as when a NAT has lost its state. */
function relay(near, far): () => void {
  let isDead = false
  for (const [from, to] of [
    [near, far],
    [far, near],
  ])
    from
      .on('data', (data) => isDead || to.write(data))
      .on('close', () => isDead || to.destroy())
      .on('error', () => undefined)
  return () => {
    isDead = true
  }
}

/** A client fills its pool, every connection dies, and it sends. Resolves with the outcome of that call. */
async function afterCut(
  t: TestContext,
  cuts: (() => void)[],
  { options, cancelsRead = false, env = {} },
): Promise<string> {
  const program = `
    import { once } from 'node:events'
    import { Client } from ${sourceOf('client')}
    import { fetchWithCertificate } from ${sourceOf('client/tls')}
    const client = new Client({ timeoutMs: 3_000, repeatsAreRetries: true, ...${options} })
    const send = (options) => client.send({ data: Uint8Array.of(1) }, options).then(() => 'sent', ({ code }) => code)
    // Startup may be slow on a busy machine.
    while (await send() !== 'sent');
    await client.flush()
    await Promise.allSettled(Array.from({ length: 8 }, () => client.status()))
    console.log('ready')
    await once(process.stdin.resume(), 'end')
    // A send cancels no request, but a read that is cancelled retires the connections.
    const isCancelled = ${cancelsRead} && await client.status({ signal: AbortSignal.timeout(200) }).catch(() => true)
    console.log('outcome:', await send(isCancelled ? { timeoutMs: 2_900 } : {}))
    process.exit()`
  const child = spawn(t, process.execPath, ['--input-type=module', '-e', program], {
    env: { ...childEnvironment, NODE_EXTRA_CA_CERTS: cert, ...env },
  })
  await child.waitForOutput(/ready/)
  for (const cut of cuts) cut()
  child.process.stdin.end()
  return (await child.waitForOutput(/outcome: (\S+)\n/))[1]
}

async function behindRelay(t: TestContext, server, cuts: (() => void)[]): Promise<string> {
  const port = await portOf(t, server)
  const front = createServer((near) => cuts.push(relay(near, connect(port, '127.0.0.1'))))
  return `https://127.0.0.1:${await portOf(t, front)}`
}

const servers = {
  'HTTP/1.1': () => createHttps({ ...pem, keepAliveTimeout: 600_000 }, answer),
  'either version': () => createSecureServer({ ...pem, allowHTTP1: true }, answer),
  'only HTTP/2': () => createSecureServer(pem, answer),
}

describe('after every pooled connection has died, the next call succeeds', { timeout: 120_000 }, () => {
  for (const [name, serverOf] of Object.entries(servers))
    test(`with a proxy that speaks ${name}`, async (t) => {
      const cuts = []
      const nodes = [await behindRelay(t, serverOf(), cuts)]
      assert.equal(await afterCut(t, cuts, { options: JSON.stringify({ nodes }) }), 'sent')
    })

  test('with several addresses and a token', async (t) => {
    const cuts = []
    const urls = await Promise.all([1, 2].map(() => behindRelay(t, servers['either version'](), cuts)))
    const options = JSON.stringify({ nodes: urls.map((url) => ({ url, token: 'secret' })) })
    assert.equal(await afterCut(t, cuts, { options }), 'sent')
  })

  test('if the first call is cancelled before any timeout', async (t) => {
    const cuts = []
    const options = JSON.stringify({ nodes: [await behindRelay(t, servers['only HTTP/2'](), cuts)] })
    assert.equal(await afterCut(t, cuts, { options, cancelsRead: true }), 'sent')
  })

  test('with a client certificate', async (t) => {
    const cuts = []
    const url = await behindRelay(t, servers['HTTP/1.1'](), cuts)
    const fetch = `fetchWithCertificate(${JSON.stringify({ cert: String(pem.cert), key: String(pem.key) })})`
    assert.equal(await afterCut(t, cuts, { options: `{ nodes: ['${url}'], fetch: ${fetch} }` }), 'sent')
  })

  test("through the process's proxy, which no connection bypasses", async (t) => {
    const cuts = []
    let connectionCount = 0
    const port = await portOf(
      t,
      servers['HTTP/1.1']().on('connection', () => connectionCount++),
    )
    const proxy = createHttp().on('connect', (_request, near) => {
      near.write('HTTP/1.1 200 OK\r\n\r\n')
      cuts.push(relay(near, connect(port, '127.0.0.1')))
    })
    const address = `http://127.0.0.1:${await portOf(t, proxy)}`
    const env = {
      NODE_USE_ENV_PROXY: '1',
      https_proxy: address,
      HTTPS_PROXY: address,
      no_proxy: '',
      NO_PROXY: '',
    }
    assert.equal(
      await afterCut(t, cuts, { options: `{ nodes: ['https://127.0.0.1:${port}'] }`, env }),
      'sent',
    )
    assert.equal(connectionCount, cuts.length)
  })
})

describe("the process's dispatcher gets the same request after a cancelled one", { timeout: 120_000 }, () => {
  const symbols = "[1, 2].map((version) => Symbol.for('undici.globalDispatcher.' + version))"
  /** Resolves with what the server saw of the second request. */
  async function secondRequest(t: TestContext, { setUp = '', isProxy = false }): Promise<string[]> {
    const seen = Promise.withResolvers<string[]>()
    const server = createHttp((request, response) => {
      if (request.url.endsWith('/peers')) return
      seen.resolve([request.url.replace(url, ''), request.headers['x-key'] as string])
      answer(request, response)
    })
    // An older undici tunnels plain HTTP too.
    server.on('connect', (_request, near) => {
      near.write('HTTP/1.1 200 OK\r\n\r\n')
      relay(near, connect(port, '127.0.0.1'))
    })
    const port = await portOf(t, server)
    const url = `http://127.0.0.1:${port}`
    const program = `
      import { Client } from ${sourceOf('client')}
      const url = '${url}'
      new Headers()
      ${setUp}
      const client = new Client({ nodes: [url] })
      await client.peers({ signal: AbortSignal.timeout(1) }).catch(() => undefined)
      console.log('outcome:', await client.status().then(() => 'answered', ({ message }) => message))
      process.exit()`
    const proxy = { NODE_USE_ENV_PROXY: '1', http_proxy: url, HTTP_PROXY: url, no_proxy: '', NO_PROXY: '' }
    const child = spawn(t, process.execPath, ['--input-type=module', '-e', program], {
      env: { ...childEnvironment, ...(isProxy && proxy) },
    })
    assert.equal((await child.waitForOutput(/outcome: (.+)\n/))[1], 'answered')
    return seen.promise
  }

  test('with a proxy for plain HTTP', async (t) => {
    assert.deepEqual(await secondRequest(t, { isProxy: true }), ['/v1/status', undefined])
  })

  test('with an interceptor for one origin', async (t) => {
    const setUp = `
      const keyed = (next) => (request, handler) =>
        next(request.origin === url ? { ...request, headers: { 'x-key': 'k' } } : request, handler)
      for (const symbol of ${symbols}) globalThis[symbol] &&= globalThis[symbol].compose(keyed)`
    assert.deepEqual(await secondRequest(t, { setUp }), ['/v1/status', 'k'])
  })
})

test("a client works in a sandbox such as Jest's, which has Node's fetch but not its dispatcher", async (t) => {
  const url = `http://127.0.0.1:${await portOf(t, createHttp(answer))}`
  const entryPoints = [fileURLToPath(JSON.parse(sourceOf('client')))]
  const [bundle] = buildSync({ entryPoints, bundle: true, write: false, globalName: 'diseq' }).outputFiles
  const web = { fetch, Headers, AbortController, URL, TextDecoder, TextEncoder, performance }
  const program = `${bundle.text}; new diseq.Client({ nodes: ['${url}'] }).status()`
  assert.equal((await runInNewContext(program, { ...web, setTimeout, clearTimeout })).finalHeight, 1)
})

test("a user's fetch keeps its own dispatcher, wherever it puts that in the options", async () => {
  const dispatcher = {}
  const seen = []
  const fetch = async (_url, init) => {
    seen.push({ dispatcher, ...init }.dispatcher, { ...init, dispatcher }.dispatcher)
    return Response.json({ finalHeight: 1 })
  }
  for (const token of [undefined, 'secret'])
    await new Client({ nodes: [{ url: 'http://a', token }], fetch }).status()
  assert.ok(seen.length === 4 && seen.every((each) => each === dispatcher))
})

test('a redirect that drops the token is named as the cause, and reported once where the request succeeds', async (t) => {
  const target = createHttp((request, response) =>
    request.url === '/v1/status' ? answer(request, response) : response.writeHead(401).end(),
  )
  const to = `http://127.0.0.1:${await portOf(t, target)}`
  const front = createHttp((request, response) =>
    response.writeHead(307, { location: to + request.url }).end(),
  )
  const url = `http://127.0.0.1:${await portOf(t, front)}`
  const message = `${url} redirects to ${to}, which does not get the credentials: use that address`
  const reported = []
  const client = new Client({
    nodes: [{ url, token: 'secret' }],
    onFailure: (error) => reported.push(error.message),
  })
  await assert.rejects(client.peers(), { code: 'refused', status: 401, message })
  assert.deepEqual(reported, [])
  await assert.rejects(client.send({ data: Uint8Array.of(1) }), { message })
  for (const _ of [1, 2]) await client.status()
  assert.deepEqual(reported, [message])
})

test("undici 7's fetch gets a new pool after undici 8 has put its adapter in front of a plain agent", (t) => {
  new Headers()
  const [adapter, own] = [1, 2].map((version) => Symbol.for(`undici.globalDispatcher.${version}`))
  const before = { [adapter]: globalThis[adapter], [own]: globalThis[own] }
  defer(t, () => void Object.assign(globalThis, before))
  class Agent {
    dispatch({ origin }) {
      return origin
    }
  }
  class Dispatcher1Wrapper {
    dispatch(request) {
      return globalThis[own].dispatch(request)
    }
  }
  const origin = 'http://adapted.test'
  Connections.to(origin).retire()
  const poolWith = (agent) => {
    Object.assign(globalThis, { [adapter]: new Dispatcher1Wrapper(), [own]: agent })
    return Connections.to(origin).dispatch({ origin }, { onConnect: () => undefined })
  }
  assert.equal(poolWith(new Agent()), `${origin}/1/..`)
  const intercepted = Object.assign(new Agent(), { dispatch: (request) => request.origin })
  assert.equal(poolWith(intercepted), origin)
})
