// A discrete-event scheduler with virtual time. Everything in a run is one of its events: an event fires, everything
// that it triggers without delay runs, and then the next event fires. Nothing else in the simulator determines
// ordering.

/** An event loop turn costs more than most events. */
const eventsPerTurn = 8

interface Event {
  readonly atMs: number
  /** Breaks ties between simultaneous events: the one scheduled first fires first. */
  readonly order: number
  action: (() => void) | undefined
}

export class Scheduler {
  /** A binary min-heap. */
  readonly #heap: Event[] = []
  #nowMs = 0
  #order = 0
  #eventCount = 0

  /** Milliseconds since the run began, not rounded. */
  get nowMs(): number {
    return this.#nowMs
  }

  /** Number of events so far. */
  get eventCount(): number {
    return this.#eventCount
  }

  /** Runs `action` once, `delayMs` from now. The returned function cancels it. */
  after(delayMs: number, action: () => void): () => void {
    const event: Event = { atMs: this.#nowMs + Math.max(0, delayMs), order: this.#order++, action }
    this.#push(event)
    return () => {
      event.action = undefined
    }
  }

  /** Runs events up to a time, or until `isDone` is true after one of them. */
  async runUntil(untilMs: number, isDone: () => boolean): Promise<void> {
    let isFirst = true
    while (!isDone()) {
      const event = this.#heap[0]
      if (event === undefined || event.atMs > untilMs) break
      this.#pop()
      if (event.action === undefined) continue
      this.#nowMs = event.atMs
      this.#eventCount += 1
      event.action()
      // If the caller is running in a nextTick callback, the next tick would not wait for microtasks.
      if (isFirst || this.#eventCount % eventsPerTurn === 0) await nextTurn()
      else await allSettled()
      isFirst = false
    }
    if (!isDone()) this.#nowMs = Math.max(this.#nowMs, untilMs)
  }

  #push(event: Event): void {
    const heap = this.#heap
    let at = heap.length
    heap.push(event)
    while (at > 0) {
      const parent = (at - 1) >> 1
      const above = heap[parent]
      if (above === undefined || isBefore(above, event)) break
      heap[at] = above
      at = parent
    }
    heap[at] = event
  }

  #pop(): void {
    const heap = this.#heap
    const last = heap.pop()
    if (last === undefined || heap.length === 0) return
    let at = 0
    for (;;) {
      const left = 2 * at + 1
      const [a, b] = [heap[left], heap[left + 1]]
      if (a === undefined) break
      const [child, next] = b !== undefined && isBefore(b, a) ? [left + 1, b] : [left, a]
      if (isBefore(last, next)) break
      heap[at] = next
      at = child
    }
    heap[at] = last
  }
}

function isBefore(a: Event, b: Event): boolean {
  return a.atMs < b.atMs || (a.atMs === b.atMs && a.order < b.order)
}

/** Resolves once the microtask queue has drained: a tick requested from a microtask runs only then. Everything in a run
 *  waits on promises or on the scheduler. */
function allSettled(): Promise<void> {
  return new Promise((resolve) => {
    process.nextTick(resolve)
  })
}

/** Like `allSettled`, but takes a full event loop turn, which delivers signals and reports unhandled rejections. */
function nextTurn(): Promise<void> {
  return new Promise((resolve) => {
    setImmediate(resolve)
  })
}
