// Keeps web pages of other sites away from a node that relies on being reachable only from its own machine. A page gets to
// loopback in two ways: its author points the page's own name at 127.0.0.1 (DNS rebinding), which the Host header shows, or it
// sends a POST that needs no CORS preflight, which the Origin header shows.
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { type ClientAddresses, isForeignHost, isLoopback } from './client-address.ts'

/** `auto`: only if the server listens on loopback. */
export type HostCheck = 'auto' | 'on' | 'off'

/** The types that a page may send to another origin without a preflight. */
const formType = /^\s*($|text\/plain|application\/x-www-form-urlencoded|multipart\/form-data)/i

export class HostGuard {
  readonly #check: HostCheck
  readonly #proxies: Pick<ClientAddresses, 'peerOf'>
  readonly #server: { address(): AddressInfo | string | null }
  #isOnLoopback: boolean | undefined

  constructor(
    check: HostCheck,
    proxies: Pick<ClientAddresses, 'peerOf'>,
    server: { address(): AddressInfo | string | null },
  ) {
    this.#check = check
    this.#proxies = proxies
    this.#server = server
  }

  /** One sentence on why the request is refused; undefined if it may pass. */
  refusalOf({ headers, socket }: IncomingMessage): string | undefined {
    if (!this.#isOn || !isForeignHost(headers.host)) return undefined
    const { address, isTrusted } = this.#proxies.peerOf(socket.remoteAddress ?? '')
    if (isTrusted) return undefined
    return `This node serves only its own machine, but the request names another host; if it comes through a reverse proxy, add ${address} to the node's trustedProxies.`
  }

  get #isOn(): boolean {
    if (this.#check !== 'auto') return this.#check === 'on'
    if (this.#isOnLoopback === undefined) {
      const bound = this.#server.address() as AddressInfo | null
      if (bound !== null) this.#isOnLoopback = isLoopback(bound.address)
    }
    return this.#isOnLoopback === true
  }
}

/** Whether a browser has sent a POST for a page of another origin without asking first. */
export function isCrossOriginForm(headers: IncomingHttpHeaders, corsOrigins: readonly string[]): boolean {
  const { origin, host } = headers
  if (origin === undefined || corsOrigins.includes('*') || corsOrigins.includes(origin)) return false
  const isOwnPage = headers['sec-fetch-site'] === 'same-origin' || origin.replace(/^https?:\/\//, '') === host
  return !isOwnPage && formType.test(headers['content-type'] ?? '')
}
