// The guards that a home has recorded, and an accounts file outside the home.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { test } from 'node:test'
import { accountsOfHome } from '../../../../src/state/home/accounts-file.ts'
import { accountsPathOf, type Flags, loadConfig, loadSettings } from '../../../../src/state/home/config.ts'
import { recordGuards } from '../../../../src/state/home/guards.ts'
import { homePaths } from '../../../../src/state/home/home-paths.ts'
import { tempDir } from '../../../support/scope.ts'

test('recorded guards replace the defaults, and every other source overrides them', (t) => {
  const home = tempDir(t)
  const guardsWith = (flags: Flags) => {
    const { permissioned, requireAccounts, keepGuards } = loadConfig({ home, flags, env: {} })
    return [permissioned, requireAccounts, keepGuards].join()
  }
  assert.equal(guardsWith({}), 'off,off,off')
  writeFileSync(homePaths(home).guards, '')
  assert.equal(guardsWith({}), 'off,off,on')
  recordGuards(home, {
    closed: 'off',
    permissioned: 'on',
    requireAccounts: 'on',
    accountsFile: 'accounts.yaml',
  })
  assert.equal(guardsWith({}), 'on,on,on')
  assert.throws(
    () => accountsOfHome(home, loadSettings({ home, env: {} })),
    /network has had accounts; restore/,
  )
  assert.equal(guardsWith({ keepGuards: 'off' }), 'off,off,off')
  writeFileSync(homePaths(home).config, 'requireAccounts: off')
  assert.equal(guardsWith({ permissioned: 'off' }), 'off,off,on')
})

test('an accounts file outside the home is required, unless the operator says otherwise', (t) => {
  const home = tempDir(t)
  const env = { DISEQ_ACCOUNTS_FILE: join(tempDir(t), 'typo.yaml') }
  assert.throws(() => accountsOfHome(home, loadSettings({ home, env })), /typo\.yaml: not found; restore it/)
  assert.equal(
    accountsOfHome(home, loadSettings({ home, env, flags: { requireAccounts: 'off' } })),
    undefined,
  )
  assert.equal(loadConfig({ home, env }).keepGuards, 'on')
})

test('a relative accounts file starts at the home in config.yaml, and at the working directory in a flag', (t) => {
  const home = tempDir(t)
  const pathWith = (flags: Flags) => accountsPathOf(home, loadConfig({ home, flags, env: {} }))
  assert.equal(pathWith({}), homePaths(home).accounts)
  writeFileSync(homePaths(home).config, 'accountsFile: ../a.yaml')
  assert.equal(pathWith({}), resolve(home, '../a.yaml'))
  assert.equal(pathWith({ accountsFile: ' "a.yaml" ' }), resolve('a.yaml'))
  for (const value of ['', 'off', '[a]']) {
    writeFileSync(homePaths(home).config, `accountsFile: ${value}`)
    assert.throws(() => pathWith({}), /accountsFile: expected a path/)
  }
})
