import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { chmodSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { defer, tempDir } from '../../../support/scope.ts'

/** Root could read everything. */
const program = `
  import { sizeOfFolder } from '${new URL('../../../../src/state/storage/folder-size.ts', import.meta.url).href}'
  if (process.getuid() === 0) process.setuid(65534)
  console.log(await sizeOfFolder('.'), await sizeOfFolder('absent'))
`

test('a directory that cannot be read does not hide the size of the rest', (t) => {
  const cwd = tempDir(t)
  mkdirSync(join(cwd, 'values'))
  mkdirSync(join(cwd, 'lost+found'), 0)
  defer(t, () => chmodSync(join(cwd, 'lost+found'), 0o700))
  for (const path of [cwd, join(cwd, 'values')]) chmodSync(path, 0o755)
  writeFileSync(join(cwd, 'table'), 'abc')
  writeFileSync(join(cwd, 'values', 'file'), 'defg')
  const env = { ...process.env, FORCE_COLOR: '0' }
  const { stdout, stderr } = spawnSync(process.execPath, ['--input-type=module', '--eval', program], {
    cwd,
    env,
  })
  assert.equal(String(stdout), '7 0\n', String(stderr))
})
