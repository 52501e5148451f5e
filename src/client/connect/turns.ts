// Keeps the order of a connection's calls in each namespace. `sign`, a replica's `submit` and `sendMany` of an array take
// time to queue their messages, so each takes a turn, and later calls wait for it. If no turn is open, `send` queues at once.
//
// The connection cannot know whether a signed message will be sent. So the turn of `sign` lasts only until the program has
// had the chance to send the result, and that `send` goes ahead of the calls that were made during the signing.
// python/diseq/_sending/turns.py does the same for asyncio.
import type { OutgoingMessage } from '../json/replies.ts'

type Namespace = string | undefined
type Message = { readonly namespace?: string | null | undefined; readonly data?: unknown }

/** An internal option of `sign`, `send` and `consume`: the call serves a replica's `submit`, which has a turn of its own,
 *  and which `close` lets finish. */
export const forSubmitKey: unique symbol = Symbol('for submit')
export type ForSubmit = { readonly [forSubmitKey]?: boolean }

export interface Turn {
  /** Resolves once all earlier turns of its namespaces have ended. Undefined if there are none. */
  readonly ready: Promise<unknown> | undefined
  /** May be called before `ready`, and more than once. */
  readonly end: () => void
}

/** The turns of one namespace, while it has any. */
interface Line {
  /** Resolves once all of them have ended. */
  passed?: Promise<unknown>
  /** The number of the latest `sign` that has resolved. Calls of `sign` are numbered by their start. */
  lastSigned: number
  /** The results of `sign` up to this number must wait like other messages, or they would overtake an earlier `send`. */
  barrier: number
}

const turnsByConnection = new WeakMap<object, Turns>()

export function turnsOf(connection: object): Turns {
  const turns = turnsByConnection.get(connection) ?? new Turns()
  turnsByConnection.set(connection, turns)
  return turns
}

class Turns {
  isClosing = false
  readonly #lines = new Map<Namespace, Line>()
  /** Each with the messages of the `send` that waits in it. */
  readonly #open = new Map<Turn, readonly OutgoingMessage[]>()
  /** The number of the `sign` that has made a message, by the message's data, which a copy shares. */
  readonly #signNumbers = new WeakMap<object, number>()
  #signCount = 0
  #idle: PromiseWithResolvers<void> | undefined

  /** The messages of the calls of `send` that are waiting for their turn. */
  get waiting(): OutgoingMessage[] {
    return [...this.#open.values()].flat()
  }

  /** Resolves once no turn is open. Undefined if none is. */
  close(): Promise<void> | undefined {
    this.isClosing = true
    if (this.#open.size === 0) return undefined
    this.#idle ??= Promise.withResolvers()
    return this.#idle.promise
  }

  /** For each namespace with open turns, a promise that resolves once those have ended. */
  snapshot(): Map<Namespace, Promise<unknown> | undefined> {
    return new Map([...this.#lines].map(([namespace, { passed }]) => [namespace, passed]))
  }

  /** Whether it is a result of this connection's `sign`. */
  hasSigned(message: Message): boolean {
    return this.#signNumberOf(message) > 0
  }

  /** Whether a `send` of these messages needs a turn. */
  mustWait(messages: readonly Message[]): boolean {
    if (this.#lines.size === 0) return false
    return messages.some((message) => {
      const line = this.#lines.get(namespaceOf(message))
      return line !== undefined && this.#signNumberOf(message) <= line.barrier
    })
  }

  /** A turn in which to queue these messages. Take it before the first `await`. Without messages, it only delays `close`.
   *  @param waiting what `close` names if it gives up. */
  forSend(messages: readonly Message[], waiting: readonly OutgoingMessage[] = []): Turn {
    const turn = this.#take(new Set(messages.map(namespaceOf)), waiting)
    for (const message of messages) {
      const line = this.#lines.get(namespaceOf(message)) as Line
      // A program that sends signed messages late must keep their order too, so those that are being signed now follow.
      const barrier = this.hasSigned(message) ? this.#signCount : line.lastSigned
      line.barrier = Math.max(line.barrier, barrier)
    }
    return turn
  }

  /** Runs `sign`, which must await `ready` before it resolves. */
  async signing<T extends Message>(message: Message, sign: (ready: Turn['ready']) => Promise<T>): Promise<T> {
    const turn = this.#take(new Set([namespaceOf(message)]), [])
    const line = this.#lines.get(namespaceOf(message)) as Line
    const [number, { passed }] = [++this.#signCount, line]
    try {
      const signed = await sign(turn.ready)
      this.#signNumbers.set(signed.data as object, number)
      line.lastSigned = number
      return signed
    } finally {
      if (line.passed === passed && !this.isClosing) turn.end()
      else afterMicrotasks(turn.end)
    }
  }

  #signNumberOf(message: Message): number {
    return this.#signNumbers.get(message?.data as object) ?? 0
  }

  #take(namespaces: ReadonlySet<Namespace>, waiting: readonly OutgoingMessage[]): Turn {
    const earlier = [...namespaces].flatMap((namespace) => this.#lines.get(namespace)?.passed ?? [])
    const ended = Promise.withResolvers<void>()
    const end = () => {
      ended.resolve()
      if (this.#open.delete(turn) && this.#open.size === 0) this.#idle?.resolve()
    }
    const turn: Turn = { ready: earlier.length === 0 ? undefined : Promise.all(earlier), end }
    this.#open.set(turn, waiting)
    for (const namespace of namespaces) {
      const line: Line = this.#lines.get(namespace) ?? { lastSigned: this.#signCount, barrier: 0 }
      const passed: Promise<unknown> = Promise.all([line.passed, ended.promise]).then(() => {
        if (line.passed === passed) this.#lines.delete(namespace)
      })
      this.#lines.set(namespace, Object.assign(line, { passed }))
    }
    return turn
  }
}

/** Accepts an invalid message, which its call will refuse. */
export function namespaceOf(message: Message): Namespace {
  return message?.namespace ?? undefined
}

/** Calls back once every promise that can settle without I/O or a timer has done so. Call it from a microtask. */
function afterMicrotasks(callback: () => void): void {
  const { process } = globalThis as { process?: { nextTick?(callback: () => void): void } }
  if (process?.nextTick) process.nextTick(callback)
  else {
    // A browser delays timers by up to a second, which each of many calls would pay in turn.
    const { port1, port2 } = new MessageChannel()
    port1.addEventListener('message', () => {
      port1.close()
      callback()
    })
    port1.start()
    port2.postMessage(undefined)
  }
}
