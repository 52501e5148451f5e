// A closed network stays closed when its nodes are restored, added or moved, and says which settings do not apply.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { appendFileSync, cpSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import type { AccountsFile } from '../../src/state/accounts/index.ts'
import { homePaths } from '../../src/state/home/home-paths.ts'
import { Client } from '../../src/index.ts'
import { closed, setAccounts, tokenOf, tokensOf } from '../support/accounts.ts'
import { commandFile } from '../support/command.ts'
import { aLocalNetwork } from '../support/local-network.ts'
import { diseq } from '../support/operators.ts'
import { type TestScope, tempDir } from '../support/scope.ts'
import { childEnvironment, spawn } from '../support/spawn.ts'
import { waitFor } from '../support/wait.ts'

const file: AccountsFile = {
  ...closed,
  accounts: { admin: { ...tokensOf('admin'), bytesPerDay: 0, read: 'all' } },
}
const statusOf = (url = '') => new Client({ nodes: [{ url, token: tokenOf('admin') }] }).status()
const alarmOf = async (url: string | undefined, wanted: string) =>
  (await statusOf(url)).alarms?.find(({ name }) => name === wanted)?.problem ?? ''
const startArgs = (home: string) => [commandFile, 'start', '--home', home]
const start = (scope: TestScope, home: string, env = {}) =>
  spawn(scope, process.execPath, startArgs(home), { env: { ...childEnvironment, ...env } })

test('in a closed network', async (t) => {
  const network = await aLocalNetwork(t, { flags: { permissioned: 'on' } })
  const homes = network.testnet.nodes.map(({ home }) => home)
  const [first, , , last] = network.addresses
  const home = homes[3] ?? ''
  const paths = homePaths(home)
  await network.finalize('one')
  const refuses = async (node: ReturnType<typeof start>) => {
    assert.equal(await node.ended, 2)
    assert.match(node.output, /not found, but this node or its network has had accounts/)
    assert.doesNotMatch(node.output, /Running: HTTP/)
  }

  await t.test('validators without accounts are named, until they have some', async () => {
    await setAccounts(homes[0] ?? '', file)
    await waitFor(
      'three are named',
      async () => (await alarmOf(first, 'DiseqValidatorOpen')).match(/node\d/g)?.length === 3,
    )
    for (const each of homes.slice(1, 3)) await setAccounts(each, file)
    await waitFor('one is left', async () => /: node3$/.test(await alarmOf(first, 'DiseqValidatorOpen')))
  })

  await t.test('a home that is older than the guards does not start open', async (t) => {
    await network.stop(3)
    await refuses(start(t, home, { DISEQ_KEEP_GUARDS: 'on' }))
    await refuses(start(t, home))
  })

  await t.test('a validator that is restored from its keys starts closed once it has accounts', async (t) => {
    for (const path of [paths.database, paths.signingRecord, paths.guards]) rmSync(path, { recursive: true })
    assert.equal((await diseq(['signing', 'resume', '--home', home])).code, 0)
    await refuses(start(t, home))
    rmSync(paths.guards)
    const outside = join(tempDir(t), 'accounts.yaml')
    cpSync(homePaths(homes[0] ?? '').accounts, outside)
    const node = start(t, home, { DISEQ_ACCOUNTS_FILE: outside })
    await node.waitForOutput(/Running: HTTP/)
    assert.equal((await statusOf(last)).permissioned, true)
    assert.equal((await fetch(`${last}/v1/status`)).status, 401)
    const added = await diseq(['accounts', 'add', 'acme', '--home', home])
    const headers = { authorization: `Bearer ${added.out.trim()}` }
    assert.equal((await fetch(`${last}/v1/status`, { headers })).status, 200)
    await node.stop()

    // Moved to a machine that has neither the variable nor the file.
    rmSync(outside)
    await refuses(start(t, home))
    assert.match((await diseq(['check', '--home', home])).err, /would not start: .*accounts\.yaml: not found/)
  })

  await t.test('an added follower does not start open, unless its operator says so', async (t) => {
    const follower = join(tempDir(t), 'home')
    const bootstrap = network.running(0).p2pAddresses[0] ?? ''
    const ports = ['--http', '127.0.0.1:0', '--p2p', '/ip4/127.0.0.1/tcp/0', '--bootstrap', bootstrap]
    const made = await diseq(['init', '--json', '--home', follower, '--genesis', paths.genesis, ...ports])
    const peers = [JSON.parse(made.out).peerId]
    await setAccounts(homes[0] ?? '', {
      ...closed,
      accounts: { ...file.accounts, dora: { read: 'all', peers } },
    })
    await refuses(start(t, follower, { DISEQ_KEEP_GUARDS: 'on' }))
    assert.equal((await diseq(['accounts', 'add', 'dora', '--new-file', '--home', follower])).code, 0)
    const guarded = start(t, follower)
    await guarded.waitForOutput(/Running: HTTP/)
    await guarded.stop()
    rmSync(homePaths(follower).accounts)
    await start(t, follower, { DISEQ_REQUIRE_ACCOUNTS: 'off' }).waitForOutput(/Running: HTTP/)
  })
})

const canMount = spawnSync('unshare', ['--mount', 'true']).status === 0

test('a running node', async (t) => {
  const network = await aLocalNetwork(t, { validators: 1 })
  await network.stop(0)
  const [url] = network.addresses
  const home = network.testnet.nodes[0]?.home ?? ''
  const paths = homePaths(home)

  await t.test('names every change that needs a restart, in its log and its status', async (t) => {
    const node = start(t, home, { DISEQ_KEEP_GUARDS: 'on', DISEQ_MAX_PEERS: '7' })
    await node.waitForOutput(/Running: HTTP/)
    const text = readFileSync(paths.config, 'utf8')
    appendFileSync(paths.config, 'permissioned: on\n')
    await node.waitForOutput(/only after a restart: permissioned"/)
    appendFileSync(paths.config, 'pex: off\nmaxPeers: 8\n')
    writeFileSync(paths.checkpoint, '{}')
    await node.waitForOutput(/only after a restart: permissioned, pex, checkpoint\.json"/)
    await node.waitForOutput(/DISEQ_MAX_PEERS overrides maxPeers/)
    assert.match(await alarmOf(url, 'DiseqRestartRequired'), /permissioned, pex, checkpoint\.json$/)
    assert.doesNotMatch(node.output, /reloaded/)
    writeFileSync(paths.config, text)
    rmSync(paths.checkpoint)
    await waitFor('the warnings are cleared', async () => (await statusOf(url)).warnings?.length === 0)
  })

  await t.test(
    'notices that a mounted file was replaced',
    { skip: !canMount && 'cannot mount' },
    async (t) => {
      const source = join(tempDir(t), 'accounts.yaml')
      for (const path of [source, paths.accounts]) writeFileSync(path, JSON.stringify(file))
      const script = ['sh', '-ec', 'mount --bind "$0" "$1"; shift; exec "$@"', source, paths.accounts]
      const node = spawn(t, 'unshare', ['--mount', ...script, process.execPath, ...startArgs(home)])
      await node.waitForOutput(/Running: HTTP/)
      assert.equal(await alarmOf(url, 'DiseqReloadFailed'), '')
      // As an editor that keeps a backup: the old file still has a link.
      renameSync(source, `${source}~`)
      writeFileSync(source, JSON.stringify(closed))
      await node.waitForOutput(/a stale mount/)
      assert.match(await alarmOf(url, 'DiseqReloadFailed'), /accounts\.yaml: a stale mount/)
    },
  )
})
