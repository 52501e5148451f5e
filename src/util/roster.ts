// A collection for values that come and go with every request. A long-lived Set or Map is unfit for that: V8 replaces its
// table every few changes, and a replaced table keeps its entries and points to the next one. Once one table is in the old
// generation, all later ones are promoted too, and so is everything that their entries reach.

interface Link<T> {
  value: T | undefined
  previous: Link<T> | undefined
  next: Link<T> | undefined
}

/** A doubly linked list. */
export class Roster<T extends object> {
  readonly #head: Link<T> = { value: undefined, previous: undefined, next: undefined }
  #last = this.#head

  /** Returns the function that removes the value. Further calls of it have no effect. */
  add(value: T): () => void {
    const link: Link<T> = { value, previous: this.#last, next: undefined }
    this.#last.next = link
    this.#last = link
    return () => this.#remove(link)
  }

  /** Oldest first. Skips the values that are added or removed during the iteration. */
  *[Symbol.iterator](): Generator<T> {
    const links: Link<T>[] = []
    for (let link = this.#head.next; link !== undefined; link = link.next) links.push(link)
    for (const { value } of links) if (value !== undefined) yield value
  }

  #remove(link: Link<T>): void {
    const { previous, next } = link
    if (previous === undefined) return
    previous.next = next
    if (next === undefined) this.#last = previous
    else next.previous = previous
    // A dead link in the old generation would keep its neighbors alive.
    link.value = link.previous = link.next = undefined
  }
}
