import assert from 'node:assert/strict'
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { Accounts } from '../../../../src/state/accounts/index.ts'
import { newAccountsText } from '../../../../src/state/home/accounts-file.ts'
import { loadSettings } from '../../../../src/state/home/config.ts'
import { homePaths } from '../../../../src/state/home/home-paths.ts'
import { AccountsWatch } from '../../../../src/node/process/accounts/accounts-watch.ts'
import { tempDir } from '../../../support/scope.ts'

test('a node starts with accounts only if it can record that it has them', async (t) => {
  const home = tempDir(t)
  const paths = homePaths(home)
  writeFileSync(paths.accounts, newAccountsText)
  const settings = loadSettings({ home, env: {} })
  const parts = { add: (stop) => t.after(stop) }
  const accounts = new Accounts()
  const start = () =>
    new AccountsWatch({ home, paths, settings, config: settings.config, parts, log: console }, accounts, {})
  // A directory in its place makes the record fail, even for root.
  mkdirSync(paths.hadAccounts)
  assert.throws(start, { code: 'EISDIR' })
  assert.equal(accounts.file, undefined)
  rmSync(paths.hadAccounts, { recursive: true })
  await start().tokenWritten
  assert(accounts.file !== undefined && existsSync(paths.hadAccounts))
})
