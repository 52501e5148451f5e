// A rate limiter with fair queueing, shared by many parties. The total is bounded regardless of their number, because
// peer ids are free to create. Work over the budget is queued, in FIFO order per party. Two rules keep it fair:
// - Among waiting parties, the one that has used the least goes first (self-clocked fair queueing).
// - Half of the rate also accrues, in equal shares, as small per-party credits. Work within a party's credit is not
// delayed by the debts of others.

export interface BudgetClock {
  /** Monotonic clock, in milliseconds. */
  readonly now: () => number
  readonly after: (delayMs: number, action: () => void) => void
}

interface BudgetLimits {
  /** Units of work per second, for all parties together. May change over time. */
  readonly perSecond: () => number
  /** Maximum unused units that accumulate. */
  readonly burst: number
  /** Maximum credit per party. */
  readonly creditMax: number
  /** When the shared balance is this far below zero, credits can no longer be spent. Otherwise a stream of new
   *  parties, each with its own credit, could raise total usage without limit. */
  readonly debtMax: number
  /** Interval at which queued jobs are checked. */
  readonly tickMs: number
  /** Replaces the check of this budget's own balance, for a caller that keeps the balance itself. */
  readonly allows?: (cost: number) => boolean
}

interface Job {
  readonly costOf: () => number
  readonly run: () => void
}

interface Account {
  readonly jobs: Job[]
  credit: number
  /** The party's usage, in the virtual time of `#servedUpTo`. The waiting party with the lowest usage goes first. */
  used: number
}

/** Maximum number of accounts; beyond it, the oldest idle one is evicted. The limit is needed because charging a party
 *  after `forget` creates an account that nothing else removes. */
const accountsMax = 2_000

export class FairBudget<Party> {
  readonly #limits: BudgetLimits
  readonly #clock: BudgetClock
  /** Oldest first. */
  readonly #accounts = new Map<Party, Account>()
  readonly #waiting = new Set<Account>()
  readonly #belowCreditMax = new Set<Account>()
  #balance: number
  /** Virtual time. An idle party restarts from here, so it cannot save up priority. */
  #servedUpTo = 0
  #refilledMs: number
  #isTicking = false

  constructor(limits: BudgetLimits, clock: BudgetClock) {
    this.#limits = limits
    this.#clock = clock
    this.#balance = limits.burst
    this.#refilledMs = clock.now()
  }

  /** Charges for work and returns true if it may start now. Otherwise it charges nothing and returns false, and the
   *  caller should `wait`. */
  take(party: Party, cost: number): boolean {
    this.#refill()
    const account = this.#accountOf(party)
    if (account.jobs.length > 0) return false
    if (!this.#hasCredit(account, cost) && (this.#waiting.size > 0 || !this.#hasBalance(cost))) return false
    this.#pay(account, cost)
    return true
  }

  /** Queues work, then charges for it and runs it on its turn. Its cost may change until then. The caller bounds the
   *  queue length. */
  wait(party: Party, costOf: () => number, run: () => void): void {
    const account = this.#accountOf(party)
    if (account.jobs.length === 0) account.used = Math.max(account.used, this.#servedUpTo)
    account.jobs.push({ costOf, run })
    this.#waiting.add(account)
    this.#tickLater()
  }

  /** Charges a party for work whose cost is known only afterwards. */
  charge(party: Party, cost: number): void {
    this.#refill()
    const account = this.#accountOf(party)
    if (account.credit >= 0) this.#spendCredit(account, cost)
    account.used += cost
    this.#balance -= cost
  }

  /** Charges the shared balance for work that could not be refused and belongs to no party. This takes the debt to at
   *  most half of `debtMax`, so it never suspends the parties' credits. */
  chargeAll(cost: number): void {
    this.#refill()
    const floor = -this.#limits.debtMax / 2
    this.#balance = Math.min(this.#balance, Math.max(floor, this.#balance - cost))
  }

  /** Drops a party's account. Its queued jobs never run. */
  forget(party: Party): void {
    const account = this.#accounts.get(party)
    if (account === undefined) return
    this.#accounts.delete(party)
    this.#waiting.delete(account)
    this.#belowCreditMax.delete(account)
  }

  #tickLater(): void {
    if (this.#isTicking || this.#waiting.size === 0) return
    this.#isTicking = true
    this.#clock.after(this.#limits.tickMs, () => {
      this.#isTicking = false
      this.#refill()
      for (let account = this.#next(); account !== undefined; account = this.#next()) this.#serve(account)
      this.#tickLater()
    })
  }

  /** The account whose first job may run now, if any. */
  #next(): Account | undefined {
    let first: { account: Account; cost: number } | undefined
    for (const account of this.#waiting) {
      const cost = account.jobs[0]?.costOf() ?? 0
      if (this.#hasCredit(account, cost)) return account
      if (first === undefined || account.used + cost < first.account.used + first.cost)
        first = { account, cost }
    }
    if (first === undefined || !this.#hasBalance(first.cost)) return undefined
    this.#servedUpTo = Math.max(this.#servedUpTo, first.account.used)
    return first.account
  }

  #serve(account: Account): void {
    const job = account.jobs.shift()
    if (account.jobs.length === 0) this.#waiting.delete(account)
    if (job === undefined) return
    this.#pay(account, job.costOf())
    job.run()
  }

  #hasCredit({ credit }: Account, cost: number): boolean {
    return credit >= cost && this.#balance > -this.#limits.debtMax
  }

  /** Work larger than the burst starts once the balance is full, and leaves a debt. */
  #hasBalance(cost: number): boolean {
    return this.#limits.allows?.(cost) ?? this.#balance >= Math.min(cost, this.#limits.burst)
  }

  #pay(account: Account, cost: number): void {
    if (account.credit >= cost) this.#spendCredit(account, cost)
    account.used += cost
    this.#balance -= cost
    // Usage that delayed no one does not count against a party later.
    if (this.#waiting.size === 0) this.#servedUpTo = Math.max(this.#servedUpTo, account.used)
  }

  #spendCredit(account: Account, cost: number): void {
    account.credit -= cost
    this.#belowCreditMax.add(account)
  }

  #refill(): void {
    const nowMs = this.#clock.now()
    this.grant(((nowMs - this.#refilledMs) * this.#limits.perSecond()) / 1000)
    this.#refilledMs = nowMs
  }

  /** Adds units to the budget. */
  grant(accrued: number): void {
    const { burst, creditMax } = this.#limits
    this.#balance = Math.min(burst, this.#balance + accrued)
    const part = accrued / 2 / this.#belowCreditMax.size
    for (const account of this.#belowCreditMax) {
      account.credit = Math.min(creditMax, account.credit + part)
      if (account.credit === creditMax) this.#belowCreditMax.delete(account)
    }
  }

  #dropIdleAccount(): void {
    for (const [party, { jobs }] of this.#accounts) {
      if (jobs.length > 0) continue
      this.forget(party)
      return
    }
  }

  #accountOf(party: Party): Account {
    let account = this.#accounts.get(party)
    if (account === undefined) {
      if (this.#accounts.size >= accountsMax) this.#dropIdleAccount()
      account = { jobs: [], credit: 0, used: this.#servedUpTo }
      this.#accounts.set(party, account)
      this.#belowCreditMax.add(account)
    }
    return account
  }
}
