// A token that may change while the client runs. The client and the nodes never learn of a new token at the same moment,
// so a refused request is repeated with the other one.
import { ClientError } from './errors.ts'

/** Returns the present token. If it fails or returns none, as while a file is being rewritten, the last one is used. */
export type TokenSource = () => string | undefined | Promise<string | undefined>

/** The Authorization header for a token; undefined if it is empty. @throws TypeError, which does not quote it. */
export function bearerOf(url: string, pasted: string | undefined): string | undefined {
  const token = String(pasted ?? '').trim()
  // fetch would quote an invalid header value in its error.
  if (/[^!-~]/.test(token)) throw new TypeError(`${url}: the token contains whitespace or non-ASCII text`)
  return token === '' ? undefined : `Bearer ${token}`
}

export class RotatingToken {
  readonly #url: string
  readonly #source: TokenSource
  #latest: string | undefined
  /** The last header with which a request succeeded. */
  #accepted: string | undefined

  constructor(url: string, source: TokenSource) {
    this.#url = url
    this.#source = source
  }

  /** Sends with the present token. After a 401 it tries the one that worked last, which the node may still expect, and
   *  then the present one again, since either side may have changed meanwhile. @throws ClientError if the source has
   *  only ever failed. */
  async request(send: (authorization: string | undefined) => Promise<Response>): Promise<Response> {
    let authorization = await this.#read()
    let response = await send(authorization)
    for (const next of [() => this.#accepted, () => this.#read()]) {
      const other = response.status === 401 ? await next() : undefined
      if (other === undefined || other === authorization) continue
      await response.body?.cancel()
      authorization = other
      response = await send(authorization)
    }
    if (response.ok) this.#accepted = authorization
    return response
  }

  async #read(): Promise<string | undefined> {
    const node = this.#url
    try {
      this.#latest = bearerOf(node, await this.#source()) ?? this.#latest
    } catch (cause) {
      const why = cause instanceof Error ? cause.message.replace(`${node}: `, '') : 'its function failed'
      if (this.#latest === undefined)
        throw new ClientError('unreachable', `${node}: cannot get its token: ${why}`, { node, cause })
    }
    return this.#latest
  }
}
