import assert from 'node:assert/strict'
import { test } from 'node:test'
import { likelyCause } from '../../../../src/state/storage/errors.ts'

test('a failed write names its cause, and the disk only where nothing else is known', () => {
  const wrapped = new Error('no', { cause: new Error('IO error: /home/000012.ldb: Too many open files') })
  for (const error of [Object.assign(new Error('open'), { code: 'EMFILE' }), wrapped]) {
    assert.match(likelyCause(error), /too many open files and connections/)
  }
  assert.match(likelyCause(new Error('EACCES: permission denied')), /have write permission/)
  assert.match(likelyCause(new Error('EROFS: read-only file system')), /read-only/)
  assert.match(likelyCause(new Error('ENOSPC')), /disk full/)
})
