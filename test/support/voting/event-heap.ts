// Events in order of time; those of the same time in the order in which they were added.

interface Event {
  readonly atMs: number
  readonly order: number
  readonly action: () => void
}

export class EventHeap {
  /** A binary heap with the next event first. */
  readonly #heap: Event[] = []
  #order = 0

  add(atMs: number, action: () => void): void {
    const event = { atMs, order: this.#order++, action }
    const heap = this.#heap
    let at = heap.length
    heap.push(event)
    while (at > 0) {
      const above = (at - 1) >> 1
      if (!isBefore(event, heap[above] as Event)) break
      heap[at] = heap[above] as Event
      at = above
    }
    heap[at] = event
  }

  /** Removes the next event; undefined if there is none. */
  take(): Event | undefined {
    const heap = this.#heap
    const [next] = heap
    const last = heap.pop()
    if (last === undefined || heap.length === 0) return last
    let at = 0
    for (;;) {
      const left = 2 * at + 1
      if (left >= heap.length) break
      const isRight = left + 1 < heap.length && isBefore(heap[left + 1] as Event, heap[left] as Event)
      const child = isRight ? left + 1 : left
      if (!isBefore(heap[child] as Event, last)) break
      heap[at] = heap[child] as Event
      at = child
    }
    heap[at] = last
    return next
  }
}

function isBefore(a: Event, b: Event): boolean {
  return a.atMs < b.atMs || (a.atMs === b.atMs && a.order < b.order)
}
