// What is not granted is refused: by the accounts commands, and by the checks that precede a node's start.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  readFileSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { Client, ClientError } from '../../../src/client/index.ts'
import { checkAccessSettings, markUpgraded } from '../../../src/state/home/access-checks.ts'
import { contentsIn, contentsText } from '../../../src/state/home/backup/contents.ts'
import { loadSettings } from '../../../src/state/home/config.ts'
import { recordAccounts } from '../../../src/state/home/guards.ts'
import { homePaths } from '../../../src/state/home/home-paths.ts'
import { publicKeysOf, randomKeys } from '../../../src/state/home/keys.ts'
import { defaultTestnetOptions, makeTestnet } from '../../../src/state/home/testnet.ts'
import { storedAccess } from '../../../src/node/process/accounts/stored-access.ts'
import { refuses, succeeds } from '../../support/backups.ts'
import { tempDir } from '../../support/scope.ts'

function aHome(t: TestContext) {
  // The home's node is stopped, and another may be running on its port.
  t.mock.method(Client.prototype, 'status', () =>
    Promise.reject(new ClientError('unreachable', 'stopped', { node: '' })),
  )
  const options = { ...defaultTestnetOptions, validators: 1 }
  const home = makeTestnet(join(tempDir(t), 'net'), options, Date.now()).nodes[0]?.home ?? ''
  const argsOf = (line: string) => ['accounts', ...line.split(' '), '--home', home]
  return {
    home,
    paths: homePaths(home),
    run: (line: string) => succeeds(...argsOf(line)),
    fails: (line: string, reason: RegExp) => refuses(reason, ...argsOf(line)),
  }
}

test('a node is permissioned while its accounts restrict reading, unless that is turned off', async (t) => {
  const { home, paths, run } = aHome(t)
  const admitsAnyPeer = async () => (await storedAccess(home)).anonymousPeers.reads.length > 0
  assert.equal(await admitsAnyPeer(), true)
  await run('add acme')
  assert.equal(await admitsAnyPeer(), false)
  await run('set anonymousClients --namespace news --read own')
  assert.equal(await admitsAnyPeer(), false)
  await run('set anonymousClients --read all')
  assert.equal(await admitsAnyPeer(), true)
  await run('set anonymousClients --read none')
  appendFileSync(paths.config, 'permissioned: off\n')
  assert.equal(await admitsAnyPeer(), true)
})

test("an earlier release's home that restricts reading must set permissioned either way", async (t) => {
  const { home, paths, run, fails } = aHome(t)
  await run('add acme --of self')
  mkdirSync(paths.database)
  await run('list')
  rmSync(paths.upgraded)
  await fails('list', /restricts reading.*"permissioned: on".*"permissioned: off"/)
  const config = readFileSync(paths.config, 'utf8')
  for (const line of ['permissioned: on', 'permissioned: off', 'closed: on']) {
    writeFileSync(paths.config, `${config}${line}\n`)
    await run('list')
  }
  writeFileSync(paths.config, config)
  markUpgraded(home)
  await run('list')
})

test('a file with accounts must state its anonymous entries, unless the node is closed', async (t) => {
  const { paths, run, fails } = aHome(t)
  writeFileSync(
    paths.accounts,
    'anonymousPeers: {}\naccounts:\n  acme: { bytesPerDay: 0, owner: self }\n  bolt: { bytesPerDay: 0 }\n',
  )
  for (const line of ['list', 'add cleo'])
    await fails(
      line,
      /add "anonymousClients: \{ bytesPerDay: 0, read: none \}", or .* "anonymousClients: \{ bytesPerDay: unlimited/,
    )
  await run('remove bolt')
  appendFileSync(paths.config, 'closed: on\n')
  assert.match(await run('list'), /^anonymousClients +0 +all +none/m)
})

