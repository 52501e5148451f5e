// The build in a checkout without devDependencies, as each command of npm calls it.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { cpSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { tempDir } from '../support/scope.ts'

test('without devDependencies, only an install in the checkout itself succeeds', (t) => {
  const clone = tempDir(t)
  for (const name of ['scripts', 'package.json', 'package-lock.json', 'tsconfig.json', 'tsconfig.build.json'])
    cpSync(new URL(`../../${name}`, import.meta.url), join(clone, name), { recursive: true })
  mkdirSync(join(clone, 'src'))
  const codeOf = (npm_command: string, rest = {}) => {
    const env = { npm_command, npm_lifecycle_event: 'prepare', npm_config_local_prefix: clone, ...rest }
    const { status, stderr } = spawnSync(process.execPath, ['scripts/build.mjs'], { cwd: clone, env })
    assert.match(String(stderr), /^DISEQ is not built.*run "npm ci" in .* first\.\n$/)
    return status
  }
  assert.deepEqual([codeOf('ci'), codeOf('install')], [0, 0])
  assert.equal(codeOf('pack'), 1)
  assert.equal(codeOf('install', { npm_config_global: 'true' }), 1)
  assert.equal(codeOf('install', { npm_config_local_prefix: tempDir(t) }), 1)
})
