// Balances across restarts.
import assert from 'node:assert/strict'
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { Accounts, type Terms } from '../../../../src/state/accounts/index.ts'
import { BalanceFile } from '../../../../src/node/process/accounts/balance-file.ts'
import { tempDir } from '../../../support/scope.ts'
import { waitFor } from '../../../support/wait.ts'

const dayMs = 86_400_000
const plan = { bytesPerDay: 100_000, burstBytes: 10_000 }

async function aRun(path: string, terms: Terms, laterMs = 0) {
  const warnings: string[] = []
  const accounts: Accounts = new Accounts({
    now: () => 0,
    validatorCount: () => 1,
    onCharge: () => file.noteCharge(),
  })
  const file = new BalanceFile(path, () => accounts.all, {
    warn: (_, message) => void warnings.push(message),
  })
  const replace = (acme: Terms) => accounts.replace({ accounts: { acme, unlimited: {} } })
  replace(terms)
  await file.restore(Date.now() + laterMs)
  const account = accounts.all.find(({ name }) => name === 'acme') ?? assert.fail()
  return {
    file,
    warnings,
    replace,
    spend: (bytes: number) => account.charge({ messages: 1, bytes: bytes - 3_300 }),
    balanceKb: () => Math.round(account.balance.bytes / 1_000) + 0,
  }
}

test('a restart keeps a debt, less what has been refilled meanwhile', async (t) => {
  const path = join(tempDir(t), 'balances.json')
  const first = await aRun(path, plan)
  first.spend(60_000)
  await waitFor('the charge is saved without a stop', () => existsSync(path))
  first.spend(30_000)
  await first.file.stop()
  const balanceAfter = async (laterMs: number, terms: Terms = plan) =>
    (await aRun(path, terms, laterMs)).balanceKb()
  assert.deepEqual(
    await Promise.all([0, dayMs / 2, dayMs, -dayMs].map((ms) => balanceAfter(ms))),
    [-80, -30, 10, -80],
  )
  assert.equal(await balanceAfter(0, { ...plan, bytesPerDay: 10_000 }), -8)
  assert.equal(await balanceAfter(0, {}), Infinity)
  const closed = await aRun(path, { bytesPerDay: 0 })
  closed.replace(plan)
  assert.equal(closed.balanceKb(), -80)
})

test('a balance file that is damaged or cannot be written costs a warning', async (t) => {
  const path = join(tempDir(t), 'balances.json')
  for (const text of ['', 'null', '{"time":1,"accounts":{"acme":{"spentBytes":"all"}}}']) {
    writeFileSync(path, text)
    const { warnings, balanceKb } = await aRun(path, plan)
    assert.deepEqual([warnings.length, balanceKb()], [1, 10])
  }
  const { file, spend, warnings } = await aRun(join(tempDir(t), 'gone/balances.json'), plan)
  spend(5_000)
  await file.stop()
  assert.deepEqual(warnings, ['cannot save the balances'])
})
