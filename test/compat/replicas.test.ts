// Replicas on every driver, and on the oldest and newest runtimes. Needs npm's registry and conda-forge.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { pythonFolder } from '../support/python.ts'
import { assertAgreement } from '../support/replicas/agreement.ts'
import { tempDir } from '../support/scope.ts'
import { childEnvironment, runProgram } from '../support/spawn.ts'
import { toolsOf } from './manifest.mjs'

const skip = spawnSync('micromamba', ['--version']).status !== 0 && 'micromamba is not installed'

test('replicas agree on random messages, whatever their runtime and driver', { skip }, async (t) => {
  const folder = tempDir(t)
  const env = { ...childEnvironment, PYTHONPATH: pythonFolder, PYTHONDONTWRITEBYTECODE: '1' }
  const run = async (program: string, args: string[], cwd = folder) => {
    const { code, err } = await runProgram(t, program, args, { cwd, env })
    assert.equal(code, 0, err)
  }
  writeFileSync(join(folder, 'package.json'), JSON.stringify({ private: true, allowScripts: { node: true } }))
  await run('npm', ['install', '--no-audit', '--no-fund', '--prefer-offline', ...toolsOf.replicas.npm])
  const installed = (path: string) => join(folder, 'node_modules', path)
  const runtimes = [process.execPath, installed('node-22/bin/node'), installed('node-24/bin/node')].flatMap(
    (node) => [
      [node, 'replica.mjs'],
      [node, 'replica.mjs', installed('better-sqlite3')],
    ],
  )
  for (const version of ['3.10', '3.14']) {
    const [prefix, python] = [join(folder, version), join(folder, version, 'bin', 'python')]
    await run('micromamba', [
      'create',
      '-qy',
      '--no-pyc',
      '-p',
      prefix,
      '-c',
      'conda-forge',
      `python=${version}`,
      'pip',
    ])
    await run(python, ['-m', 'pip', 'install', '--no-compile', 'aiohttp', 'cryptography', 'sqlalchemy'])
    await run(python, ['-m', 'unittest', 'discover', '-p', 'test_replica*'], join(pythonFolder, 'tests'))
    runtimes.push([python, 'replica.py'])
  }
  await assertAgreement(t, 5_000, runtimes)
})
