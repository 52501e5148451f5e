// `/v1/live`: sends this node's current view of the network whenever it changes. Nothing is queued: a slow client
// skips to the latest view, so it costs at most one buffered event.
import type { StreamSink } from './readers.ts'

export interface LiveOptions {
  /** One line of JSON. */
  readonly view: () => string
  readonly maxClients: number
  readonly heartbeatMs: number
  /** Milliseconds. */
  readonly now: () => number
}

/** Polling interval. Blocks can be as little as tens of milliseconds apart. */
const pollMs = 200

interface LiveClient {
  readonly sink: StreamSink
  isBusy: boolean
  lastSent: string | undefined
  reportedAt: number
}

export class LiveClients {
  readonly #options: LiveOptions
  readonly #clients = new Set<LiveClient>()
  #timer: NodeJS.Timeout | undefined

  constructor(options: LiveOptions) {
    this.#options = options
  }

  get count(): number {
    return this.#clients.size
  }

  hasRoom(): boolean {
    return this.#clients.size < this.#options.maxClients
  }

  /** Sends the view immediately, then on each change. Returns a function that removes the client. */
  add(sink: StreamSink): () => void {
    const client: LiveClient = { sink, isBusy: false, lastSent: undefined, reportedAt: 0 }
    this.#clients.add(client)
    this.#timer ??= setInterval(() => this.#poll(), pollMs).unref()
    this.#notify(client, this.#options.view())
    return () => this.#forget(client)
  }

  stop(): void {
    for (const client of this.#clients) {
      client.sink.end(Buffer.from('retry: 1000\n\n'))
      this.#forget(client)
    }
  }

  #poll(): void {
    const view = this.#options.view()
    for (const client of this.#clients) this.#notify(client, view)
  }

  #notify(client: LiveClient, view: string): void {
    const now = this.#options.now()
    if (client.isBusy) return
    const isNew = view !== client.lastSent
    if (!isNew && now - client.reportedAt < this.#options.heartbeatMs) return
    client.isBusy = true
    client.lastSent = view
    client.reportedAt = now
    const text = isNew ? `event: live\ndata: ${view}\n\n` : ':\n\n'
    client.sink.write(Buffer.from(text), () => {
      client.isBusy = false
    })
  }

  #forget(client: LiveClient): void {
    this.#clients.delete(client)
    if (this.#clients.size > 0) return
    clearInterval(this.#timer)
    this.#timer = undefined
  }
}
