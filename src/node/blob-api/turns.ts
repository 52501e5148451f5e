// Orders the `blob.Submit` calls of one WebSocket or JSON-RPC batch, per namespace. Calls run concurrently, so a later
// one could otherwise overtake one that is sending pieces or waiting for pool capacity.

interface Progress {
  /** Resolves when later small blobs may be submitted. */
  readonly isPassable: Promise<unknown>
  /** Resolves when this call and all before it have ended. */
  readonly hasEnded: Promise<unknown>
}

export interface Turn {
  /** Resolves when the call may submit its blobs. */
  readonly isDue: Promise<unknown>
  onAccepted(): void
  /** Call when the blobs are final, or the call has failed. */
  end(): void
}

export class Turns {
  /** The newest running call of each namespace. */
  readonly #last = new Map<string, Progress>()

  /** Small blobs share one DISEQ namespace, whose messages the node keeps in order once accepted. A large blob's last
   *  message is in a different namespace, so calls before and after it must wait for finality. */
  take(namespaces: ReadonlySet<string>, hasLarge: boolean): Turn {
    const before = [...namespaces].flatMap((namespace) => this.#last.get(namespace) ?? [])
    const accepted = Promise.withResolvers<void>()
    const ended = Promise.withResolvers<void>()
    const hasEnded = Promise.all([ended.promise, ...before.map((each) => each.hasEnded)])
    const isDue = Promise.all(before.map((each) => (hasLarge ? each.hasEnded : each.isPassable)))
    const own = { hasEnded, isPassable: hasLarge ? hasEnded : Promise.all([isDue, accepted.promise]) }
    for (const namespace of namespaces) this.#last.set(namespace, own)
    void hasEnded.then(() => {
      for (const namespace of namespaces) if (this.#last.get(namespace) === own) this.#last.delete(namespace)
    })
    const end = () => {
      accepted.resolve()
      ended.resolve()
    }
    return { isDue, onAccepted: () => accepted.resolve(), end }
  }
}
