// Sends HTTP requests on one connection without waiting for their responses, so that a server receives them together.
import { connect, type Socket } from 'node:net'

export interface PipelinedResponse {
  readonly status: number
  readonly body: string
}

/** The text of a POST. @param headers further lines, each ending in CRLF. */
export function postText(path: string, body: unknown, headers = ''): string {
  const text = typeof body === 'string' ? body : JSON.stringify(body)
  const head = `POST ${path} HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\n${headers}`
  return `${head}content-length: ${Buffer.byteLength(text)}\r\n\r\n${text}`
}

export class Pipeline {
  readonly #socket: Socket
  readonly #waiting: PromiseWithResolvers<PipelinedResponse>[] = []
  #unread = ''

  constructor(port: number) {
    this.#socket = connect(port, '127.0.0.1').setEncoding('latin1')
    this.#socket.on('data', (text: string) => this.#read(text))
    // `close` follows every error.
    this.#socket.on('error', () => undefined)
    this.#socket.on('close', () => {
      for (const { reject } of this.#waiting.splice(0)) reject(new Error('the connection has closed'))
    })
  }

  /** Rejects if the connection closes before the last response. */
  send(requests: readonly string[]): Promise<PipelinedResponse[]> {
    const responses = requests.map(() => Promise.withResolvers<PipelinedResponse>())
    this.#waiting.push(...responses)
    this.#socket.write(requests.join(''))
    return Promise.all(responses.map(({ promise }) => promise))
  }

  close(): void {
    this.#socket.destroy()
  }

  #read(text: string): void {
    this.#unread += text
    for (;;) {
      const bodyAt = this.#unread.indexOf('\r\n\r\n') + 4
      const end = bodyAt + Number(/content-length: (\d+)/i.exec(this.#unread.slice(0, bodyAt))?.[1])
      if (!(end <= this.#unread.length)) return
      const status = Number(this.#unread.split(' ', 2)[1])
      this.#waiting.shift()?.resolve({ status, body: this.#unread.slice(bodyAt, end) })
      this.#unread = this.#unread.slice(end)
    }
  }
}
