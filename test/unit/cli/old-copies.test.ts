// Every way back from an old copy of a home holds its tokens and listed peers until `diseq access confirm`.
import assert from 'node:assert/strict'
import { appendFileSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { addSigningCommand } from '../../../src/cli/commands/signing.ts'
import type { Terminal } from '../../../src/cli/terminal.ts'
import { TerminalCommand } from '../../../src/cli/terminal-command.ts'
import { Client, ClientError } from '../../../src/client/index.ts'
import { isFromEarlierRelease } from '../../../src/state/home/access-checks.ts'
import { markRehearsal } from '../../../src/state/home/backup/rehearsal.ts'
import { recordAccounts } from '../../../src/state/home/guards.ts'
import { readHeldAccess } from '../../../src/state/home/held-access.ts'
import { homePaths } from '../../../src/state/home/home-paths.ts'
import { publicKeysOf, randomKeys, writeKeys } from '../../../src/state/home/keys.ts'
import { withSigningRecord } from '../../../src/state/home/signing-file.ts'
import { defaultTestnetOptions, makeTestnet } from '../../../src/state/home/testnet.ts'
import { layoutOf, type System } from '../../../src/cli/systemd/index.ts'
import { refuses, succeeds } from '../../support/backups.ts'
import { tempDir } from '../../support/scope.ts'

const aPeer = () => publicKeysOf(randomKeys()).peerId

/** A validator's home with an account and a sentry. */
async function aHome(t: TestContext) {
  // The home's node is stopped, and another may be running on its port. A second mock would outlive the test.
  if (Client.prototype.status.mock === undefined)
    t.mock.method(Client.prototype, 'status', () =>
      Promise.reject(new ClientError('unreachable', 'stopped', { node: '' })),
    )
  const options = { ...defaultTestnetOptions, validators: 1 }
  const home = makeTestnet(join(tempDir(t), 'net'), options, Date.now()).nodes[0]?.home ?? ''
  const [paths, sentry] = [homePaths(home), aPeer()]
  const run = (...args: string[]) => succeeds(...args, '--home', home)
  appendFileSync(paths.config, `persistentPeers: [/ip4/127.0.0.1/tcp/9/p2p/${sentry}]\n`)
  await run('accounts', 'add', 'acme')
  return {
    ...{ home, paths, sentry, run },
    all: ['account acme', `peer ${sentry}`],
    held: () => Object.keys(readHeldAccess(paths.heldAccess)),
    gap: () => withSigningRecord(home, async ({ record }) => record.gap),
  }
}

test('"signing resume" holds and lists tokens and peers, and names the way to admit them', async (t) => {
  const { home, run, sentry, all, held } = await aHome(t)
  const printed = await run('signing', 'resume')
  assert.deepEqual(held(), all)
  assert.match(printed, new RegExp(`peer ${sentry} +listed.*token \\w+ +account acme`, 's'))
  assert.match(printed, /"diseq access confirm".*sentries stay out until then/)
  assert.equal(isFromEarlierRelease(home), false)
  await run('access', 'confirm')
  assert.deepEqual(held(), [])
})

test('it holds nothing again during an open recovery, but does once that has ended', async (t) => {
  const { home, run, all, held, gap } = await aHome(t)
  await run('signing', 'resume')
  await run('access', 'confirm')
  for (const flags of [[], ['--now', '--yes']]) {
    assert.doesNotMatch(await run('signing', 'resume', ...flags), /access confirm/)
    assert.deepEqual(held(), [])
  }
  const name = (await gap())?.name ?? ''
  await withSigningRecord(home, ({ record }) => record.finishRecovery({ name, from: 1 }))
  const { revived } = JSON.parse(await run('signing', 'resume', '--now', '--yes', '--json'))
  assert.deepEqual([held(), revived.peers.length, revived.accounts.length], [all, 1, 1])
})

test('it holds access at a follower each time, although the recovery of a follower never ends', async (t) => {
  const { home, paths, run, all, held } = await aHome(t)
  rmSync(paths.keys, { recursive: true })
  writeKeys(home, randomKeys())
  for (const _ of [1, 2]) {
    await run('signing', 'resume')
    assert.deepEqual(held(), all)
    await run('access', 'confirm')
  }
})

test('it starts no recovery if it cannot hold the accounts, so that a repeat holds them', async (t) => {
  const { home, paths, gap } = await aHome(t)
  appendFileSync(paths.accounts, '  - [\n')
  await refuses(/accounts\.yaml/, 'signing', 'resume', '--home', home)
  assert.equal(await gap(), undefined)
})

test('it holds the accounts file that the node last loaded, which a flag may have named', async (t) => {
  const { home, paths, run, all, held } = await aHome(t)
  const elsewhere = join(dirname(home), 'elsewhere.yaml')
  renameSync(paths.accounts, elsewhere)
  recordAccounts(home, elsewhere)
  await run('signing', 'resume')
  assert.deepEqual(held(), all)
})

test("it holds what the variables of the shell and of the home's own service admit", async (t) => {
  for (const isServed of [true, false]) {
    const { home, paths, sentry, all, held } = await aHome(t)
    const [root, ofShell, ofService] = [tempDir(t), aPeer(), aPeer()]
    const { settings, nodeVariables } = layoutOf(root)
    mkdirSync(settings, { recursive: true })
    renameSync(paths.accounts, join(settings, 'accounts.yaml'))
    writeFileSync(
      nodeVariables,
      `DISEQ_HOME=${isServed ? home : root}\nDISEQ_ACCOUNTS_FILE=${settings}/accounts.yaml\nDISEQ_ALLOWLIST=${ofService}\n`,
    )
    const system: System = { root, find: () => undefined, run: async () => ({ code: 0, out: '', err: '' }) }
    const terminal = { env: { DISEQ_ALLOWLIST: ofShell }, print: () => undefined } as unknown as Terminal
    const program = new TerminalCommand('diseq', {})
    addSigningCommand(program, { terminal, exitCode: 0 }, system)
    await program.parseAsync(['signing', 'resume', '--home', home], { from: 'user' })
    const expected = isServed ? [...all, `peer ${ofService}`] : [`peer ${sentry}`]
    assert.deepEqual(held().sort(), [...expected, `peer ${ofShell}`].sort())
  }
})

test("with a remote signer, the signer's home holds nothing, and a restore holds the node's", async (t) => {
  const { home, paths, run, all, held } = await aHome(t)
  const [signer, backup] = [join(dirname(home), 'signer'), join(dirname(home), 'rolled-back')]
  mkdirSync(homePaths(signer).keys, { recursive: true, mode: 0o700 })
  renameSync(paths.votingSeed, homePaths(signer).votingSeed)
  writeFileSync(homePaths(signer).genesis, readFileSync(paths.genesis))
  appendFileSync(paths.config, `signer: ${homePaths(signer).signerSocket}\n`)
  assert.match(await succeeds('signing', 'resume', '--home', signer), /hold its tokens.*signing-recovery\.md/)
  assert.deepEqual(readHeldAccess(homePaths(signer).heldAccess), {})

  await run('backup', backup)
  renameSync(home, `${home}.old`)
  await run('restore', backup)
  assert.deepEqual(held(), all)
})

test("a rehearsal's home can be read, but neither starts nor signs", async (t) => {
  const { home, run } = await aHome(t)
  markRehearsal(home)
  for (const command of [['start'], ['signer'], ['signing', 'resume'], ['service', 'install', '--dry-run']])
    await refuses(/restored as a rehearsal.*delete \S+REHEARSAL/, ...command, '--home', home)
  assert.match(await run('accounts', 'list'), /acme/)
})