test('deleting the last account by hand does not open a node whose file then has no entry', async (t) => {
  const { paths, run, fails } = aHome(t)
  writeFileSync(paths.accounts, 'accounts: {}\n')
  await fails('list', /to refuse them, add "anonymousClients: .*" and "anonymousPeers: /)
  writeFileSync(paths.accounts, 'anonymousClients: { bytesPerDay: 1GB, read: all }\n')
  await run('list')
})

test('an entry must state its right to write, and every command writes one that does', async (t) => {
  const { paths, run, fails } = aHome(t)
  const options = ['--all-namespaces', '--read-only', '--monitor', '--read none']
  for (const [at, option] of options.entries()) await run(`add app${at} ${option}`)
  await run('set app0 --bytes-per-day unlimited')
  assert.match(await run('list'), /^app0 +unlimited +all +all/m)
  appendFileSync(paths.accounts, '  auditor: { read: all }\n')
  await fails('list', /auditor does not say whether it may write.* add "bytesPerDay: 0"/)
})

test('an edit grants no right that it does not name, and prints the rights that result', async (t) => {
  const { paths, run, fails } = aHome(t)
  assert.match(await run('add acme'), /may read acme\/\*, and write 1,000,000,000 bytes\/day to acme\/\*\./)
  await run('add auditor --read-only')
  await run('add narrow --read-only --namespace acme/*')
  await run('add prom --monitor')
  const text = readFileSync(paths.accounts, 'utf8')
  for (const name of ['auditor', 'prom', 'anonymousClients'])
    await fails(`set ${name} --bytes-per-day 1MB`, /would let it write to every namespace/)
  await fails('set narrow --bytes-per-day unlimited', /with --namespace 'acme\/\*'/)
  await fails('set auditor --namespace bolt/*', /would still read every namespace/)
  await fails('set acme --namespace a,b', /looks like several names/)
  assert.equal(readFileSync(paths.accounts, 'utf8'), text)

  assert.match(
    await run('set auditor --namespace bolt/* --read own'),
    /may read bolt\/\*, and write nothing\./,
  )
  assert.match(await run('set narrow --bytes-per-day 9 --namespace notes'), /write 9 bytes\/day to notes\./)
  assert.match(await run('set acme --bytes-per-day 0'), /and write nothing\./)
  assert.match(await run('set acme --bytes-per-day 5kB'), /write 5,000 bytes\/day to acme\/\*\./)
  assert.match(
    await run('set acme --bytes-per-day 1GB'),
    /sustains 3\.3 single messages\/s of 200 bytes, or up to 23 if they share blocks/,
  )
  assert.match(
    await run('set acme --bytes-per-day 100kB'),
    /sustains 28 single messages\/day .* or up to 200 if/,
  )
  assert.doesNotMatch(await run('set acme --bytes-per-day unlimited'), /sustains/)
  assert.match(await run('set anonymousPeers --bytes-per-day 1kB'), /It may write 1,000 bytes\/day/)
})

test('a node does not move to an accounts file that lacks later changes of its previous one', async (t) => {
  const { home, paths, run, fails } = aHome(t)
  await run('add acme')
  recordAccounts(home, 'accounts.yaml')
  const next = join(tempDir(t), 'next.yaml')
  writeFileSync(next, readFileSync(paths.accounts))
  utimesSync(next, 1, 1)
  await run('remove acme')
  appendFileSync(paths.config, `accountsFile: ${JSON.stringify(next)}\n`)
  await fails('list', /previous accounts file, was changed later than .*next\.yaml/)
  writeFileSync(next, readFileSync(paths.accounts))
  await run('list')
})

test('the process id that a killed node has left does not make a command fail', async (t) => {
  const { paths, run } = aHome(t)
  // No system has a process with this id, and no server can listen on this port.
  writeFileSync(paths.processId, `${2 ** 31 - 1}\n`)
  writeFileSync(paths.address, 'http://127.0.0.1:0\n')
  await run('add acme')
  assert.ok(existsSync(paths.accounts))
})

test("a restore admits none of the backup's tokens and listed peers until they are confirmed", async (t) => {
  const { home, run } = aHome(t)
  const [listed, customer] = [0, 1].map(() => publicKeysOf(randomKeys()).peerId)
  await run('add acme')
  await run(`add bolt --peer ${customer}`)
  await succeeds('access', 'allow', `${listed}`, '--home', home)
  const [backup, restored] = [join(tempDir(t), 'backup'), join(tempDir(t), 'home')]
  await succeeds('backup', backup, '--home', home)
  assert.match(
    await succeeds('restore', backup, '--home', restored),
    /until you then run "diseq access confirm"/,
  )
  const state = async () => {
    const view = await storedAccess(restored)
    const admitted = view.peers.filter(({ reads }) => reads.length > 0).map(({ peerId }) => peerId)
    return { held: view.restored.map(({ id }) => id), admitted }
  }
  assert.deepEqual(await state(), { held: [listed, 'acme', 'bolt'], admitted: [] })
  await succeeds('accounts', 'add', 'later', '--home', restored)
  await succeeds('access', 'confirm', 'bolt', '--home', restored)
  assert.deepEqual(await state(), { held: [listed, 'acme'], admitted: [customer] })
  await succeeds('access', 'confirm', '--home', restored)
  assert.deepEqual(await state(), { held: [], admitted: [listed, customer] })

  await succeeds('restore', backup, '--home', home)
  assert.deepEqual((await storedAccess(home)).restored, [], 'a home that has kept its files revives nothing')
})

test('a restore also holds persistent peers, private peers and anonymous rights', async (t) => {
  const { home, paths, run } = aHome(t)
  const [sentry, hidden] = [0, 1].map(() => publicKeysOf(randomKeys()).peerId)
  appendFileSync(
    paths.config,
    `persistentPeers: [/ip4/192.0.2.1/tcp/1/p2p/${sentry}]\nprivatePeerIds: [${hidden}]\n`,
  )
  writeFileSync(
    paths.accounts,
    'anonymousClients: { bytesPerDay: unlimited, read: all }\nanonymousPeers: {}\n',
  )
  await run('list')
  const [backup, restored] = [join(tempDir(t), 'backup'), join(tempDir(t), 'home')]
  await succeeds('backup', backup, '--home', home)
  assert.match(await succeeds('restore', backup, '--home', restored), /anonymousClients +without an account/)
  const rights = async () => {
    const { peers, anonymousClients, anonymousPeers } = await storedAccess(restored)
    return [...peers, anonymousClients, anonymousPeers].map(({ reads, writes }) =>
      [...reads, ...writes].join(),
    )
  }
  assert.deepEqual(await rights(), ['', '', '', ''])
  await succeeds('access', 'confirm', '--home', restored)
  assert.deepEqual(await rights(), Array(4).fill('*,*'))
})

test('a node does not start without the restrictions in a file that it does not read', async (t) => {
  const { home, paths, run, fails } = aHome(t)
  const [config, accounts] = [join(home, 'config.yml'), join(home, 'accounts.yml')]
  const check = () => checkAccessSettings(home, loadSettings({ home, env: {} }))
  writeFileSync(accounts, 'accounts: {}\n')
  await assert.rejects(check, /accounts\.yml: a node does not read this file.* to \S+accounts\.yaml/)
  await fails('list', /accounts\.yml: a node does not read this file/)
  await run('add acme')
  await check()
  writeFileSync(config, '#closed: on\nmaxPeers: 8\n')
  await check()
  appendFileSync(config, 'closed: on\n')
  await assert.rejects(check, /config\.yml: a node does not read this file.* to \S+config\.yaml/)
  appendFileSync(paths.config, 'closed: off\n')
  await check()
  writeFileSync(config, 'maxPeers: 8\n')
  rmSync(paths.config)
  await assert.rejects(check, /config\.yml: a node does not read this file/)
})

test('a backup without keys of a node that restricts reading restores as no open node', async (t) => {
  const { home, paths, run } = aHome(t)
  const copy = async () => {
    const [backup, restored] = [join(tempDir(t), 'backup'), join(tempDir(t), 'home')]
    await succeeds('backup', backup, '--no-keys', '--home', home)
    await succeeds('restore', backup, '--home', restored)
    const { config } = loadSettings({ home: restored, env: {} })
    return { restored, guards: [config.closed, config.permissioned, config.requireAccounts].join() }
  }
  assert.equal((await copy()).guards, 'off,off,off')
  await run('add acme --of self')
  const { restored, guards } = await copy()
  assert.equal(guards, 'off,on,on')
  await refuses(/has had accounts.*--new-file/, 'accounts', 'list', '--home', restored)
  await succeeds('accounts', 'add', 'own', '--new-file', '--home', restored)
  assert.deepEqual((await storedAccess(restored)).anonymousPeers.reads, [])
  await run('set anonymousClients --read all')
  assert.equal((await copy()).guards, 'off,off,off')
  writeFileSync(paths.accounts, 'invalid')
  assert.equal((await copy()).guards, 'off,on,on')
  appendFileSync(paths.config, 'closed: on\n')
  assert.equal((await copy()).guards, 'on,on,on')
})

test("an earlier release's backup needs the upgrade steps, also after a checkpoint is restored on top", async (t) => {
  const { home, run } = aHome(t)
  await run('add acme')
  const [backup, chain, current, earlier] = [0, 1, 2, 3].map(() => join(tempDir(t), 'directory'))
  await succeeds('backup', backup, '--home', home)
  await succeeds('backup', chain, '--no-keys', '--home', home)
  await succeeds('restore', backup, '--home', current)
  await succeeds('accounts', 'list', '--home', current)
  writeFileSync(join(backup, 'backup.json'), contentsText({ ...contentsIn(backup), isUpgraded: undefined }))
  await succeeds('restore', backup, '--home', earlier)
  const isAsked = () =>
    refuses(/"permissioned: on".*"permissioned: off"/, 'accounts', 'list', '--home', earlier)
  await isAsked()
  await succeeds('restore', chain, '--home', earlier)
  await isAsked()
  mkdirSync(homePaths(earlier).database)
  writeFileSync(join(homePaths(earlier).database, 'CURRENT'), '')
  assert.match(await succeeds('restore', chain, '--home', earlier), /^Updated the checkpoint/)
  await isAsked()
  assert.match(readFileSync(homePaths(earlier).heldAccess, 'utf8'), /account acme/)
})

test('an accounts file that 0.9.0 accepted is restored although it is ambiguous, and its tokens are held', async (t) => {
  const { home, paths, run } = aHome(t)
  await run('add acme --namespace orders')
  const [backup, restored] = [join(tempDir(t), 'backup'), join(tempDir(t), 'home')]
  await succeeds('backup', backup, '--home', home)
  const text = readFileSync(paths.accounts, 'utf8')
  const ambiguous = text.replace(/namespaces:\s*(\[ ?orders ?\]|- orders)/, 'namespaces: orders, invoices')
  const contents = contentsIn(backup)
  const files = { ...contents?.files, 'accounts.yaml': createHash('sha256').update(ambiguous).digest('hex') }
  writeFileSync(join(backup, 'accounts.yaml'), ambiguous)
  writeFileSync(join(backup, 'backup.json'), contentsText({ ...contents, files }))
  await succeeds('restore', backup, '--home', restored)
  await refuses(/looks like several names/, 'accounts', 'list', '--home', restored)
  writeFileSync(homePaths(restored).accounts, text)
  assert.deepEqual(
    (await storedAccess(restored)).restored.map(({ id }) => id),
    ['acme'],
  )
})

test('a restore holds the tokens of an accounts file that only the restored config.yaml names', async (t) => {
  const { home, paths, run } = aHome(t)
  appendFileSync(paths.config, `accountsFile: ${JSON.stringify(join(tempDir(t), 'accounts.yaml'))}\n`)
  await run('add acme')
  const [backup, restored] = [join(tempDir(t), 'backup'), join(tempDir(t), 'home')]
  await succeeds('backup', backup, '--home', home)
  await succeeds('restore', backup, '--home', restored)
  assert.deepEqual(
    (await storedAccess(restored)).restored.map(({ id }) => id),
    ['acme'],
  )
})
