import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { randomKeys, readKeys, sealKeys, writeKeys } from '../../../../src/state/home/keys.ts'
import { readPassphrase } from '../../../../src/state/home/passphrase.ts'
import { defer, tempDir } from '../../../support/scope.ts'

test('a passphrase is the same from a file and from a variable, whatever ends its line', (t) => {
  const home = tempDir(t)
  const file = join(home, 'secret')
  for (const end of ['', '\n', '\r\n', '\n\n']) {
    writeFileSync(file, `open sesame${end}`)
    assert.equal(readPassphrase('', { DISEQ_PASSPHRASE: `open sesame${end}` }), 'open sesame')
    assert.equal(readPassphrase('', { DISEQ_PASSPHRASE_FILE: file }), 'open sesame')
  }
})

test('keys open that an earlier release encrypted with the line end as a part of the passphrase', (t) => {
  const home = tempDir(t)
  defer(t, () => {
    delete process.env.DISEQ_PASSPHRASE
  })
  const keys = randomKeys()
  writeKeys(home, keys)
  for (const passphrase of ['open sesame\n', 'open sesame']) {
    sealKeys(home, passphrase)
    process.env.DISEQ_PASSPHRASE = 'open sesame\n'
    assert.deepEqual(readKeys(home), keys)
    sealKeys(home, undefined)
  }
})
