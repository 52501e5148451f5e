// A client's connection to an address. It carries requests and responses with a latency, and fails as Node's fetch does.
import type { Address, Connection } from './address.ts'
import { type Clock, runAs, world } from './clock.ts'
import type { HangUp, HttpRequest, Receiver } from './exchange.ts'

/** The client's end of one request. */
export interface Caller extends Omit<Receiver, 'reset'> {
  fail(code: string): void
}

/** Undici's default. */
const connectTimeoutMs = 10_000
/** TCP repeats a lost SYN after this time. */
const connectRetryMs = 1_000

export class ClientConnection implements Connection {
  state: Connection['state'] = 'open'
  /** When its last request ended. */
  usedAtMs = 0
  readonly number: number
  readonly #address: Address
  readonly #clock: Clock
  readonly #latencyMs: number
  readonly #callers = new Map<Caller, HangUp | undefined>()
  /** Requests that wait for the handshake; undefined after it. */
  #waiting: (() => void)[] | undefined = []

  constructor(address: Address, clock: Clock, { number, latencyMs }: { number: number; latencyMs: number }) {
    this.number = number
    this.#address = address
    this.#clock = clock
    this.#latencyMs = latencyMs
    this.#travel(() => this.#connect(clock.nowMs + connectTimeoutMs))
  }

  get isIdle(): boolean {
    return this.#callers.size === 0
  }

  send(request: HttpRequest, caller: Caller): void {
    this.#callers.set(caller, undefined)
    const toClient = (action: () => void) => {
      if (this.#passes('response')) this.#travel(() => this.#callers.has(caller) && action())
    }
    const receiver: Receiver = {
      head: (status, headers) => toClient(() => caller.head(status, headers)),
      data: (bytes) => toClient(() => caller.data(bytes)),
      end: () =>
        toClient(() => {
          this.#forget(caller)
          caller.end()
        }),
      reset: () => this.#passes('response') && this.reset(),
    }
    const transmit = () => {
      if (!this.#callers.has(caller) || !this.#passes('request')) return
      // Bytes that have left arrive even if the client aborts.
      this.#travel(() => {
        const hangUp = this.#address.serve(request, receiver, this)
        if (this.#callers.has(caller)) this.#callers.set(caller, hangUp)
        else hangUp()
      })
    }
    if (this.#waiting === undefined) transmit()
    else this.#waiting.push(transmit)
  }

  /** The client gives up a request. */
  cancel(caller: Caller): void {
    const hangUp = this.#callers.get(caller)
    this.#forget(caller)
    if (hangUp !== undefined) this.#travel(hangUp)
  }

  close(): void {
    this.state = 'closed'
    this.#address.connections.delete(this)
  }

  reset(): void {
    this.#travel(() => this.#fail('ECONNRESET'))
    // Nothing passes while the reset is on its way.
    this.state = 'dead'
  }

  #connect(deadlineMs: number): void {
    if (this.state === 'closed') return
    if (this.#address.outages.size > 0) {
      if (this.#clock.nowMs >= deadlineMs) this.#fail('UND_ERR_CONNECT_TIMEOUT')
      else this.#clock.after(connectRetryMs, () => this.#connect(deadlineMs))
    } else if (this.#address.isListening) {
      this.#address.connections.add(this)
      this.#travel(() => {
        const waiting = this.#waiting ?? []
        this.#waiting = undefined
        for (const transmit of waiting) transmit()
      })
    } else this.#travel(() => this.#fail(this.#address.connectError))
  }

  #fail(code: string): void {
    this.close()
    for (const caller of this.#callers.keys()) {
      this.cancel(caller)
      caller.fail(code)
    }
  }

  #passes(what: 'request' | 'response'): boolean {
    // A connection that has lost bytes in an outage is taken to be dead, as behind a NAT that has dropped its entry.
    if (this.#address.outages.size > 0 && this.state !== 'closed') this.state = 'dead'
    return this.state === 'open' || (this.state === 'half-open' && what === 'request')
  }

  #forget(caller: Caller): void {
    this.#callers.delete(caller)
    this.usedAtMs = this.#clock.nowMs
  }

  #travel(action: () => unknown): void {
    runAs(world, () => this.#clock.after(this.#latencyMs, action))
  }
}
