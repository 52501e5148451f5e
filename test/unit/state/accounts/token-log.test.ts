import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { Accounts } from '../../../../src/state/accounts/index.ts'
import { LastSeen } from '../../../../src/node/process/accounts/last-seen.ts'
import { TokenLog } from '../../../../src/node/process/accounts/token-log.ts'
import { bearerOf, closed, tokensOf } from '../../../support/accounts.ts'
import { tempDir } from '../../../support/scope.ts'

function aNode(path = '') {
  const lines: Record<string, unknown>[] = []
  const log = { info: (line: object) => lines.push(line), warn: (line: object) => lines.push(line) }
  const [accounts, lastSeen, clock] = [new Accounts(), new LastSeen(path, log), { ms: 0 }]
  const tokens = new TokenLog({ accounts, lastSeen, log, nowMs: () => clock.ms })
  accounts.observer = tokens
  accounts.replace({ ...closed, accounts: { acme: { read: 'all', ...tokensOf('acme') } } })
  const call = (name: string, host = 'a') => accounts.callerOf(bearerOf(name).authorization, host)
  return { lines, accounts, lastSeen, clock, tokens, call }
}

test('a flood of invented tokens is logged at a bounded rate, and hides no revoked token', () => {
  const { lines, accounts, clock, tokens, call } = aNode()
  accounts.replace(closed)
  for (let at = 0; at < 200; at++) call(at % 50 === 20 ? 'acme' : `${at}x`).deny('all')
  assert.equal(lines.length, 11)
  const hash = tokensOf('acme').tokens[0].slice(0, 8)
  assert.deepEqual(lines.at(-1), { account: 'acme', hash, host: 'a', reason: 'revoked' })
  assert.equal(tokens.refusals.length, 11)
  assert.doesNotMatch(JSON.stringify([lines, tokens.refusals]), /diseq_/)
  clock.ms = 600_000
  call('acme').deny('all')
  assert.equal(lines.length, 12)
})

test("a token's second address is logged once, and outlasts its owner's requests and a restart", async (t) => {
  const path = join(tempDir(t), 'last-seen.json')
  const before = aNode(path)
  for (const host of 'aabaaaaa') {
    before.clock.ms += 1
    before.call('acme', host)
  }
  assert.deepEqual(
    before.lines.map(({ host }) => host),
    ['a', 'b'],
  )
  await before.lastSeen.save()
  const { lastSeen } = aNode(path)
  await lastSeen.load()
  assert.deepEqual(lastSeen.of('account acme'), [
    { host: 'a', time: 8 },
    { host: 'b', time: 3 },
  ])
})

test('a damaged record of sightings is ignored', async (t) => {
  const path = join(tempDir(t), 'last-seen.json')
  for (const text of ['', 'null', '{"account acme":7}', '{"account acme":[{"host":1}]}']) {
    writeFileSync(path, text)
    const { lastSeen } = aNode(path)
    await lastSeen.load()
    assert.deepEqual(lastSeen.of('account acme'), [])
  }
})
