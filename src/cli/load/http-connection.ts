// A minimal keep-alive HTTP/1.1 client with one request per connection at a time. The load generator shares the CPU
// with the system under test, and Node's own client costs five times as much per request.
import { connect, type Socket } from 'node:net'
import { type HttpReply, HttpReplyReader } from './http-reply.ts'

const replyTimeoutMs = 30_000

interface Waiting {
  readonly resolve: (reply: HttpReply) => void
  readonly reject: (error: Error) => void
}

class HttpConnection {
  readonly #address: URL
  readonly #headers: string
  #socket: Socket | undefined
  #reader = new HttpReplyReader()
  #waiting: Waiting | undefined

  constructor(address: string, authorization: string | undefined) {
    this.#address = new URL(address)
    const credentials = authorization === undefined ? '' : `authorization: ${authorization}\r\n`
    this.#headers = `host: ${this.#address.host}\r\n${credentials}`
  }

  /** Rejects if the connection fails or the request times out. The next request reconnects. */
  request(path: string, body: Buffer | undefined, contentType: string): Promise<HttpReply> {
    if (this.#waiting !== undefined) throw new Error('a request is already in progress on this connection')
    const head =
      body === undefined
        ? `GET ${path} HTTP/1.1\r\n${this.#headers}\r\n`
        : `POST ${path} HTTP/1.1\r\n${this.#headers}content-type: ${contentType}\r\ncontent-length: ${body.length}\r\n\r\n`
    return new Promise((resolve, reject) => {
      this.#waiting = { resolve, reject }
      const socket = this.#open()
      // A single write saves a system call and possibly a packet.
      socket.write(body === undefined ? head : Buffer.concat([Buffer.from(head), body]))
    })
  }

  close(): void {
    this.#socket?.destroy()
    this.#socket = undefined
  }

  #open(): Socket {
    if (this.#socket !== undefined) return this.#socket
    const { hostname, port } = this.#address
    const socket = connect({ host: hostname, port: Number(port || 80), noDelay: true })
    socket.setTimeout(replyTimeoutMs, () => {
      if (this.#waiting !== undefined) socket.destroy(new Error('request timed out'))
    })
    socket.on('data', (chunk: Buffer) => {
      try {
        this.#onData(chunk)
      } catch (error) {
        socket.destroy(error as Error)
      }
    })
    socket.on('error', (error) => this.#fail(socket, error))
    socket.on('close', () => this.#fail(socket, new Error('the connection was closed')))
    this.#socket = socket
    this.#reader = new HttpReplyReader()
    return socket
  }

  #fail(socket: Socket, error: Error): void {
    if (this.#socket !== socket) return
    this.#socket = undefined
    const waiting = this.#waiting
    this.#waiting = undefined
    waiting?.reject(error)
  }

  #onData(chunk: Buffer): void {
    const reply = this.#reader.take(chunk)
    if (reply === undefined) return
    const waiting = this.#waiting
    this.#waiting = undefined
    waiting?.resolve(reply)
  }
}

/** A connection pool for one address, with one connection per concurrent request. */
export class HttpPool {
  readonly #address: string
  readonly #authorization: string | undefined
  readonly #idle: HttpConnection[] = []
  readonly #all = new Set<HttpConnection>()

  constructor(address: string, authorization?: string) {
    this.#address = address
    this.#authorization = authorization
  }

  async request(path: string, body?: Buffer, contentType = 'application/json'): Promise<HttpReply> {
    const connection = this.#idle.pop() ?? new HttpConnection(this.#address, this.#authorization)
    this.#all.add(connection)
    try {
      return await connection.request(path, body, contentType)
    } finally {
      this.#idle.push(connection)
    }
  }

  close(): void {
    for (const connection of this.#all) connection.close()
  }
}
