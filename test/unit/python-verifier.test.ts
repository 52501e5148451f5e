import assert from 'node:assert/strict'
import { appendFileSync, cpSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { lacksPython, pythonFolder, pythonVerifier } from '../support/python.ts'
import { tempDir } from '../support/scope.ts'
import { runProgram } from '../support/spawn.ts'

const skip = lacksPython()
const check = (t: TestContext, folder: string) =>
  runProgram(t, 'python3', ['-B', join(folder, 'tools/make_verifier.py'), '--check'])

test('diseq_verify.py is generated from the modules of the package', { skip }, async (t) => {
  const { code, err } = await check(t, pythonFolder)
  assert.equal(code, 0, err)
})

test('its generator notices a changed module, and a name that two modules define', { skip }, async (t) => {
  const copy = tempDir(t)
  for (const path of ['diseq/_verifier', 'tools', 'diseq_verify.py'])
    cpSync(join(pythonFolder, path), join(copy, path), { recursive: true })
  const module = join(copy, 'diseq/_verifier/trees.py')
  appendFileSync(module, 'NEW = 1\n')
  assert.match((await check(t, copy)).err, /out of date/)
  appendFileSync(module, 'BASE = 1\n')
  assert.match((await check(t, copy)).err, /two meanings: BASE/)
})

test('it tells an older Python in one sentence that it is too old', { skip }, async (t) => {
  // Python 3.11 lacks `batched`, which the file imports.
  const asOlder =
    'import itertools, runpy, sys; sys.version_info = (3, 11); del itertools.batched; runpy.run_path(sys.argv[1])'
  const { code, err } = await runProgram(t, 'python3', ['-B', '-c', asOlder, pythonVerifier])
  assert.equal(code, 2)
  assert.match(err, /^diseq-verify requires Python 3\.15 or newer, but this is \S+\.\n$/)
})
