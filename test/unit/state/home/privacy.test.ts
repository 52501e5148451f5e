// Homes and keys are private to their user.
import assert from 'node:assert/strict'
import { chmodSync, mkdirSync, statSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { homePaths } from '../../../../src/state/home/home-paths.ts'
import { makeHomePrivate } from '../../../../src/state/home/privacy.ts'
import { defaultTestnetOptions, makeTestnet } from '../../../../src/state/home/testnet.ts'
import { refuses, succeeds } from '../../../support/backups.ts'
import { tempDir } from '../../../support/scope.ts'

const modeOf = (path: string) => statSync(path).mode & 0o7777

function aFolder(path: string, mode = 0o755): string {
  mkdirSync(path)
  chmodSync(path, mode)
  return path
}

test('keys and init close a home that existed before, and a start also closes its database', async (t) => {
  const folder = tempDir(t)
  const [source] = makeTestnet(
    join(folder, 'net'),
    { ...defaultTestnetOptions, validators: 1 },
    Date.now(),
  ).nodes
  const [keyed, home, disk] = ['keyed', 'home', 'disk'].map((name) => aFolder(join(folder, name))) as [
    string,
    string,
    string,
  ]
  await succeeds('keys', '--home', keyed)
  await succeeds('init', '--home', home, '--genesis', homePaths(source?.home ?? '').genesis)
  assert.deepEqual([keyed, home].map(modeOf), [0o700, 0o700])
  symlinkSync(disk, join(home, 'database'))
  makeHomePrivate(home)
  assert.equal(modeOf(disk), 0o700)
  const shared = aFolder(join(folder, 'tmp'), 0o1777)
  makeHomePrivate(shared)
  assert.equal(modeOf(shared), 0o1777)
})

test('a key that other users can read is refused', async (t) => {
  const folder = tempDir(t)
  const [node] = makeTestnet(
    join(folder, 'net'),
    { ...defaultTestnetOptions, validators: 1 },
    Date.now(),
  ).nodes
  const home = node?.home ?? ''
  const { votingSeed, genesis } = homePaths(home)
  chmodSync(votingSeed, 0o640)
  for (const command of ['start', 'signer', 'keys', 'accounts list'])
    await refuses(/voting\.seed: other users can access.*chmod 600/, ...command.split(' '), '--home', home)
  const key = join(folder, 'sender.key')
  await succeeds('sender-key', key)
  chmodSync(key, 0o644)
  await refuses(
    /sender\.key: other users/,
    'send',
    '--sign',
    key,
    '--genesis',
    genesis,
    '--namespace',
    'a',
    'x',
  )
})
