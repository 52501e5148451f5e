// A node's outgoing bandwidth. Connections that have bytes to send share it equally, as TCP connections roughly do, and
// each sends its own bytes in order. Not modeled: packet headers, congestion windows, and the receiver's bandwidth.
import type { Scheduler } from './scheduler.ts'

interface Transfer {
  readonly connection: string
  /** The value of `#servedBytes` at which its last byte has left. */
  readonly endBytes: number
  readonly onSent: () => void
}

/** Absorbs rounding errors, which would otherwise ask for a delay too small to advance the clock. */
const toleranceBytes = 0.01

export class Uplink {
  readonly #scheduler: Scheduler
  readonly #bytesPerMs: number
  /** In the order in which they end. */
  #transfers: Transfer[] = []
  /** The last transfer of each busy connection. */
  readonly #last = new Map<string, Transfer>()
  /** The bytes that a connection has sent by `#servedAtMs` if it was always busy. */
  #servedBytes = 0
  #servedAtMs = 0
  #timer: { readonly atMs: number; readonly cancel: () => void } | undefined

  constructor(scheduler: Scheduler, megabitsPerSecond: number) {
    if (!(megabitsPerSecond > 0))
      throw new RangeError(`an uplink of ${megabitsPerSecond} Mbit/s sends nothing`)
    this.#scheduler = scheduler
    this.#bytesPerMs = (1_000 * megabitsPerSecond) / 8
  }

  /** Calls `onSent` when the last byte has left. */
  send(connection: string, sizeBytes: number, onSent: () => void): void {
    this.#advance()
    const endBytes = (this.#last.get(connection)?.endBytes ?? this.#servedBytes) + sizeBytes
    const transfer = { connection, endBytes, onSent }
    this.#last.set(connection, transfer)
    const before = this.#transfers.findLastIndex((other) => other.endBytes <= endBytes)
    this.#transfers.splice(before + 1, 0, transfer)
    this.#plan()
  }

  /** Drops everything that has not left. */
  clear(): void {
    this.#transfers = []
    this.#last.clear()
  }

  #advance(): void {
    const { nowMs } = this.#scheduler
    if (this.#last.size > 0)
      this.#servedBytes += ((nowMs - this.#servedAtMs) * this.#bytesPerMs) / this.#last.size
    this.#servedAtMs = nowMs
  }

  /** Sets the timer for the end of the first transfer. An earlier timer stays, and then plans again. */
  #plan(): void {
    const [first] = this.#transfers
    if (first === undefined) return
    const delayMs = ((first.endBytes - this.#servedBytes) * this.#last.size) / this.#bytesPerMs
    const atMs = this.#scheduler.nowMs + delayMs
    if (this.#timer !== undefined && this.#timer.atMs <= atMs) return
    this.#timer?.cancel()
    this.#timer = { atMs, cancel: this.#scheduler.after(delayMs, () => this.#finish()) }
  }

  #finish(): void {
    this.#timer = undefined
    this.#advance()
    const unsent = this.#transfers.findIndex(({ endBytes }) => endBytes > this.#servedBytes + toleranceBytes)
    const sent = this.#transfers.splice(0, unsent === -1 ? this.#transfers.length : unsent)
    for (const transfer of sent)
      if (this.#last.get(transfer.connection) === transfer) this.#last.delete(transfer.connection)
    this.#plan()
    for (const { onSent } of sent) onSent()
  }
}
