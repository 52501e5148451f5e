import assert from 'node:assert/strict'
import { mkdirSync, statSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { takeStep } from '../../../src/systemd/steps.ts'
import { tempDir } from '../../support/scope.ts'

test('the installation writes only regular files, so a masked unit is refused', async (t) => {
  const folder = tempDir(t)
  // The directory stands in for /dev/null.
  const [path, target] = [join(folder, 'diseq.service'), join(folder, 'null')]
  mkdirSync(target, 0o700)
  symlinkSync(target, path)
  await assert.rejects(takeStep({ kind: 'write', path, text: '' }), /run "systemctl unmask"/)
  assert.equal(statSync(target).mode & 0o777, 0o700)
})
