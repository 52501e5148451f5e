// Which node a command contacts, and with which token, when DISEQ_HOME is set.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { mock, test } from 'node:test'
import { runCli } from '../../../src/cli/program.ts'
import { homePaths } from '../../../src/state/home/home-paths.ts'
import { defaultTestnetOptions, makeTestnet } from '../../../src/state/home/testnet.ts'
import { tempDir } from '../../support/scope.ts'

const network = join(tempDir(), 'network')
makeTestnet(network, { ...defaultTestnetOptions, validators: 1 }, Date.now())
const home = join(network, 'node0')
writeFileSync(homePaths(home).address, 'http://own\n')
writeFileSync(homePaths(home).token, 'of-home\n')

const usual = '127.0.0.1:8080'
const refusal = (status: number) => Response.json({ error: { code: 'no', message: 'no' } }, { status })
const atUsual = {
  nothing: () => Promise.reject(new TypeError('fetch failed')),
  website: async () => new Response('<html>', { status: 404 }),
  open: async () => Response.json({ peerId: 'another', finalHeight: 0 }),
  closed: async () => refusal(401),
}

/** The host and the token of the command's last request, and its notes. */
async function run(
  args: readonly string[],
  env = {},
  usualReply = atUsual.nothing as () => Promise<Response>,
) {
  let last: readonly unknown[] = []
  const notes: string[] = []
  const mocked = mock.method(globalThis, 'fetch', async (url: string | URL, init?: RequestInit) => {
    const { host, pathname } = new URL(url)
    last = [host, new Headers(init?.headers).get('authorization')?.replace('Bearer ', '')]
    return host === usual && pathname === '/v1/status' ? usualReply() : refusal(400)
  })
  await runCli(args, {
    env: { DISEQ_HOME: home, ...env },
    print: () => undefined,
    note: (line) => notes.push(line),
    progress: () => undefined,
    async *input() {},
    untilStopped: () => ({ signal: new Promise(() => undefined), forced: new Promise(() => undefined) }),
  })
  mocked.mock.restore()
  return { last, notes: notes.join('\n') }
}

const id = 'ab'.repeat(32)
const readers = [
  ...[['status'], ['pool'], ['checkpoint'], ['validators', 'list'], ['block', '1'], ['follow']],
  ...[
    ['message', id],
    ['proof', id],
    ['attest', id],
  ],
]

test("commands that read use the node of DISEQ_HOME, with the home's token", async () => {
  for (const args of readers) assert.deepEqual((await run(args)).last, ['own', 'of-home'], args[0])
  assert.deepEqual((await run(['pool'], {}, atUsual.website)).last, ['own', 'of-home'])
})

test("commands of an account use that node, but never the home's token, which may not write", async () => {
  for (const args of [['send', 'a'], ['account']])
    assert.deepEqual((await run(args)).last, ['own', undefined], args[0])
})

test("a token that the user gives goes to the home's node instead of the home's", async () => {
  for (const args of [['pool'], ['send', 'a'], ['account']])
    assert.deepEqual((await run(args, { DISEQ_TOKEN: 'mine' })).last, ['own', 'mine'], args[0])
})

test("with --home too, an account's token is sent instead of the home's", async () => {
  const tokenFile = join(network, 'app.token')
  writeFileSync(tokenFile, 'http://own of-file\n')
  const send = (flags: readonly string[], env = {}) => run(['send', '--home', home, ...flags, 'a'], env)
  assert.deepEqual((await send([], { DISEQ_TOKEN: 'mine' })).last, ['own', 'mine'])
  assert.deepEqual((await send(['--token-file', tokenFile])).last, ['own', 'of-file'])
  assert.deepEqual((await send(['--node', 'http://own'], { DISEQ_TOKEN: 'mine' })).last, ['own', 'mine'])
  assert.deepEqual((await send(['--node', 'http://flag'], { DISEQ_TOKEN: 'mine' })).last, ['flag', 'mine'])
  // The home's token may read more than an application's.
  assert.deepEqual((await run(['pool', '--home', home], { DISEQ_TOKEN: 'mine' })).last, ['own', 'of-home'])
})

test("DISEQ_NODE and --node come first, and only the home's own address gets its token", async () => {
  assert.deepEqual((await run(['pool'], { DISEQ_NODE: 'http://other' })).last, ['other', undefined])
  assert.deepEqual((await run(['pool', '--node', 'http://flag'])).last, ['flag', undefined])
  assert.deepEqual((await run(['pool'], { DISEQ_NODE: 'http://own' })).last, ['own', 'of-home'])
})

test('a node at the default address is never preferred to that of DISEQ_HOME', async () => {
  for (const reply of [atUsual.open, atUsual.closed])
    for (const args of [['pool'], ['send', 'a']]) assert.equal((await run(args, {}, reply)).last[0], 'own')
})

test('a DISEQ_HOME that is no home is ignored for reading, and stops a write', async () => {
  for (const DISEQ_HOME of ['', network, join(network, 'missing')]) {
    assert.deepEqual((await run(['pool'], { DISEQ_HOME })).last, [usual, undefined])
    const { last, notes } = await run(['send', 'a'], { DISEQ_HOME })
    assert.deepEqual([last[0], /not a home/.test(notes)], DISEQ_HOME ? [undefined, true] : [usual, false])
  }
})
