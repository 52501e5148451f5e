import assert from 'node:assert/strict'
import { cpSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { runCli } from '../../../src/cli/program.ts'
import type { Terminal } from '../../../src/cli/terminal.ts'
import { loadConfig } from '../../../src/state/home/config.ts'
import { isEncrypted } from '../../../src/state/home/encrypted-key.ts'
import { readGenesisFile } from '../../../src/state/home/genesis.ts'
import { homePaths } from '../../../src/state/home/home.ts'
import { nextKeysHome } from '../../../src/state/home/key-rotation.ts'
import { publicKeysOf, readKeys } from '../../../src/state/home/keys.ts'
import { startRecovery, withSigningRecord } from '../../../src/state/home/signing-file.ts'
import { defaultTestnetOptions, makeTestnet } from '../../../src/state/home/testnet.ts'
import { ChainStore, LevelStore } from '../../../src/state/storage/index.ts'
import { tempDir } from '../../support/scope.ts'
import { waitFor } from '../../support/wait.ts'

const keysOf = (home: string) => publicKeysOf(readKeys(home))

/** Of a validator that has signed. */
async function aHome(t: TestContext, validators = 4) {
  const folder = join(tempDir(t), 'net')
  makeTestnet(folder, { ...defaultTestnetOptions, validators }, Date.now())
  const home = join(folder, 'node0')
  const paths = homePaths(home)
  const level = await LevelStore.open(paths.database)
  const store = await ChainStore.open({ store: level, genesis: readGenesisFile(paths.genesis) })
  await store.noteSigningNumber(17, { sync: true })
  await level.close()
  await withSigningRecord(home, ({ record }) => record.halt('used-elsewhere'))
  const rotate = async (...flags: string[]) => {
    const [out, err]: [string[], string[]] = [[], []]
    const terminal = {
      env: {},
      print: (line) => out.push(line),
      note: (line) => err.push(line),
      progress() {},
    }
    const code = await runCli(['keys', '--rotate', '--home', home, '--json', ...flags], terminal as Terminal)
    return { code, ...JSON.parse(out.join('') || '{}'), err: err.join('\n') }
  }
  return { home, paths, rotate, old: keysOf(home) }
}

test('rotated keys wait until --finish, and may then sign beside the old database', async (t) => {
  const { home, paths, rotate, old } = await aHome(t)
  assert.match((await rotate('--finish')).err, /no new keys are waiting/)
  const { votingKey, vrfKey, nodeKey, peerId } = await rotate('--name', 'dan', '--own-vrf-key')
  assert.match((await rotate('--name', 'dan')).err, /new keys have been waiting/)
  assert.deepEqual(keysOf(home), old)

  writeFileSync(paths.incoming, '[]')
  const { retired } = await rotate('--finish')
  assert.equal(existsSync(paths.incoming), false, 'the old key admits nobody')
  assert.deepEqual(keysOf(home), { votingKey, vrfKey, nodeKey, peerId })
  assert.deepEqual(keysOf(retired), old)
  assert.deepEqual(loadConfig({ home, env: {} }).denylist, [old.peerId])
  const obstacles = await withSigningRecord(home, async ({ record, problem }) => [
    problem,
    record.gap,
    record.halted,
  ])
  assert.deepEqual(obstacles.filter(Boolean), [])

  const third = await rotate('--name', 'dan')
  await rotate('--finish')
  assert.equal(keysOf(home).vrfKey, third.vrfKey)
  assert.deepEqual(keysOf(retired), old)
})

test('keys that waited in a copy of the home recover, in any order of the steps', async (t) => {
  const steps = {
    resume: (home: string) => withSigningRecord(home, (opened) => startRecovery(home, opened)),
    resumeAsEarlierReleases: (home: string) =>
      withSigningRecord(home, ({ record }) => record.startRecovery(17)),
    recover: (home: string) =>
      withSigningRecord(home, ({ record }) =>
        record.finishRecovery({ name: record.gap?.name ?? '', from: 1 }),
      ),
  }
  for (const order of [['resume'], ['resume', 'recover'], ['resumeAsEarlierReleases']] as const) {
    const { home, paths, rotate } = await aHome(t)
    await rotate('--name', 'dan')
    for (const step of order) await steps[step](home)
    const [next, copy] = [nextKeysHome(home), `${home}-next`]
    cpSync(next, copy, { recursive: true })
    const { retired } = await rotate('--finish')
    const isRecovering = () =>
      withSigningRecord(
        home,
        async ({ record, problem }) => record.gap !== undefined && problem === undefined,
      )
    assert.equal(await isRecovering(), true, order.join())

    // As if it had been killed before it replaced the last key.
    cpSync(copy, next, { recursive: true })
    cpSync(homePaths(retired).votingSeed, paths.votingSeed)
    await rotate('--finish')
    assert.equal(await isRecovering(), true, order.join())
  }
})

test('a rotation waits for another command that is changing the configuration', async (t) => {
  const { home, paths, rotate, old } = await aHome(t)
  await rotate('--name', 'dan')
  writeFileSync(`${paths.config}.lock`, '')
  const finishing = rotate('--finish')
  await waitFor('the old keys are copied', () => existsSync(join(paths.keys, 'retired')))
  assert.deepEqual(keysOf(home), old)
  rmSync(`${paths.config}.lock`)
  await finishing
  assert.deepEqual(loadConfig({ home, env: {} }).denylist, [old.peerId])
})

test('keys stay in place while the node runs, or if the chain needs them', async (t) => {
  const { home, paths, rotate, old } = await aHome(t, 3)
  await rotate('--name', 'dan')
  const running = await LevelStore.open(paths.database)
  assert.equal((await rotate('--finish')).code, 1)
  await running.close()
  assert.match((await rotate('--finish')).err, /the other validators are not a quorum/)
  assert.deepEqual(keysOf(home), old)
})

test('an interrupted rotation is completed, and keeps the old keys with their record', async (t) => {
  for (const unreplaced of [[], ['votingSeed'], ['votingSeed', 'nodeSeed']] as const) {
    const { home, paths, rotate, old } = await aHome(t)
    const record = readFileSync(paths.signingRecord)
    await rotate('--name', 'dan')
    const [next, copy] = [nextKeysHome(home), `${home}-next`]
    cpSync(next, copy, { recursive: true })
    const { retired } = await rotate('--finish')
    cpSync(copy, next, { recursive: true })
    for (const name of unreplaced) cpSync(homePaths(retired)[name], paths[name])

    assert.equal((await rotate('--finish')).retired, retired)
    assert.deepEqual([keysOf(home), keysOf(retired), existsSync(next)], [keysOf(copy), old, false])
    assert.deepEqual(readFileSync(homePaths(retired).signingRecord), record)
  }
})

test('keys that are encrypted during a rotation stay encrypted after it', async (t) => {
  const { home, paths, rotate } = await aHome(t)
  const { votingKey } = await rotate('--name', 'dan')
  process.env.DISEQ_PASSPHRASE = 'a long enough passphrase'
  t.after(() => delete process.env.DISEQ_PASSPHRASE)
  const terminal = { env: {}, print() {}, note() {}, progress() {} }
  assert.equal(await runCli(['keys', '--encrypt', '--home', home], terminal as Terminal), 0)
  assert.equal((await rotate('--finish')).code, 0)
  assert.ok(isEncrypted(readFileSync(paths.votingSeed, 'utf8')))
  assert.equal(keysOf(home).votingKey, votingKey)
})
