// An I/O error in any call of a start, in LevelDB or in our code, costs no data and starts no repair.
import assert from 'node:assert/strict'
import { execFile, spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { isLong } from '../../support/extent.ts'
import { tempDir } from '../../support/scope.ts'
import { testSeed } from '../../support/seed.ts'

const run = promisify(execFile)
const support = join(import.meta.dirname, '../../support/damage')
const skip =
  process.platform === 'linux' && spawnSync('cc', ['--version']).status === 0 ? false : 'needs Linux and cc'
const step = isLong ? 1 : 11

for (const scenario of ['plain start', 'rebuild', 'state sync'])
  test(`a database loses nothing to a failed call: ${scenario}`, { skip }, async (t) => {
    const folder = tempDir(t)
    const library = join(folder, 'failing-calls.so')
    await run('cc', ['-std=gnu23', '-shared', '-fPIC', '-o', library, join(support, 'failing-calls.c')])
    const args = [join(support, 'failing-starts.ts'), folder, scenario, `${testSeed % step}`, `${step}`]
    // LD_PRELOAD cannot name a path with spaces.
    const env = { ...process.env, LD_PRELOAD: './failing-calls.so' }
    const starts = (): Promise<{ stdout: string }> =>
      run(process.execPath, args, { cwd: folder, env, signal: t.signal }).catch((error) =>
        error.signal === 'SIGABRT' && existsSync(join(folder, 'progress')) ? starts() : Promise.reject(error),
      )
    const { stdout } = await starts()
    assert.ok(Number(stdout) > 80, `only ${stdout} calls could fail`)
  })
