// The clients that overload a node. They run in a worker thread, so that they do not delay the probes of `run.ts`.
import { randomBytes } from 'node:crypto'
import { request } from 'node:http'
import { connect } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { parentPort, workerData } from 'node:worker_threads'

export type Load = 'tiny' | 'large' | 'readers'

export interface ClientOptions {
  readonly url: string
  readonly loads: readonly Load[]
  readonly durationMs: number
}

/** Number of responses to writes, by HTTP status or by the code of the connection's error. */
export type Responses = Record<string, number>

/** Arrays with as many messages, and with as many bytes, as a node accepts by default. */
const writers = {
  tiny: { clients: 200, messages: 10_000, messageBytes: 32 },
  large: { clients: 20, messages: 36, messageBytes: 200_000 },
} as const
const slowReaders = 1_000
const readPaths = ['/v1/stream?from=1', '/v1/blocks/1', '/v1/span-proofs?namespace=history&from=1']
const retryAfterMs = 1_000

const { url, loads, durationMs } = workerData as ClientOptions
const responses: Responses = {}

/** A JSON array, and a function that makes all its messages new without the cost of building another. */
function arrayOf(load: keyof typeof writers): { readonly body: Buffer; readonly renew: () => void } {
  const { messages, messageBytes } = writers[load]
  const data = randomBytes(messageBytes).toString('base64')
  const item = JSON.stringify({ data, namespace: load })
  const body = Buffer.from(`[${Array(messages).fill(item).join()}]`)
  const dataAt = 1 + item.indexOf(data)
  const renew = (): void => {
    const prefixes = Buffer.from(randomBytes(9 * messages).toString('base64'))
    for (let index = 0; index < messages; index++)
      prefixes.copy(body, dataAt + index * (item.length + 1), 12 * index, 12 * index + 12)
  }
  renew()
  return { body, renew }
}

function post(body: Buffer): Promise<string> {
  return new Promise((resolve) => {
    const options = { method: 'POST', headers: { 'content-type': 'application/json' } }
    request(`${url}/v1/messages`, options, (response) =>
      response.resume().on('close', () => resolve(String(response.statusCode))),
    )
      .on('error', (error: NodeJS.ErrnoException) => resolve(error.code ?? error.message))
      .end(body)
  })
}

/** Sends a new array after each that is accepted, and retries one that is refused. */
async function write({ body, renew }: ReturnType<typeof arrayOf>, endsAtMs: number): Promise<void> {
  while (performance.now() < endsAtMs) {
    const outcome = await post(body)
    responses[outcome] = (responses[outcome] ?? 0) + 1
    if (outcome === '202') renew()
    else await sleep(retryAfterMs)
  }
}

/** Requests megabytes, and reads none of them. */
function stall(path: string): void {
  const { hostname, port } = new URL(url)
  const socket = connect({ host: hostname, port: Number(port) }).pause()
  socket.on('error', () => undefined)
  socket.write(`GET ${path} HTTP/1.1\r\nhost: ${hostname}\r\n\r\n`)
}

const arrays = loads.flatMap((load) =>
  load === 'readers' ? [] : Array.from({ length: writers[load].clients }, () => arrayOf(load)),
)
const endsAtMs = performance.now() + durationMs
if (loads.includes('readers'))
  for (let index = 0; index < slowReaders; index++) stall(readPaths[index % readPaths.length] ?? '')
await Promise.all([sleep(durationMs), ...arrays.map((array) => write(array, endsAtMs))])
parentPort?.postMessage(responses)
