// Tracks the node's listeners: its addresses for others, and the reason if one failed. libp2p tells nobody a public
// address until an outside service confirms it, which no node here offers. It also ignores a taken IPv6 port if IPv4
// works. So this file records the listeners of the TCP transport and asks them.
import { networkInterfaces } from 'node:os'
import type { Listener } from '@libp2p/interface'
import { tcp } from '@libp2p/tcp'
import type { Multiaddr } from '@multiformats/multiaddr'
import { NetworkError } from '../errors.ts'

type CreateTcp = ReturnType<typeof tcp>

/** System errors for an address that does not belong to this machine. */
const notHereCodes = ['EADDRNOTAVAIL', 'EAFNOSUPPORT']

export class Listening {
  readonly #listeners = new Set<Listener>()
  readonly #failures = new Map<string, unknown>()
  #hasListened = false

  /** TCP in the form that `createLibp2p` takes. */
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

  /** Reason why the node does not listen on all configured addresses; undefined if it does. A missing IPv6 is no
   *  failure if IPv4 works, because published configs name both. */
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
  if (!address.startsWith('/ip6/') || !notHereCodes.includes(codeOf(error) ?? '')) return false
  const own = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? [])
  return own.every(({ family }) => family !== 'IPv6')
}

function codeOf(error: unknown): string | undefined {
  return error instanceof Error && 'code' in error && typeof error.code === 'string' ? error.code : undefined
}

function reasonOf(error: unknown): string {
  const code = codeOf(error)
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
      return code ?? (error instanceof Error ? error.message : String(error))
  }
}
