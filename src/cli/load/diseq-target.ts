// The benchmark target for DISEQ, using only the public API: submits messages over HTTP and reads final blocks from
// one node's stream.
import { get, type IncomingMessage } from 'node:http'
import { text as textOf } from 'node:stream/consumers'
import { errorOfReply } from '../../client/transport/exchange.ts'
import { HttpPool } from './http-connection.ts'
import type { FinalMessages, Form, MeasuredProcess, SubmitResult, Target } from './target.ts'

/** The base64 characters that cover a message's first nine bytes. */
const headDigits = 12
const eventEnd = '\n\n'
/** A frozen node accepts the connection but never responds. */
const openTimeoutMs = 30_000

export class DiseqTarget implements Target {
  readonly name = 'diseq'
  readonly endpointCount: number
  readonly processes: readonly MeasuredProcess[]
  readonly #nodes: readonly string[]
  readonly #pools: readonly HttpPool[]
  readonly #reader: string
  readonly #readerHeaders: Record<string, string>
  readonly #form: Form

  constructor(options: {
    /** Nodes that receive the messages. */
    readonly nodes: readonly string[]
    /** The node whose stream is read. */
    readonly reader: string
    readonly form: Form
    readonly processes?: readonly MeasuredProcess[]
    /** A node's Authorization header. */
    readonly authorizationOf?: (node: string) => string | undefined
  }) {
    this.#pools = options.nodes.map((node) => new HttpPool(node, options.authorizationOf?.(node)))
    const authorization = options.authorizationOf?.(options.reader)
    this.#readerHeaders = authorization === undefined ? {} : { authorization }
    this.#nodes = options.nodes
    this.#reader = options.reader
    this.#form = options.form
    this.endpointCount = options.nodes.length
    this.processes = options.processes ?? []
  }

  async submit(endpoint: number, messages: readonly Uint8Array[]): Promise<SubmitResult> {
    const isStreamed = this.#form === 'ndjson'
    const items = messages.map((data) => `{"data":"${base64Of(data)}"}`)
    const text = this.#form === 'array' ? `[${items.join(',')}]` : items.join('\n')
    const type = isStreamed ? 'application/x-ndjson' : 'application/json'
    const reply = await this.#poolOf(endpoint).request('/v1/messages', Buffer.from(text), type)
    if (reply.status === 202) return { kind: 'accepted' }
    if (reply.status === 503 || reply.status === 429)
      return { kind: 'refused', retryAfterMs: 1000 * (reply.retryAfterSeconds ?? 1) }
    throw refusalOf(this.#nodes[endpoint] ?? '', '/v1/messages', reply.status, reply.body.toString())
  }

  follow(onFinal: (block: FinalMessages) => void, onLost: (error: Error) => void): Promise<() => void> {
    return new Promise((resolve, reject) => {
      let isEnded = false
      const lost = (error: Error) => {
        if (!isEnded) onLost(error)
      }
      const request = get(
        `${this.#reader}/v1/stream`,
        { agent: false, headers: this.#readerHeaders },
        (reply) => {
          if (reply.statusCode !== 200) {
            const refuse = (text: string) =>
              reject(refusalOf(this.#reader, '/v1/stream', reply.statusCode ?? 0, text))
            textOf(reply).then(refuse, () => refuse(''))
            return
          }
          request.setTimeout(0)
          readEvents(reply, onFinal)
          reply.on('error', lost)
          reply.on('close', () => lost(new Error('the stream ended')))
          resolve(() => {
            isEnded = true
            request.destroy()
            for (const pool of this.#pools) pool.close()
          })
        },
      )
      request.setTimeout(openTimeoutMs, () =>
        request.destroy(new Error(`${this.#reader} did not respond within ${openTimeoutMs / 1000} s`)),
      )
      request.on('error', (error) => {
        reject(error)
        lost(error)
      })
    })
  }

  /** Metrics summed over all nodes that report them.
   *  @throws if a node is too busy to, because its counters would then be in one sum and not in the next. */
  async counters(): Promise<Record<string, number>> {
    const sums: Record<string, number> = {}
    // Together, so that busy nodes do not lengthen a stage one after another.
    for (const reply of await Promise.all(this.#pools.map((pool) => pool.request('/metrics')))) {
      if (reply.status === 429 || reply.status >= 500)
        throw new Error(`/metrics responded with ${reply.status}`)
      if (reply.status !== 200) continue
      for (const line of reply.body.toString().split('\n')) {
        const [, name, value] = /^([a-z][a-z0-9_]*(?:\{[^}]*\})?) ([0-9.e+]+)$/.exec(line) ?? []
        // Skip histogram buckets; the sum and count are enough.
        if (name !== undefined && !name.includes('_bucket')) sums[name] = (sums[name] ?? 0) + Number(value)
      }
    }
    return sums
  }

  #poolOf(endpoint: number): HttpPool {
    const pool = this.#pools[endpoint]
    if (pool === undefined) throw new RangeError(`unknown entry point ${endpoint}`)
    return pool
  }
}

/** The error with the node's own sentence, such as the right that an account lacks. */
function refusalOf(node: string, path: string, status: number, text: string): Error {
  let body: unknown
  try {
    body = JSON.parse(text)
  } catch {
    // A proxy's page, of which the status says enough.
  }
  return errorOfReply({ node, path, status, statusText: '', body })
}

function readEvents(reply: IncomingMessage, onFinal: (block: FinalMessages) => void): void {
  reply.setEncoding('latin1')
  let parts: string[] = []
  reply.on('data', (chunk: string) => {
    // A block spans many chunks, and the event delimiter may straddle two.
    const last = parts.at(-1) ?? ''
    const isEnd = chunk.includes(eventEnd) || (last.endsWith('\n') && chunk.startsWith('\n'))
    parts.push(chunk)
    if (!isEnd) return
    const events = parts.join('').split(eventEnd)
    parts = [events.pop() ?? '']
    for (const event of events) {
      const block = blockOfEvent(event)
      if (block !== undefined) onFinal(block)
    }
  })
}

function blockOfEvent(event: string): FinalMessages | undefined {
  const data = event.split('\n').find((line) => line.startsWith('data:'))
  if (data === undefined || !event.includes('event: block')) return undefined
  const { messages } = JSON.parse(data.slice('data:'.length)) as { messages: { data: string }[] }
  return {
    heads: messages.map((message) => Buffer.from(message.data.slice(0, headDigits), 'base64')),
    dataBytes: messages.reduce((sum, message) => sum + Math.floor((message.data.length * 3) / 4), 0),
  }
}

function base64Of(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('base64')
}
