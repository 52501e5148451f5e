// Credentials in the library and the CLI: where they are sent, what errors show, and failover when they are rejected.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { inspect } from 'node:util'
import { runCli } from '../../../src/cli/program.ts'
import { exampleGenesisText } from '../../../src/state/home/examples.ts'
import { Client, isDenied, type NodeAddress, trustGenesis } from '../../../src/index.ts'
import { LightClient } from '../../../src/client/consumer/index.ts'
import { tempDir } from '../../support/scope.ts'
import { waitFor } from '../../support/wait.ts'

const token = `diseq_${'s3cret'.repeat(7)}x`
const hello = { data: Buffer.from('hello') }

/** Nodes that record each request. A host name such as `n403` responds with that status. */
function fakeNodes() {
  const calls: string[] = []
  const fetch: typeof globalThis.fetch = async (input, init) => {
    const { href, hostname, pathname } = new URL(String(input))
    calls.push(`${href} ${new Headers(init?.headers).get('authorization')}`)
    if (hostname === 'down') throw new TypeError('fetch failed', { cause: { code: 'ECONNREFUSED' } })
    const status = Number(hostname.slice(1))
    if (status >= 400) return Response.json({ detail: 'No.' }, { status, headers: { 'retry-after': '3600' } })
    if (pathname.endsWith('/states'))
      return Response.json({
        messages: JSON.parse(String(init?.body)).ids.map((id) => ({
          id,
          state: 'final',
          height: 2,
          index: 0,
        })),
      })
    if (!pathname.endsWith('/stream')) return Response.json({ ids: ['a'], finalHeight: 1 })
    return new Response('id: 1\n\n', { headers: { 'content-type': 'text/event-stream' } })
  }
  const sleep = async () => assert.fail('it waits')
  return { calls, fetch, clientOf: (...nodes: NodeAddress[]) => new Client({ nodes, fetch, sleep }) }
}

test('each node gets its own credentials and no others', async () => {
  const { calls, clientOf } = fakeNodes()
  await clientOf(
    { url: 'http://n401/', token: ` ${token}\r\n` },
    'http://n401/open',
    'http://n401:81',
    'http://anna:p%40ss:wörd%@n403/a',
    { url: 'http://n403/ab', token: undefined },
    new URL('http://anna@good') as unknown as string,
  ).status()
  assert.deepEqual(calls, [
    `http://n401/v1/status Bearer ${token}`,
    'http://n401/open/v1/status null',
    'http://n401:81/v1/status null',
    `http://n403/a/v1/status Basic ${Buffer.from('anna:p@ss:wörd%').toString('base64')}`,
    'http://n403/ab/v1/status null',
    `http://good/v1/status Basic ${btoa('anna:')}`,
  ])
})

test('no error of the library shows a secret', async () => {
  const nodes: NodeAddress[] = [
    ...[
      'http://anna:s3cret@down',
      'http://anna:s3cret@n401',
      'anna:s3cret@host',
      'ftp://a:s3cret@host',
      token,
    ],
    ...[
      'http://anna:s3cret/x@host',
      'http://anna:#s3cret@down',
      'http://a:s3cret@s3cret@[',
      'http://s3cret@down',
    ],
    { url: 'http://anna:s3cret@good', token },
    { url: 'http://good', token: 's3cret\ns3cret' },
  ]
  for (const node of nodes)
    await assert.rejects(
      async () => fakeNodes().clientOf(node).status(),
      (error) => !inspect(error).includes('s3cret'),
    )
})

test('a client fails over from a node that denies access or whose quota refills too late', async () => {
  for (const status of [401, 403, 429]) {
    const client = fakeNodes().clientOf(`http://n${status}`, { url: 'http://good', token })
    assert.equal((await client.status()).finalHeight, 1)
    assert.equal((await client.send(hello)).length, 1)
    assert.equal((await Array.fromAsync(client.sendMany([[{ ...hello, timestamp: 1 }]]))).length, 1)
    assert.deepEqual(await Array.fromAsync(client.stream({ from: 1, to: 1 })), [])
  }
})

