import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { ForkFile } from '../../../../src/state/storage/index.ts'
import { tempDir } from '../../../support/scope.ts'

const scratch = tempDir()

const finalizationOf = (digits: string, height = 7) => ({
  kind: 'finalization' as const,
  height,
  view: 1,
  blockId: digits.repeat(32),
  signatures: [{ validator: 0, signature: new Uint8Array(64) }],
})
const fork = { height: 7, finalizations: [finalizationOf('aa'), finalizationOf('bb')] } as const

test('forks are read back as they were saved, and a home without the file has none', async () => {
  const file = new ForkFile(join(scratch, 'forks.json'))
  assert.deepEqual(await file.load(), [])
  const forks = [fork, { ...fork, followed: 'bb'.repeat(32) }]
  await file.save(forks)
  assert.deepEqual(await file.load(), forks)
})

test('a damaged file, or one whose entries are no forks, is refused', async () => {
  const path = join(scratch, 'damaged.json')
  const file = new ForkFile(path)
  await file.save([{ ...fork, followed: 'bb'.repeat(32) }])
  const good = readFileSync(path, 'utf8')
  const [first = '', second = ''] = JSON.parse(good)[0].finalizations
  for (const text of [
    '',
    '{}',
    good.slice(0, 100),
    good.replace(first, second),
    good.replace('bb'.repeat(32), 'cc'.repeat(32)),
    good.replace(first, first.slice(0, 40)),
  ]) {
    writeFileSync(path, text)
    await assert.rejects(file.load(), { code: 'read-failed', message: /damaged\.json is corrupted/ })
  }
})
