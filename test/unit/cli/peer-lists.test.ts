import assert from 'node:assert/strict'
import { existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { editLists, withLists } from '../../../src/cli/peer-lists.ts'
import { loadSettings, readConfigFile } from '../../../src/state/home/config.ts'
import { configFileText } from '../../../src/state/home/config-file.ts'
import { writeRunningSettings } from '../../../src/state/home/running-settings.ts'
import { tempDir } from '../../support/scope.ts'

const [a, b, c] = ['a', 'b', 'c'].map((letter) => `12D3KooW${letter.repeat(44)}`)
const allow = (text: string, allowlist: string[]) =>
  withLists(text, 'config.yaml', (lists) => ({ ...lists, allowlist }))

test('a list of peers is edited in every layout, and other options stay', () => {
  const layouts = [
    '',
    'allowlist:',
    `allowlist: ${a}`,
    `allowlist: [${a},\n  ${b}]`,
    `allowlist: [\n  ${a}\n]`,
    `allowlist:\n- ${a}\n\n# b\n- ${b}`,
  ]
  const texts = layouts.flatMap((layout) => [
    `${layout}\n\n# next\nhttp: [::]:80\n`,
    configFileText({}) + layout,
  ])
  for (const text of [...texts, ...texts.map((each) => each.replaceAll('\n', '\r\n'))]) {
    const changed = allow(text, [a, c])
    assert.deepEqual(readConfigFile(changed, ''), { ...readConfigFile(text, ''), allowlist: [a, c] })
    assert.deepEqual(readConfigFile(allow(changed, []), '').allowlist, [])
  }
})

test('the comments of the peers that stay on a list are kept', () => {
  const text = `allowlist: # ours\n  # Anna's\n  - ${a} # Paris\n  - ${b} # Ben's\n# next\npex: off\n`
  assert.equal(allow(text, [a, c]), text.replace(`${b} # Ben's`, c))
})

test('config.yaml is created, unless the running node has lost its own', async (t) => {
  const home = tempDir(t)
  const deny = () => editLists(home, (lists) => ({ ...lists, denylist: [a] }))
  const start = () => writeRunningSettings(home, loadSettings({ home, env: {} }))
  start()
  await deny()
  start()
  rmSync(join(home, 'config.yaml'))
  await assert.rejects(deny(), /would replace the lists/)
  assert.equal(existsSync(join(home, 'config.yaml')), false)
})
