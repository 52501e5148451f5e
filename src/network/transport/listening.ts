// Tracks the node's TCP listeners: the addresses to advertise, and why a listener failed. libp2p does not advertise a
// public address until an external service confirms it, which no DISEQ node offers. It also ignores an IPv6 port in
// use if IPv4 works. So this file queries the transport's listeners directly.
import { networkInterfaces } from 'node:os'
import type { Listener } from '@libp2p/interface'
import { tcp } from '@libp2p/tcp'
import type { Multiaddr } from '@multiformats/multiaddr'
import { errorCode, errorMessage } from '../../util/errors.ts'
import { NetworkError } from '../errors.ts'

type CreateTcp = ReturnType<typeof tcp>

/** System errors for an address that does not belong to this machine. */
const nonLocalCodes = ['EADDRNOTAVAIL', 'EAFNOSUPPORT']

export class Listening {
  readonly #listeners = new Set<Listener>()
  readonly #failures = new Map<string, unknown>()
  #hasListened = false

  /** The TCP transport factory for `createLibp2p`. */
  transport(): CreateTcp {
    const create = tcp()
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
  const own = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? [])
  return own.every(({ family }) => family !== 'IPv6')
}

function reasonOf(error: unknown): string {
  const code = errorCode(error)
  switch (code) {
    case 'EADDRINUSE':
      return 'address already in use; choose another port, or stop the program that is using it'
    case 'EACCES':
      return 'permission denied; choose a port above 1023'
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