test('a client gives up once every node denies access, but not while one may come back', async () => {
  const { fetch, clientOf } = fakeNodes()
  const nodes = ['http://n401', 'http://n403']
  await assert.rejects(clientOf(...nodes).status(), isDenied)
  await assert.rejects(clientOf(...nodes).send(hello), isDenied)
  await assert.rejects(
    clientOf(...nodes)
      .stream()
      .next(),
    isDenied,
  )
  await assert.rejects(clientOf('http://down', ...nodes).status(), { code: 'unreachable' })
  const trust = trustGenesis(exampleGenesisText())
  assert(trust.ok)
  const light = (...urls: string[]) => new LightClient({ trust: trust.value, nodes: urls, fetch })
  await assert.rejects(
    light(...nodes)
      .followHeaders(AbortSignal.timeout(5_000))
      .next(),
    isDenied,
  )
  await assert.rejects(light('http://down', ...nodes).nextHeaders(), { code: 'unreachable' })
})

/** A node that accepts one token, and a client whose function returns `side.present`. */
function aRotation() {
  const side = { present: (): string => 'old', valid: 'old', afterRequest: () => {} }
  const sent: string[] = []
  const fetch: typeof globalThis.fetch = async (_, init) => {
    const token = new Headers(init?.headers).get('authorization')?.replace('Bearer ', '') ?? ''
    const status = token === side.valid ? 200 : 401
    sent.push(token)
    side.afterRequest()
    return Response.json({ finalHeight: 1 }, { status })
  }
  const client = new Client({ nodes: [{ url: 'http://good', token: async () => side.present() }], fetch })
  /** The tokens that one call tries. */
  const tried = () => client.status().then(() => sent.splice(0).join(' '))
  return { side, tried, sent }
}

test('a client keeps going whether it or the node learns of a new token first', async () => {
  const { side, tried, sent } = aRotation()
  assert.equal(await tried(), 'old')
  side.present = () => 'new\n'
  assert.equal(await tried().catch(String), 'new old')
  side.afterRequest = () => (side.valid = 'new')
  assert.equal(await tried(), 'new old new')
  assert.equal(await tried(), 'new')
  side.valid = 'newer'
  side.afterRequest = () => (side.present = () => 'newer')
  assert.equal(await tried(), 'new newer')
  side.valid = 'none'
  await assert.rejects(tried(), isDenied)
  assert.deepEqual(sent, ['newer'])
})

test('a token function that fails or returns nothing leaves the last token in use', async () => {
  const { side, tried } = aRotation()
  side.present = () => 's3cret s3cret'
  await assert.rejects(tried(), {
    message: /^http:\/\/good: cannot get its token: the token contains whitespace/,
  })
  side.present = () => 'old'
  await tried()
  for (const present of [() => '', () => assert.fail('no file'), () => 'two words']) {
    side.present = present
    assert.equal(await tried(), 'old')
  }
})

async function run(
  t: TestContext,
  args: readonly string[],
  env: Record<string, string> = {},
  input?: (calls: string[]) => AsyncGenerator<Uint8Array>,
) {
  const { calls, fetch } = fakeNodes()
  const mocked = t.mock.method(globalThis, 'fetch', fetch)
  const lines: string[] = []
  const code = await runCli(args, {
    env,
    print: (line) => lines.push(line),
    note: (line) => lines.push(line),
    progress: () => undefined,
    async *input() {
      yield* input?.(calls) ?? []
    },
    untilStopped: () => ({ signal: new Promise(() => undefined), forced: new Promise(() => undefined) }),
  })
  mocked.mock.restore()
  assert.doesNotMatch(lines.join('\n'), /s3cret/)
  return { code, calls, text: lines.join('\n') }
}

test('a command says which credential it has not used', async (t) => {
  const file = join(tempDir(t), 'tokens')
  writeFileSync(file, `http://localhost ${token}\n`)
  const { text } = await run(t, ['send', 'a', '--node', 'http://n401', '--token-file', file])
  assert.match(text, /has no token for http:\/\/n401; its token for http:\/\/localhost\/ is not used/)
  const both = await run(t, ['send', 'a', '--node', 'http://localhost', '--token-file', file], {
    DISEQ_TOKEN: 'b',
  })
  assert.match(both.text, /DISEQ_TOKEN is not used/)
})

