import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FairBudget } from '../../../../../src/node/network/peers/fair-budget.ts'
import { BudgetTestClock } from '../budget-clock.ts'

const limits = { perSecond: () => 1_000, burst: 2_000, creditMax: 100, debtMax: 60_000, tickMs: 10 }
const fifty = Array.from({ length: 50 }, (_, at) => `flooder ${at}`)

function aBudget() {
  const clock = new BudgetTestClock()
  const budget = new FairBudget<string>(limits, clock)
  const used = new Map<string, number>()
  /** The party always has another job of this cost. */
  const flood = (party: string, cost: number) => {
    const run = () => {
      used.set(party, (used.get(party) ?? 0) + cost)
      flood(party, cost)
    }
    budget.wait(party, () => cost, run)
  }
  /** Time until a job of the party runs. */
  const delayOf = (party: string, cost: number) => {
    const startMs = clock.ms
    let hasRun = budget.take(party, cost)
    const run = () => {
      hasRun = true
    }
    if (!hasRun) budget.wait(party, () => cost, run)
    while (!hasRun && clock.ms < startMs + 600_000) clock.advance(10)
    return clock.ms - startMs
  }
  const total = () => [...used.values()].reduce((sum, each) => sum + each, 0)
  return { clock, budget, used, flood, delayOf, total }
}

for (const cost of [5, 90, 1_500, 10_000])
  test(`fifty parties together get the budget of one, in jobs of ${cost}`, () => {
    const { clock, flood, total } = aBudget()
    for (const party of fifty) flood(party, cost)
    clock.advance(60_000)
    assert.ok(total() <= 60_000 + Math.max(cost, limits.burst) + 50 * limits.creditMax, `${total()}`)
    assert.ok(total() >= 55_000, `${total()}`)
  })

test('one party alone gets the whole budget', () => {
  const { clock, flood, total } = aBudget()
  flood('alone', 50)
  clock.advance(10_000)
  assert.equal(total(), 10_000 + limits.burst)
})

test('parties that want more than their share get equal shares, whatever the size of their jobs', () => {
  const { clock, flood, used } = aBudget()
  const costs = [5, 50, 200, 1_000]
  for (const cost of costs) flood(`${cost}`, cost)
  clock.advance(200_000)
  for (const cost of costs) {
    const share = used.get(`${cost}`) ?? 0
    assert.ok(Math.abs(share - 50_000) < 3_000, `jobs of ${cost}: ${share}`)
  }
})

test('a light user does not wait for the debts of fifty heavy ones', () => {
  const { clock, flood, delayOf } = aBudget()
  for (const party of fifty) flood(party, 10_000)
  clock.advance(15_000)
  for (let job = 0; job < 100; job++) {
    assert.ok(delayOf('light', 10) <= 30, `job ${job}`)
    clock.advance(100)
  }
})

test('use in quiet times is not held against a party during a flood', () => {
  const { clock, budget, flood, delayOf } = aBudget()
  for (let second = 0; second < 1_000; second++) {
    assert.ok(budget.take('regular', 500))
    clock.advance(1_000)
  }
  for (const party of fifty) flood(party, 500)
  assert.ok(delayOf('regular', 500) <= 51 * 500, 'one round at most')
})

test('parties that return under new names cannot raise the total', () => {
  const { clock, budget } = aBudget()
  let total = 0
  for (let party = 0; party < 6_000; party++) {
    if (budget.take(`${party}`, 0)) {
      budget.charge(`${party}`, 1_000)
      total += 1_000
    }
    budget.forget(`${party}`)
    clock.advance(100)
  }
  assert.ok(total <= 600_000 + 65_000, `${total}`)
})

test('jobs of a party run in order, and never after it was forgotten', () => {
  const { clock, budget } = aBudget()
  const ran: number[] = []
  const wait = (cost: number) => {
    const run = () => ran.push(cost)
    budget.wait('party', () => cost, run)
  }
  for (const cost of [2_000, 1_000, 1, 2_000]) wait(cost)
  assert.equal(budget.take('party', 0), false)
  clock.advance(1_500)
  budget.forget('party')
  clock.advance(10_000)
  assert.deepEqual(ran, [2_000, 1_000, 1])
})
