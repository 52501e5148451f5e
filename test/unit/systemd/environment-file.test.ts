import assert from 'node:assert/strict'
import { test } from 'node:test'
import { firstFaultIn, variablesIn, withVariable } from '../../../src/systemd/environment-file.ts'
import { misreadFiles, readableFiles } from '../../support/systemd/environment-files.ts'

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
