// Keeps the accounts' balances in the home, so that a restart neither refills a burst nor forgives a debt. They only
// protect this node, so a file that is lost or cannot be written stops nothing.
import { setTimeout as pause } from 'node:timers/promises'
import type { Account, QuotaState } from '../../../state/accounts/index.ts'
import type { Log } from '../../replica/ports.ts'
import { readIfThere, replaceFile } from '../../../state/storage/whole-file.ts'

/** A crash forgives at most the charges of this time. */
const saveIntervalMs = 250

interface Saved {
  /** Unix time in milliseconds. */
  readonly time: number
  readonly accounts: Readonly<Record<string, QuotaState>>
}

export class BalanceFile {
  readonly #path: string
  readonly #accounts: () => readonly Account[]
  readonly #log: Pick<Log, 'warn'>
  readonly #stopping = new AbortController()
  #isChanged = false
  #hasFailed = false
  #saving: Promise<void> | undefined

  constructor(path: string, accounts: () => readonly Account[], log: Pick<Log, 'warn'>) {
    this.#path = path
    this.#accounts = accounts
    this.#log = log
  }

  /** Call once the accounts have their terms, and before any write. */
  async restore(nowMs = Date.now()): Promise<void> {
    try {
      const bytes = await readIfThere(this.#path)
      if (bytes === undefined) return
      const { time, accounts } = savedOf(bytes.toString())
      const states = new Map(Object.entries(accounts))
      for (const { name, quota } of this.#accounts()) {
        const state = states.get(name)
        if (state !== undefined) quota.restore(state, Math.max(0, nowMs - time))
      }
    } catch (error) {
      this.#log.warn(
        { error, path: this.#path },
        'cannot read the balances; every account starts with its burst',
      )
    }
  }

  noteCharge(): void {
    this.#isChanged = true
    this.#saving ??= this.#saveChanges()
  }

  /** Resolves once the last charges are saved. */
  async stop(): Promise<void> {
    this.#stopping.abort()
    await this.#saving
  }

  async #saveChanges(): Promise<void> {
    // The operation that was charged may still return a part of its quota in this turn.
    await Promise.resolve()
    while (this.#isChanged) {
      this.#isChanged = false
      await this.#save()
      await pause(saveIntervalMs, undefined, { signal: this.#stopping.signal }).catch(() => undefined)
    }
    this.#saving = undefined
  }

  async #save(): Promise<void> {
    const states = this.#accounts().map(({ name, quota }) => [name, quota.state()] as const)
    const accounts = Object.fromEntries(states.filter(([, { spentBytes }]) => spentBytes > 0))
    const saved: Saved = { time: Date.now(), accounts }
    try {
      await replaceFile(this.#path, Buffer.from(`${JSON.stringify(saved)}\n`))
      this.#hasFailed = false
    } catch (error) {
      if (!this.#hasFailed) this.#log.warn({ error }, 'cannot save the balances')
      this.#hasFailed = true
    }
  }
}

/** @throws if the text is not what `BalanceFile` writes. */
function savedOf(text: string): Saved {
  const saved = JSON.parse(text) as Saved
  const states = Object.values(saved.accounts)
  const numbers = states.flatMap(({ bytesPerDay, burstBytes, spentBytes }) => [
    bytesPerDay,
    burstBytes,
    spentBytes,
  ])
  const isValid = [saved.time, ...numbers].every((value) => Number.isFinite(value) && value >= 0)
  if (!isValid || states.some(({ bytesPerDay }) => bytesPerDay === 0))
    throw new Error('expected sizes in bytes')
  return saved
}
