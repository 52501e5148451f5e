// Keeps the order of the calls that have work to do before a message is queued. `send` queues at once, but `sign` and a
// replica's `submit` wait for an expiry, a key or a database, and a later call may be done first.
// python/diseq/_turns.py does the same for asyncio.

/** An internal option of `sign`: its caller holds a turn already. */
export const hasTurnKey: unique symbol = Symbol('has turn')

export interface Turn {
  /** Resolves once all earlier turns have ended. Undefined if there are none. */
  readonly ready: Promise<void> | undefined
  /** May be called before `ready`, and more than once. */
  readonly end: () => void
}

/** The end of the latest turn in each namespace that has one, by connection. */
const latestEnds = new WeakMap<object, Map<string | undefined, Promise<void>>>()

/** Takes the next turn in a namespace of a connection. Call it before the first `await`. */
export function takeTurn(connection: object, namespace: string | undefined): Turn {
  const ends = latestEnds.get(connection) ?? new Map<string | undefined, Promise<void>>()
  latestEnds.set(connection, ends)
  const ready = ends.get(namespace)
  let end = (): void => undefined
  const ended = new Promise<void>((resolve) => {
    end = resolve
  })
  const pass = async () => {
    await ended
    await ready
    // The result of `sign` takes a few microtasks to reach the program's `send`, and more through its own wrappers.
    for (let tick = 0; tick < 32; tick++) await undefined
    if (ends.get(namespace) === passed) ends.delete(namespace)
  }
  const passed = pass()
  ends.set(namespace, passed)
  return { ready, end }
}
