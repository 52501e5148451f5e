// Replicas on every driver. Needs npm's registry and PyPI.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { lacksPython, pythonFolder } from '../support/python.ts'
import { assertAgreement } from '../support/replicas/agreement.ts'
import { tempDir } from '../support/scope.ts'
import { childEnvironment, runProgram } from '../support/spawn.ts'
import { toolsOf } from './manifest.mjs'

const skip = lacksPython()

test('replicas agree on random messages, whatever their runtime and driver', { skip }, async (t) => {
  const folder = tempDir(t)
  const env = { ...childEnvironment, PYTHONPATH: pythonFolder, PYTHONDONTWRITEBYTECODE: '1' }
  const run = async (program: string, args: string[], cwd = folder) => {
    const { code, err } = await runProgram(t, program, args, { cwd, env })
    assert.equal(code, 0, err)
  }
  writeFileSync(join(folder, 'package.json'), JSON.stringify({ private: true }))
  await run('npm', ['install', '--no-audit', '--no-fund', '--prefer-offline', ...toolsOf.replicas.npm])
  const python = join(folder, 'venv/bin/python')
  await run('python3', ['-m', 'venv', 'venv'])
  await run(python, ['-m', 'pip', 'install', '--no-compile', 'aiohttp', 'cryptography', 'sqlalchemy'])
  await run(python, ['-m', 'unittest', 'discover', '-p', 'test_replica*'], join(pythonFolder, 'tests'))
  await assertAgreement(t, 5_000, [
    [process.execPath, 'replica.mjs'],
    [process.execPath, 'replica.mjs', join(folder, 'node_modules/better-sqlite3')],
    [python, 'replica.py'],
  ])
})
