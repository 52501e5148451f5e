import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import {
  firstFaultIn,
  loadServiceVariables,
  variablesIn,
  withVariable,
} from '../../../../src/cli/systemd/environment-file.ts'
import { tempDir } from '../../../support/scope.ts'
import { misreadFiles, readableFiles } from '../../../support/systemd/environment-files.ts'

test('an environment file gives the values that systemd takes from it', () => {
  for (const [file, value] of readableFiles)
    assert.deepEqual([variablesIn(file).A, firstFaultIn('f', file)], [value, undefined], file)
})

test('a line that systemd would drop or misread is named by its number, and never quoted', () => {
  for (const [file, fault] of misreadFiles) {
    assert.match(firstFaultIn('f', file) ?? '', fault, file)
    assert.doesNotMatch(firstFaultIn('f', file) ?? '', /hush/)
  }
  assert.deepEqual(variablesIn('export A=1\nB=2\n'), { B: '2' })
})

test('setting a variable leaves the other entries whole, also those of several lines', () => {
  assert.equal(
    withVariable('# Keys\nA=old\nKEY="one\n\nA=two"\nB=1', 'A', 'x y'),
    `# Keys\nKEY="one\n\nA=two"\nB=1\nA='x y'\n`,
  )
})

test('a value with both kinds of quotes is read back as it was written', () => {
  const value = `--title='a "b" $c \\d'`
  assert.equal(variablesIn(withVariable('', 'A', value)).A, value)
})

test("a process of the service reads its unit's credential, and refuses a faulty one", (t) => {
  const env = { CREDENTIALS_DIRECTORY: tempDir(t) }
  const path = join(env.CREDENTIALS_DIRECTORY, 'diseq.env')
  writeFileSync(path, 'DISEQ_CLOSED=on\n')
  loadServiceVariables(env)
  assert.deepEqual(env, { ...env, DISEQ_CLOSED: 'on' })
  writeFileSync(path, 'export DISEQ_CLOSED=on\n')
  assert.throws(() => loadServiceVariables(env), /\/etc\/diseq\/diseq.env, line 1: /)
})
