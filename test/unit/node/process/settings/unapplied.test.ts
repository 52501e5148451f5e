// Which options are reported as not in effect.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { type TestContext, test } from 'node:test'
import { defaultLimits } from '../../../../../src/core/codec/index.ts'
import { type Flags, loadSettings, optionKeys, reloadSettings } from '../../../../../src/state/home/config.ts'
import { homePaths } from '../../../../../src/state/home/home-paths.ts'
import {
  awaitingRestart,
  idleOptions,
  overriddenOptions,
} from '../../../../../src/node/process/settings/unapplied.ts'
import { tempDir } from '../../../../support/scope.ts'

/** The settings at the start, and after config.yaml has changed. */
function edited(
  t: TestContext,
  before: string,
  after: string,
  { flags = {} as Flags, env = {}, guards = '' } = {},
) {
  const home = tempDir(t)
  if (guards !== '') writeFileSync(homePaths(home).guards, guards)
  writeFileSync(homePaths(home).config, `#\n${before}`)
  const running = loadSettings({ home, flags, env })
  writeFileSync(homePaths(home).config, `#\n${after}`)
  return [running, reloadSettings(home, running.layers)] as const
}

test('every changed option awaits a restart, except those that already apply', (t) => {
  const [running] = edited(t, '', '')
  for (const key of optionKeys) {
    const file = { [key]: 'other' }
    const latest = { ...running, config: { ...running.config, ...file }, layers: { ...running.layers, file } }
    assert.deepEqual(awaitingRestart(running, latest, false), /^(allow|deny)list$/.test(key) ? [] : [key])
  }
  assert.deepEqual(awaitingRestart(...edited(t, '', 'requireAccounts: on'), true), [])
  assert.deepEqual(awaitingRestart(...edited(t, 'pex: off', 'accountsFile: /a'), false), [
    'accountsFile',
    'pex',
  ])
  assert.deepEqual(
    awaitingRestart(...edited(t, 'http: 127.0.0.1:1', 'http: "127.0.0.1:1"\npex: on'), false),
    [],
  )
})

test('an overridden option is named with what overrides it, and awaits no restart', (t) => {
  const env = { DISEQ_PERMISSIONED: 'off', DISEQ_HTTP: '127.0.0.1:2', DISEQ_PEX: 'off' }
  const file = 'http: 127.0.0.1:1\npex: off\nmaxPeers: 1\n'
  const settings = edited(t, file, `${file}permissioned: on`, { env, flags: { maxPeers: '2' } })
  assert.deepEqual(overriddenOptions(...settings), [
    'DISEQ_PERMISSIONED overrides permissioned of config.yaml',
    '--max-peers overrides maxPeers of config.yaml',
  ])
  assert.deepEqual(awaitingRestart(...settings, false), [])
  assert.deepEqual(overriddenOptions(...edited(t, file, 'http: 127.0.0.1:3', { env })), [
    'DISEQ_HTTP overrides http of config.yaml',
  ])
  assert.deepEqual(overriddenOptions(...edited(t, 'permissioned: on', '', { guards: 'permissioned: on' })), [
    'permissioned was removed from config.yaml, but guards.yaml keeps it',
  ])
})

test('an option that another setting cancels is named, unless it has its default', (t) => {
  const idleIn = (text: string, eraBlocks = 0) =>
    idleOptions(edited(t, text, '')[0], { eraBlocks, limits: defaultLimits })
  assert.deepEqual(idleIn('pex: off\nrateLimitPerSecond: 0\nviewTimeoutMs: 100'), [])
  assert.deepEqual(idleIn('history: eras', 100), [])
  assert.deepEqual(idleIn('history: eras\npex: off\nannounce: /ip4/192.0.2.1/tcp/1'), [
    'announce, because pex is off',
    'history, because the chain has no eras yet',
  ])
})
