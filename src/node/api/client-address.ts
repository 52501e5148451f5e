// Determines a request's client address. Behind a reverse proxy, every connection comes from the proxy and the client
// is in X-Forwarded-For, to which each proxy appends the address that it saw. Only entries added by trusted proxies
// are used.
import { BlockList, isIP } from 'node:net'
import { BoundedMap } from '../../util/bounded-map.ts'
import { memoizeLast } from '../../util/memoize-last.ts'

/** The headers that reverse proxies add. */
const proxyHeaders = [
  'x-forwarded-for',
  'x-forwarded-proto',
  'x-forwarded-host',
  'x-real-ip',
  'forwarded',
  'via',
]

/** Names that no outsider can register: those without a dot, such as a container's, and reserved domains. */
const privateName = /^([\w-]+|localhost\.(localdomain)?)$|\.(localhost|internal)$/

export interface RequestOrigin {
  /** The connection's remote address. */
  readonly peer: string
  readonly headers: Readonly<Record<string, string | string[] | undefined>>
  readonly httpVersion: string
}

/** What follows from a connection's remote address alone. */
interface Peer {
  readonly address: string
  readonly isTrusted: boolean
  /** Whether the operator needs advice if it turns out to be a proxy that is not trusted. */
  readonly isOfThisSite: boolean
}

const cachedPeersMax = 1_000

export class ClientAddresses {
  /** By remote address. Parsing one and searching the proxies would otherwise be the largest cost of admitting a request. */
  readonly #peers = new BoundedMap<string, Peer>(cachedPeersMax)
  readonly #proxies = new BlockList()
  /** Trust every direct peer as a proxy, and use the client address that it reports. */
  readonly #isAnyPeerTrusted: boolean

  /** @param trusted addresses and CIDR ranges of proxies, or true to trust every direct peer. */
  constructor(trusted: boolean | string | readonly string[]) {
    const ranges = typeof trusted === 'boolean' ? [] : [trusted].flat()
    this.#isAnyPeerTrusted = trusted === true || ranges.some((range) => /\/0+$/.test(range))
    for (const range of ranges) {
      const [address = '', prefix] = range.split('/')
      const plain = plainAddress(address) ?? ''
      const family = isIP(plain) === 4 ? 'ipv4' : 'ipv6'
      // The prefix length of an IPv4-mapped IPv6 range includes the 96 leading bits.
      const bits =
        prefix === undefined ? undefined : Number(prefix) - (isIP(address) === isIP(plain) ? 0 : 96)
      if (bits === undefined) this.#proxies.addAddress(plain, family)
      else if (bits > 0) this.#proxies.addSubnet(plain, bits, family)
    }
  }

  /** The client's address: the last hop that is not a trusted proxy. */
  of({ peer, headers }: RequestOrigin): string {
    let { address, isTrusted } = this.peerOf(peer)
    if (!isTrusted) return address
    const hops = String(headers['x-forwarded-for'] ?? '').split(',')
    while (isTrusted) {
      const next = plainAddress(hops.pop() ?? '')
      if (next === undefined) break
      address = next
      isTrusted = this.#isProxy(address)
    }
    return address
  }

  /** Returns a one-sentence hint for the operator if the request came through a proxy that hides its clients. */
  adviceOn(origin: RequestOrigin): string | undefined {
    const { address: peer, isTrusted, isOfThisSite } = this.peerOf(origin.peer)
    if (isTrusted ? origin.headers['x-forwarded-for'] !== undefined : !isOfThisSite) return undefined
    // By default, neither nginx nor HAProxy adds a header. nginx uses HTTP/1.0 upstream, and HAProxy passes on the site's name.
    const isProxied =
      proxyHeaders.some((name) => origin.headers[name] !== undefined) ||
      (origin.httpVersion === '1.0' && isLoopback(peer)) ||
      ((isTrusted || isLoopback(peer)) && isForeignHost(origin.headers.host?.toString()))
    if (!isProxied) return undefined
    const effect = isLoopback(peer) ? 'does not apply to its clients' : 'treats all of its clients as one'
    const remedy = isTrusted
      ? 'configure the proxy to send X-Forwarded-For'
      : `set trustedProxies to [${peer}] and configure the proxy to send X-Forwarded-For`
    return `requests are arriving through a reverse proxy at ${peer}, and the rate limit ${effect}: ${remedy} (docs/run/behind-a-proxy.md)`
  }

  /** @param remote a connection's remote address. */
  peerOf(remote: string): Peer {
    const known = this.#peers.get(remote)
    if (known !== undefined) return known
    const address = plainAddress(remote) ?? remote
    const isTrusted = this.#isAnyPeerTrusted || this.#isProxy(address)
    const peer = { address, isTrusted, isOfThisSite: isOfThisSite(address) }
    this.#peers.set(remote, peer)
    return peer
  }

  #isProxy(address: string): boolean {
    const family = isIP(address)
    return family !== 0 && this.#proxies.check(address, family === 4 ? 'ipv4' : 'ipv6')
  }
}

/** Whether text is a loopback address. A DNS name such as `127.example.com` is not. */
export function isLoopback(address: string): boolean {
  return address === '::1' || /^(::ffff:)?127(\.\d+){3}$/.test(address)
}

/** Whether a Host header has a name that anybody could have pointed at this machine. */
export const isForeignHost = memoizeLast((host: string | undefined = 'localhost'): boolean => {
  const name = host.toLowerCase().replace(/:\d*$/, '')
  return !privateName.test(name) && isIP(name.replace(/^\[(.*)\]$/, '$1')) === 0
})

/** Whether an address is loopback or private, as that of an operator's own proxy would be. A request with proxy headers
 *  from any other address could come from a client posing as a proxy. */
function isOfThisSite(address: string): boolean {
  return isLoopback(address) || /^(10\.|192\.168\.|172\.(1[6-9]|2\d|3[01])\.|f[cd]|fe80:)/i.test(address)
}

/** Normalizes an address as written by proxies: with a port, bracketed, quoted or IPv4-mapped. */
function plainAddress(text: string): string | undefined {
  const bare = text.trim().replaceAll('"', '')
  const inner = /^\[([^\]]*)\](?::\d+)?$/.exec(bare)?.[1] ?? /^([\d.]+):\d+$/.exec(bare)?.[1] ?? bare
  const address = inner.replace(/%.*$/, '').replace(/^::ffff:(?=[\d.]+$)/i, '')
  return isIP(address) === 0 ? undefined : address.toLowerCase()
}
