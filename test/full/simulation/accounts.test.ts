// Each node has its own random accounts, which keep changing. The simulator checks agreement, progress and delivery.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Accounts, type AccountsFile } from '../../../src/state/accounts/index.ts'
import { peerIdOfNode } from '../../../src/simulation/genesis.ts'
import type { RunOptions } from '../../../src/simulation/index.ts'
import { identityOf } from '../../../src/simulation/schemes.ts'
import { crash, passes, traffic } from '../../simulation/scripted.ts'
import { isLong } from '../../support/extent.ts'
import { fc } from '../../support/fast-check.ts'

const [follower, healMs, daySeconds] = [4, 9_000, 86_400]
const quota = fc.record({
  bytesPerDay: fc.constantFrom(0, 1e3 * daySeconds, 1e6 * daySeconds),
  burstBytes: fc.nat(20_000),
})
const namespaces = fc.constantFrom({}, { namespaces: ['other'] })
const withFollower = (terms: object) => ({ follower: { peers: [peerIdOfNode(follower)], ...terms } })
const aFile: fc.Arbitrary<AccountsFile> = fc.record(
  {
    anonymousPeers: quota,
    accounts: fc.tuple(quota, namespaces).map((terms) => withFollower(Object.assign({}, ...terms))),
  },
  { requiredKeys: [] },
)
const closed = { anonymousPeers: { bytesPerDay: 0 } }

/** Gives each starting node `fileAt(node, time)`, and applies it again every half second. */
function following(fileAt: (node: number, nowMs: number) => AccountsFile) {
  const [current, all] = [new Map<number, Accounts>(), [] as Accounts[]]
  let [clock, appliedMs] = [() => 0, 0]
  const options: RunOptions = {
    accountsOf: ({ nodeKey }, now) => {
      const node = [0, 1, 2, 3, 4].findIndex((at) => identityOf(at).nodeKey === nodeKey)
      const accounts = new Accounts({ now, validatorCount: () => 4 })
      accounts.replace(fileAt(node, now()))
      current.set(node, accounts)
      all.push(accounts)
      clock = now
      return accounts
    },
    onCarried: () => {
      if (clock() - appliedMs < 500) return
      appliedMs = clock()
      for (const [node, accounts] of current) accounts.replace(fileAt(node, appliedMs))
    },
  }
  return { options, usages: () => all.flatMap((accounts) => accounts.all.map(({ usage }) => usage)) }
}

test('nodes with different, changing accounts agree, and deliver what one validator admits in the end', async () => {
  let refusals = 0
  const files = fc.array(aFile, { minLength: 7, maxLength: 13 })
  const property = fc.property(files, fc.nat(3), fc.nat(3), fc.nat(), async (drawn, host, crashed, seed) => {
    const { options, usages } = following((node, nowMs) => {
      if (nowMs < healMs) return drawn[(node + 5 * Math.floor(nowMs / 1_500)) % drawn.length] ?? {}
      return node === host ? { ...closed, accounts: withFollower({}) } : closed
    })
    const submissions = traffic(40, 150, [0, follower, 1, follower, 2, 3])
    await passes({ seed, observers: 1, submissions, healMs, faults: [crash(crashed, 3_000, 2_000)] }, options)
    for (const usage of usages())
      refusals += Object.values(usage.refusals).reduce((sum, count) => sum + count)
  })
  await fc.assert(property, { numRuns: isLong ? 100 : 3 })
  assert.ok(refusals > 0)
})

test("a follower's messages become final no faster than its quota, and all of them in the end", async () => {
  const terms = { bytesPerDay: 7_000 * daySeconds, burstBytes: 7_000 }
  const { options } = following((node) =>
    node === 0 ? { ...closed, accounts: withFollower(terms) } : closed,
  )
  let batchCount = 0
  const onFinal: RunOptions['onFinal'] = (node, atMs, { final }) => {
    if (node !== 1) return
    batchCount += final.batches.length
    assert.ok(3_300 * batchCount <= 7_000 + 7 * atMs, `${batchCount} batches after ${atMs} ms`)
  }
  await passes({ observers: 1, submissions: traffic(30, 150, [follower]) }, { ...options, onFinal })
  assert.ok(batchCount >= 30)
})

test("a message in a forbidden namespace holds up none of a follower's other messages, also after a restart", async () => {
  const allowedAtMs = 8_000
  const { options } = following((_, nowMs) => ({
    ...closed,
    accounts: withFollower(nowMs < allowedAtMs ? { namespaces: ['orders'] } : {}),
  }))
  const submissions = [2_000, 2_001, 2_002, 2_500, 4_500].map((atMs) => ({
    atMs,
    node: follower,
    messages: ['orders', 'test'].map((namespace) => ({
      namespace,
      timestamp: atMs,
      data: new Uint8Array(8),
    })),
  }))
  const early: (string | undefined)[] = []
  const onFinal: RunOptions['onFinal'] = (node, atMs, { messages }) => {
    if (node === 0 && atMs < allowedAtMs) early.push(...messages.map(({ message }) => message.namespace))
  }
  const script = { observers: 1, submissions, healMs, faults: [crash(follower, 3_000, 500)] }
  await passes(script, { ...options, onFinal })
  assert.deepEqual(early, Array(submissions.length).fill('orders'))
})
