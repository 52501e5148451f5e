import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { readPage } from '../../../src/node/api/page.ts'

test('the page and all its files have at most 155 KB gzipped', () => {
  const page = readPage(fileURLToPath(new URL('../../../dist/explorer', import.meta.url)))
  assert.ok(page !== undefined, 'the page is not built: npm run build')
  const sizeBytes = [...page.values()].reduce((sum, { gzipped }) => sum + gzipped.length, 0)
  assert.ok(sizeBytes <= 155_000, `${sizeBytes} bytes`)
})
