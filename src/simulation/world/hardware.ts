// The time that a machine takes to write, send and process. Each cost is what the scenario gives every machine, plus
// what a fault adds to this one.
import type { Random } from './random.ts'
import type { Scheduler } from './scheduler.ts'
import { Uplink } from './uplink.ts'

export interface HardwareSpec {
  /** The duration of one fsync. By default a synced write takes 0.2 to 2 ms, whatever its size. */
  readonly syncMs?: number
  /** Outgoing bandwidth in Mbit/s, for all of a node's connections together. Unlimited by default. */
  readonly uplinkMegabits?: number
}

export class Hardware {
  /** The delays that the faults of these names add. */
  readonly slowMs = { 'slow-disk': 0, 'slow-cpu': 0, 'slow-link': 0 }
  readonly #scheduler: Scheduler
  readonly #syncMs: number | undefined
  readonly #uplink: Uplink | undefined
  #cpuBusyUntilMs = 0

  constructor(scheduler: Scheduler, { syncMs, uplinkMegabits }: HardwareSpec = {}) {
    this.#scheduler = scheduler
    this.#syncMs = syncMs
    this.#uplink = uplinkMegabits === undefined ? undefined : new Uplink(scheduler, uplinkMegabits)
  }

  /** The duration of a synced write that needs this many fsyncs in a row. */
  writeMs(syncs: number, random: Random): number {
    const usualMs = this.#syncMs === undefined ? random.within(0.2, 2) : syncs * this.#syncMs
    return usualMs + syncs * this.slowMs['slow-disk']
  }

  /** Calls `onSent` when the bytes have left the machine. */
  send(connection: string, sizeBytes: number, onSent: () => void): void {
    if (this.#uplink === undefined) onSent()
    else this.#uplink.send(connection, sizeBytes, onSent)
  }

  /** Calls `onProcessed` when the CPU has got through a received frame, and those before it. */
  process(onProcessed: () => void): void {
    const { nowMs } = this.#scheduler
    const costMs = this.slowMs['slow-cpu']
    if (costMs === 0) {
      onProcessed()
      return
    }
    this.#cpuBusyUntilMs = Math.max(this.#cpuBusyUntilMs, nowMs) + costMs
    this.#scheduler.after(this.#cpuBusyUntilMs - nowMs, onProcessed)
  }

  /** A crash loses the bytes that have not left. */
  crash(): void {
    this.#uplink?.clear()
  }
}
