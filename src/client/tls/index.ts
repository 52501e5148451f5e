// `diseq/tls`: client certificates, which Node's own fetch cannot present. Browsers use those that their user has
// installed.
import type { IncomingMessage } from 'node:http'
import { Agent, request } from 'node:https'
import { pipeline, Readable } from 'node:stream'
import { createSecureContext } from 'node:tls'
import { createGunzip } from 'node:zlib'

export interface ClientCertificate {
  /** The certificate chain, in PEM format. */
  readonly cert: string | Uint8Array
  /** Its unencrypted private key, in PEM format. */
  readonly key: string | Uint8Array
  /** The authorities that may sign the servers' certificates. Default: those that Node trusts. */
  readonly ca?: string | Uint8Array
}

/** Like `fetch`, send a `User-Agent`: web application firewalls block requests without one. */
const defaultHeaders = { 'accept-encoding': 'gzip', 'user-agent': 'diseq' }

/** A value for a client's `fetch` option that presents a certificate to https: nodes. It does not follow redirects.
 *  @throws Error if the certificate or the key is invalid, or they do not match. */
export function fetchWithCertificate({ cert, key, ca }: ClientCertificate): typeof globalThis.fetch {
  const pem = { cert: Buffer.from(cert), key: Buffer.from(key), ca: ca && Buffer.from(ca) }
  for (const [name, bytes] of Object.entries(pem))
    if (bytes?.length && !bytes.includes('-----BEGIN '))
      throw new Error(`${name} is not in PEM format; pass the contents of the file, not its path`)
  const agent = new Agent({ keepAlive: true, secureContext: createSecureContext(pem) })
  /** The pool of connections that the client last named for each origin. */
  const pools = new Map<string, unknown>()
  const plainFetch = globalThis.fetch
  return (input, init = {}) => {
    if (!/^https:/i.test(String(input))) return plainFetch(input, init)
    const { method = 'GET', body, signal, dispatcher } = init
    const { origin } = new URL(String(input))
    if ((pools.get(origin) ?? dispatcher) !== dispatcher) closeIdle(agent)
    pools.set(origin, dispatcher)
    const headers = { ...defaultHeaders, ...Object.fromEntries(new Headers(init.headers)) }
    return new Promise((resolve, reject) => {
      const sent = request(String(input), { agent, method, headers, ...(signal && { signal }) }, (reply) => {
        const { statusCode: status = 0, statusMessage: statusText = '' } = reply
        const isEmpty = [204, 205, 304].includes(status)
        const stream = isEmpty
          ? void reply.resume()
          : (Readable.toWeb(bodyOf(reply)) as ReadableStream<Uint8Array>)
        try {
          resolve(
            new Response(stream, { status, statusText, headers: reply.headers as Record<string, string> }),
          )
        } catch (error) {
          sent.destroy(error as Error)
          reject(error)
        }
      })
      sent.on('error', (error) => reject(signal?.aborted ? signal.reason : error)).end(body ?? undefined)
    })
  }
}

/** A client names a new pool when its connections may be dead (protocol CL3). */
function closeIdle({ freeSockets }: Agent): void {
  for (const socket of Object.values(freeSockets).flat()) socket?.destroy()
}

/** The decompressed body. Errors reach its reader. */
function bodyOf(reply: IncomingMessage): Readable {
  return reply.headers['content-encoding'] === 'gzip'
    ? pipeline(reply, createGunzip(), () => undefined)
    : reply
}
