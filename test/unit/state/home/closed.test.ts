// What makes a node closed, and the addresses that `init --hosts` gives it.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { accountsOfHome } from '../../../../src/state/home/accounts-file.ts'
import { effectiveAccounts } from '../../../../src/state/home/closed.ts'
import { defaultConfig, type Flags, loadConfig, loadSettings } from '../../../../src/state/home/config.ts'
import { homePaths } from '../../../../src/state/home/home-paths.ts'
import { validatorAddressOf } from '../../../../src/state/home/validator-hosts.ts'
import { tempDir } from '../../../support/scope.ts'

test('the chain id closes a node, and only an explicit setting opens it', (t) => {
  const home = tempDir(t)
  const guardsWith = (chainId: string, flags: Flags = {}) => {
    writeFileSync(homePaths(home).genesis, `\ufeffHere it is:\r\n${JSON.stringify({ chainId })}\r\n`)
    const { closed, permissioned, requireAccounts, keepGuards } = loadConfig({ home, flags, env: {} })
    return [closed, permissioned, requireAccounts, keepGuards].join()
  }
  assert.equal(guardsWith('harbour--closed'), 'on,on,on,on')
  assert.equal(guardsWith('harbour-closed'), 'off,off,off,off')
  assert.equal(guardsWith('harbour', { closed: 'on' }), 'on,on,on,on')
  assert.equal(guardsWith('harbour--closed', { keepGuards: 'off' }), 'on,on,on,off')
  assert.equal(guardsWith('harbour--closed', { permissioned: 'off' }), 'on,off,on,on')
  assert.equal(guardsWith('harbour--closed', { closed: 'off' }), 'off,off,off,off')
  writeFileSync(homePaths(home).guards, 'closed: on')
  assert.equal(guardsWith('harbour'), 'on,on,on,on')
  writeFileSync(homePaths(home).config, 'closed:')
  assert.throws(() => guardsWith('harbour'), /closed: expected one of/)
})

test('a closed node admits nobody until it has accounts, and does not start once it has lost them', (t) => {
  const home = tempDir(t)
  const accountsWith = (flags: Flags) =>
    accountsOfHome(home, loadSettings({ home, flags: { closed: 'on', ...flags }, env: {} }))
  assert.deepEqual(accountsWith({})?.anonymousClients, { bytesPerDay: 0, read: 'none' })
  assert.throws(() => accountsWith({ accountsFile: 'typo.yaml' }), /not found/)
  writeFileSync(homePaths(home).guards, 'requireAccounts: on')
  assert.throws(() => accountsWith({}), /not found/)
})

test('no accounts file makes a closed node take anonymous writes', () => {
  const closed = { ...defaultConfig(), closed: 'on', requireAccounts: 'on' } as const
  const none = { bytesPerDay: 0 }
  assert.deepEqual(effectiveAccounts({}, closed), { anonymousClients: none, anonymousPeers: none })
  const generous = { anonymousClients: { bytesPerDay: 9, read: 'all' }, anonymousPeers: {} } as const
  assert.deepEqual(effectiveAccounts(generous, closed), {
    anonymousClients: { bytesPerDay: 0, read: 'all' },
    anonymousPeers: none,
  })
  assert.equal(effectiveAccounts(generous, { ...closed, closed: 'off' }), generous)
})

test("a validator's name and host give its address", () => {
  const validators = ['anna', 'twin', 'twin'].map((name) => ({ name, peerId: 'ID', power: 1 }))
  validators.unshift({ name: 'anna', peerId: 'ROTATED', power: 0 })
  const addressOf = (given: string) => validatorAddressOf(given, { validators } as never)
  assert.equal(addressOf('anna=anna.example'), '/dns/anna.example/tcp/9080/p2p/ID')
  assert.equal(addressOf(' anna = "192.0.2.1:19080",'), '/ip4/192.0.2.1/tcp/19080/p2p/ID')
  assert.equal(addressOf('anna=2001:db8::1'), '/ip6/2001:db8::1/tcp/9080/p2p/ID')
  assert.equal(addressOf('anna=[2001:db8::1]:7'), '/ip6/2001:db8::1/tcp/7/p2p/ID')
  assert.throws(() => addressOf('dora=dora.example'), /--hosts dora=.*joined later.*--checkpoint/)
  for (const typo of ['ana', 'Anna']) assert.throws(() => addressOf(`${typo}=a.example`), /did you mean anna/)
  assert.throws(() => addressOf('twin=a.example'), /several validators/)
  for (const wrong of ['anna.example', 'anna=', 'anna=https://a.example'])
    assert.throws(() => addressOf(wrong), /expected NAME=HOST/)
})
