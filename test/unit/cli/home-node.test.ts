// Which node a command contacts, given --node, --home and DISEQ_NODE.
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import { join } from 'node:path'
import { mock, test } from 'node:test'
import { addressOfHome } from '../../../src/cli/home-node.ts'
import { runCli } from '../../../src/cli/program.ts'
import { homePaths } from '../../../src/state/home/home-paths.ts'
import { peerIdOfHome } from '../../../src/state/home/keys.ts'
import { defaultTestnetOptions, makeTestnet } from '../../../src/state/home/testnet.ts'
import { tempDir } from '../../support/scope.ts'

const network = join(tempDir(), 'network')
makeTestnet(network, { ...defaultTestnetOptions, validators: 1 }, Date.now())
const home = join(network, 'node0')
mkdirSync(homePaths(home).database)
writeFileSync(homePaths(home).address, 'http://own\n')

/** The host of the command's last request. The home's node responds as `own` and as `alias`. */
async function hostOf(args: readonly string[], env: Record<string, string>) {
  let last = ''
  const mocked = mock.method(globalThis, 'fetch', async (url: string | URL) => {
    const { host, pathname } = new URL(url)
    last = host
    const peerId = ['own', 'alias'].includes(host) ? peerIdOfHome(home) : 'another'
    return pathname === '/v1/status'
      ? Response.json({ peerId, finalHeight: 0 })
      : Response.json({ error: { code: 'bad-request', message: 'no' } }, { status: 400 })
  })
  const ignore = () => undefined
  await runCli(args, {
    env,
    print: ignore,
    note: ignore,
    progress: ignore,
    async *input() {},
    untilStopped: () => assert.fail('nothing starts'),
  })
  mocked.mock.restore()
  return last
}

const id = 'ab'.repeat(32)
const withHome = [
  ['status'],
  ['pool'],
  ['checkpoint'],
  ['validators', 'list'],
  ['block', '1'],
  ['message', id],
  ['proof', id],
  ['attest', id],
]

test("commands read DISEQ_NODE from their terminal's environment, and ignore an empty one", async () => {
  for (const args of withHome) {
    assert.equal(await hostOf(args, { DISEQ_NODE: 'http://other' }), 'other', args[0])
    assert.equal(await hostOf(args, { DISEQ_NODE: '' }), '127.0.0.1:8080', args[0])
    assert.equal(await hostOf([...args, '--node', 'http://flag'], { DISEQ_NODE: 'nonsense' }), 'flag')
  }
})

test('--home overrides DISEQ_NODE unless that is the same node, and --node overrides both', async () => {
  for (const command of withHome) {
    const args = [...command, '--home', home]
    assert.equal(await hostOf(args, { DISEQ_NODE: 'http://other' }), 'own', args[0])
    assert.equal(await hostOf(args, { DISEQ_NODE: 'http://alias' }), 'alias', args[0])
    assert.equal(await hostOf([...args, '--node', 'http://flag'], { DISEQ_NODE: 'http://other' }), 'flag')
  }
})

test('a node on [::] is reached at a loopback address that the machine has', (t) => {
  const cases = [
    [['127.0.0.1', '::1'], '127.0.0.1'],
    [['127.0.0.1'], '127.0.0.1'],
    [['::1'], '[::1]'],
    [undefined, '127.0.0.1'],
  ] as const
  writeFileSync(homePaths(home).address, 'http://[::]:8080\n')
  t.after(() => writeFileSync(homePaths(home).address, 'http://own\n'))
  for (const [own, host] of cases) {
    const mocked = t.mock.method(os, 'networkInterfaces', () => ({
      lo: own?.map((address) => ({ address })) ?? assert.fail('no netlink sockets'),
    }))
    syncBuiltinESMExports()
    const found = addressOfHome(home)
    mocked.mock.restore()
    syncBuiltinESMExports()
    assert.equal(found, `http://${host}:8080`)
  }
})
