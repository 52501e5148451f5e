// Tracks the copies of some messages that nodes may have stored. Every request that has the messages may leave a copy, unless it
// is certainly refused, and any copy may be the one that becomes final. A resend must be safe against all of them (protocol CL8).

/** No node can have pruned the id of a message that was sent this recently. */
const recentMs = 5_000

export interface Copy {
  /** The next height of the node that got the copy. No lower block can contain it. */
  readonly height: number
  /** When a request without a response was sent, on the client's clock. */
  readonly unansweredAtMs: number
  /** The same, for a request that was sent before any node had stated a height. */
  readonly withoutHeightAtMs: number
}

/** Each field of several copies is the minimum of theirs, so Infinity stands for none. */
const none: Copy = { height: Infinity, unansweredAtMs: Infinity, withoutHeightAtMs: Infinity }

/** The copy of a request that is in flight, or that got no response. */
export function unansweredCopy(height: number | undefined, nowMs: number): Copy {
  if (height !== undefined) return { ...none, height, unansweredAtMs: nowMs }
  return { height: Number.MAX_SAFE_INTEGER, unansweredAtMs: nowMs, withoutHeightAtMs: nowMs }
}

/** The copy of a request that a node has acknowledged, or may have stored in part before it ran out of room. */
export function answeredCopy(height: number): Copy {
  return { ...none, height }
}

/** The parameter `since` that covers the copy. A copy without a height needs none while it is recent. */
export function sinceOf({ height, withoutHeightAtMs }: Copy, nowMs: number): number {
  return nowMs - withoutHeightAtMs > recentMs ? 1 : height
}

/** Whether a node may have pruned the copy by now, for all that the client can tell. */
export function mayBePruned({ unansweredAtMs }: Copy, nowMs: number): boolean {
  return nowMs - unansweredAtMs > recentMs
}

export class Copies {
  #ended = none
  #inFlight: readonly Copy[] = []
  /** The lowest next height of any status since the first copy. */
  #statusHeight = Infinity

  /** The earliest of the copies, including those of requests in flight. What is safe for it is safe for all of them. */
  get oldest(): Copy {
    const oldest = this.#inFlight.reduce(olderOf, this.#ended)
    const isLowered = oldest.height < Infinity && this.#statusHeight < oldest.height
    return isLowered ? { ...oldest, height: this.#statusHeight } : oldest
  }

  get mayExist(): boolean {
    return this.oldest.height < Infinity
  }

  /** Records a node's next height. After a rollback, the existing copies may become final that early. */
  noteStatus(height: number): void {
    if (this.mayExist) this.#statusHeight = Math.min(this.#statusHeight, height)
  }

  /** Records a request that is about to be sent. */
  begin(request: Copy): void {
    if (!this.mayExist) this.#statusHeight = Infinity
    this.#inFlight = [...this.#inFlight, request]
  }

  /** Replaces a request in flight with what its response has shown. @param stored undefined if the node has stored nothing. */
  end(request: Copy, stored = none): void {
    this.#inFlight = this.#inFlight.filter((each) => each !== request)
    this.add(stored)
  }

  add(copy: Copy): this {
    this.#ended = olderOf(this.#ended, copy)
    return this
  }
}

/** The earliest of all copies of these calls or log entries. */
export function oldestOf(owners: readonly { readonly copies: Copies }[]): Copy {
  return owners.reduce((oldest, { copies }) => olderOf(oldest, copies.oldest), none)
}

function olderOf(a: Copy, b: Copy): Copy {
  return {
    height: Math.min(a.height, b.height),
    unansweredAtMs: Math.min(a.unansweredAtMs, b.unansweredAtMs),
    withoutHeightAtMs: Math.min(a.withoutHeightAtMs, b.withoutHeightAtMs),
  }
}