test('a command takes a token from its variable or from a file, as people write them', async (t) => {
  const sendOf = (credentials) =>
    ['status', 'messages?since=2'].map((path) => `http://good/v1/${path} ${credentials}`)
  const file = join(tempDir(t), 'tokens')
  const fromEnv = await run(t, ['send', 'a'], { DISEQ_NODE: 'http://good', DISEQ_TOKEN: `"${token}" ` })
  assert.deepEqual(fromEnv.calls, sendOf(`Bearer ${token}`))
  writeFileSync(
    file,
    `\ufeff# ours\r\nHTTP://N401:80/\tone \r\n\r\nhttp://good  two # new\r\nhttp://other three`,
  )
  const both = ['send', 'a', '--node', 'http://n401', '--node', 'http://good']
  assert.deepEqual((await run(t, [...both, '--token-file', file])).calls, [
    'http://n401/v1/status Bearer one',
    ...sendOf('Bearer two'),
  ])
  writeFileSync(file, `${token}\n`)
  const alone = await run(t, ['send', 'a', '--node', 'http://good'], { DISEQ_TOKEN_FILE: file })
  assert.deepEqual(alone.calls, fromEnv.calls)
  assert.deepEqual((await run(t, ['send', 'a', '--node', 'http://good'])).calls, sendOf(null))

  const shared = await run(t, both, { DISEQ_TOKEN: token })
  assert.deepEqual([shared.code, shared.calls], [2, []])
  writeFileSync(file, `http://good a\n${token} http://n401`)
  assert.match((await run(t, [...both, '--token-file', file])).text, /tokens, line 2: expected a URL/)
})

test('a running command rereads its token file, and ignores one that is being rewritten', async (t) => {
  const file = join(tempDir(t), 'tokens')
  writeFileSync(file, 'one')
  const writesIn = (calls) => calls.filter((call) => call.includes('/messages?'))
  const contents = ['one', '', 'two', 'not a token', 'http://other three', 'http://good four']
  const args = ['send', '-', '--node', 'http://good', '--token-file', file]
  const { calls } = await run(t, args, {}, async function* (calls) {
    for (const [at, content] of contents.entries()) {
      writeFileSync(file, content)
      yield Buffer.from(`line ${at}\n`)
      await waitFor('the line is sent', () => writesIn(calls).length > at)
    }
  })
  assert.equal(
    writesIn(calls)
      .map((call) => call.split(' ').at(-1))
      .join(' '),
    'one one two two two four',
  )
})

test("a command gives a node no credentials of another one's URL, in either order", async (t) => {
  const nodes = ['http://anna:s3cret@n401', 'http://n401/open']
  for (const order of [nodes, nodes.toReversed()]) {
    const { calls } = await run(t, ['send', 'a', ...order.flatMap((node) => ['--node', node])])
    assert.deepEqual(calls.toSorted(), [
      'http://n401/open/v1/status null',
      `http://n401/v1/status Basic ${btoa('anna:s3cret')}`,
    ])
  }
})

test('a single token goes to the last node alone, where that option used to override the others', async (t) => {
  for (const command of [['block', '1'], ['checkpoint'], ['message', 'a'.repeat(64)], ['proof', '--sets']]) {
    const args = [...command, '--node', 'http://n401', '--node', 'http://n404']
    const { calls } = await run(t, args, { DISEQ_TOKEN: token })
    const sent = new Set(calls.map((call) => call.replace(/\/v1\S*/, '')))
    assert.deepEqual(sent, new Set([`http://n404 Bearer ${token}`, 'http://n401 null']), command[0])
  }
})

test('no error of a command shows a secret', async (t) => {
  const mistakes = [
    ['status', '--node', 'http://anna:s3cret@down'],
    ['status', '--node', 'http://anna:s3cret@n401'],
    ['status', '--node=anna:s3cret@host'],
    ['status', '--node', 'http://anna:s3cret/x@host'],
    ['status', '--nod=http://anna:s3cret@host'],
    ['status', "http://anna:s3cret's3cret@host"],
    ['status', `--token=${token}`],
    ['status', '--token-file', token],
    ['blob-proxy', '--upstream', 'http://a:s3cret@good,ftp://b:s3cret@host'],
  ]
  for (const args of mistakes) assert.notEqual((await run(t, [...args, '--log-level', 'debug'])).code, 0)
  assert.equal((await run(t, ['status'], { DISEQ_NODE: 'anna:s3cret@host' })).code, 2)
  assert.equal((await run(t, ['status'], { DISEQ_NODE: 'http://a:s3cret@good', DISEQ_TOKEN: token })).code, 2)
})
