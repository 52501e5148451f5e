import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { platforms } from '../compat/platforms/table.ts'

test('the client guide shows the platforms that the compat test runs', () => {
  const guide = readFileSync(new URL('../../docs/guides/client-guide.md', import.meta.url), 'utf8')
  const rows = platforms.map(({ title, signatures, scripts }) => {
    const startsNetwork = scripts.some((script) => script.includes('own-network'))
    return `| ${title} | ${signatures} | ${startsNetwork ? 'yes' : 'no'} |`
  })
  assert.deepEqual(/^\| platform \|.*\n.*\n((?:\|.*\n)+)/m.exec(guide)?.[1]?.trim().split('\n'), rows)
})
