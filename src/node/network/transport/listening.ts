// Tracks the node's TCP listeners: the addresses to advertise, and why a listener failed. libp2p does not advertise a
// public address until an external service confirms it, which no DISEQ node offers. It also ignores an IPv6 port in
// use if IPv4 works. So this file queries the transport's listeners directly.
import type { Server } from 'node:net'
import { networkInterfaces } from 'node:os'
import type { Listener } from '@libp2p/interface'
import { tcp } from '@libp2p/tcp'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { names } from '../../dns/index.ts'
import { errorCode, errorMessage, lowPortRefusal } from '../../../util/errors.ts'
import { NetworkError } from '../errors.ts'

type CreateTcp = ReturnType<typeof tcp>

/** System errors for an address that does not belong to this machine. */
const nonLocalCodes = ['EADDRNOTAVAIL', 'EAFNOSUPPORT']
const loopbackOfWildcard: Readonly<Record<string, string>> = {
  '/ip4/0.0.0.0': '/ip4/127.0.0.1',
  '/ip6/::': '/ip6/::1',
}

export class Listening {
  readonly #listeners = new Set<Listener>()
  readonly #failures = new Map<string, unknown>()
  #hasListened = false
  #hasWildcard = false

  /** The TCP transport factory for `createLibp2p`. */
  transport(): CreateTcp {
    // The library passes these options on to `net.connect`, although its types list only some of them.
    const dialOpts = { noDelay: true, lookup: names.lookup }
    const create = tcp({ dialOpts })
    return (components) => {
      const transport = create(components)
      const createListener = transport.createListener.bind(transport)
      transport.createListener = (options) => this.#noted(createListener(options))
      return transport
    }
  }

  /** Addresses of this machine at which the node can be reached now. Interfaces may change while it runs. */
  addresses(): Multiaddr[] {
    const all = [...this.#listeners].flatMap((listener) => listener.getAddrs())
    return [...new Map(all.map((address) => [address.toString(), address])).values()]
  }

  /** Whether the node listens on all interfaces but cannot list them, and so advertises only loopback addresses. */
  get lacksInterfaces(): boolean {
    return this.#hasWildcard && interfaceFamilies() === undefined
  }

  /** Why the node is not listening on all configured addresses; undefined if it is. Missing IPv6 support is not a
   *  failure if IPv4 works, because published configs list both. */
  failure(): NetworkError | undefined {
    const all = [...this.#failures]
    const serious = all.filter(([address, error]) => !isWithoutIpv6(address, error))
    const [first] = serious.length > 0 || this.#hasListened ? serious : all
    if (first === undefined) return undefined
    const [address, error] = first
    return new NetworkError({ code: 'cannot-listen', address, reason: reasonOf(error) }, error)
  }

  #noted(listener: Listener): Listener {
    const listen = listener.listen.bind(listener)
    listener.listen = async (address) => {
      this.#failures.delete(address.toString())
      const loopback = loopbackOfWildcard[address.toString().split('/tcp/')[0] ?? '']
      if (loopback !== undefined) fallBackTo(loopback, listener)
      this.#hasWildcard ||= loopback !== undefined
      try {
        await listen(address)
        this.#listeners.add(listener)
        this.#hasListened = true
      } catch (error) {
        this.#failures.set(address.toString(), error)
        throw error
      }
    }
    listener.addEventListener('close', () => this.#listeners.delete(listener))
    return listener
  }
}

function isWithoutIpv6(address: string, error: unknown): boolean {
  if (!address.startsWith('/ip6/') || !nonLocalCodes.includes(errorCode(error) ?? '')) return false
  return interfaceFamilies()?.includes('IPv6') !== true
}

/** Undefined if the interfaces cannot be listed, as in a sandbox without netlink sockets. */
function interfaceFamilies(): string[] | undefined {
  try {
    return Object.values(networkInterfaces()).flatMap((addresses = []) =>
      addresses.map(({ family }) => family),
    )
  } catch {
    return undefined
  }
}

/** The library throws if it cannot list the interfaces behind a wildcard. The loopback address still gives peers the
 *  port, which they try at the host that they see this node connect from (likeliest.ts). */
function fallBackTo(loopback: string, listener: Listener): void {
  const { server } = listener as { server?: Server }
  if (server === undefined) throw new Error('the listener has no server: see listening.ts')
  const getAddrs = listener.getAddrs.bind(listener)
  listener.getAddrs = () => {
    try {
      return getAddrs()
    } catch {
      const bound = server.address()
      return typeof bound === 'object' && bound !== null ? [multiaddr(`${loopback}/tcp/${bound.port}`)] : []
    }
  }
}

function reasonOf(error: unknown): string {
  const code = errorCode(error)
  switch (code) {
    case 'EADDRINUSE':
      return 'address already in use; choose another port, or stop the program that is using it'
    case 'EACCES':
      return lowPortRefusal
    case 'EADDRNOTAVAIL':
    case 'EAFNOSUPPORT':
      return 'address not available on this machine; use a local one, or /ip4/0.0.0.0 for all'
    case 'ENOTFOUND':
    case 'EAI_AGAIN':
      return 'this name does not resolve; use an address of this machine'
    default:
      return code ?? errorMessage(error)
  }
}
