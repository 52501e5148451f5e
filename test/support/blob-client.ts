// A client of the blob API that speaks the JSON of Celestia's clients, by HTTP or WebSocket.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { request } from 'node:http'
import { text } from 'node:stream/consumers'

export interface BlobJson {
  readonly namespace: string
  readonly data: string
  readonly share_version: number
  readonly commitment: string
  readonly index: number
}

/** A namespace of version 0 with this id, in base64. */
export function blobNamespace(id: string): string {
  return Buffer.from(id.padStart(29, '\0')).toString('base64')
}

export function blobOf(namespace: string, text: string): Pick<BlobJson, 'namespace' | 'data'> {
  return { namespace, data: Buffer.from(text).toString('base64') }
}

export function requestOf(method: string, params: readonly unknown[], id: number = 1): string {
  return JSON.stringify({ jsonrpc: '2.0', id, method, params })
}

export class BlobClient {
  readonly #address: string
  readonly #headers: Record<string, string>

  constructor(address: string, headers: Record<string, string> = {}) {
    this.#address = address
    this.#headers = headers
  }

  /** The result. Rejects with the error's text. */
  async call<T>(method: string, ...params: readonly unknown[]): Promise<T> {
    const headers = { 'content-type': 'application/json', ...this.#headers }
    const reply = await fetch(this.#address, { method: 'POST', headers, body: requestOf(method, params) })
    const { result, error } = (await reply.json()) as { result?: T; error?: { message: string } }
    if (error !== undefined) throw new Error(error.message)
    return result as T
  }
}

/** A WebSocket whose frames are read one by one. */
export class FrameSocket {
  readonly #socket: WebSocket
  readonly #frames: string[] = []
  #wake = () => {}

  private constructor(socket: WebSocket) {
    this.#socket = socket
    socket.onmessage = ({ data }) => {
      this.#frames.push(String(data))
      this.#wake()
    }
  }

  static async open(address: string): Promise<FrameSocket> {
    const socket = new WebSocket(address.replace('http', 'ws'))
    const frames = new FrameSocket(socket)
    await new Promise((resolve, reject) => {
      socket.onopen = resolve
      socket.onerror = () => reject(new Error('no WebSocket'))
    })
    return frames
  }

  send(text: string): void {
    this.#socket.send(text)
  }

  async next(): Promise<unknown> {
    return JSON.parse(await this.nextText())
  }

  async nextText(): Promise<string> {
    while (this.#frames.length === 0) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve
      })
    }
    const frame = this.#frames.shift()
    assert(frame !== undefined)
    return frame
  }

  close(): void {
    this.#socket.close()
  }
}

/** Posts a call with the headers that Java's `HttpClient` sends by default, and returns the response's body. */
export async function postOfferingHttp2(url: string, body: string): Promise<string> {
  const headers = { connection: 'Upgrade, HTTP2-Settings', upgrade: 'h2c', 'http2-settings': 'AAMAAABk' }
  const [response] = await once(request(url, { method: 'POST', agent: false, headers }).end(body), 'response')
  return text(response)
}
