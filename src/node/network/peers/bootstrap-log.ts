// Logs which bootstrap addresses fail and why, because a new node cannot join without one. Each reason is logged once
// per outage, after a grace period for nodes that start at the same time.
import { NameError } from '../../dns/index.ts'
import type { PeerId } from '../../../core/types/index.ts'
import type { NetworkLogger } from '../ports.ts'
import { type PeerAddress, parseAddress } from '../../../state/home/peer-address.ts'

interface Configured {
  readonly address: string
  /** The peer id: from the configured address, or learned when a peer responded there. */
  peer: PeerId | undefined
  failingSince: number | undefined
  readonly loggedReasons: Set<string>
}

export interface BootstrapLogOptions {
  readonly self: PeerId
  readonly log: NetworkLogger
  /** Monotonic clock, in milliseconds. */
  readonly now: () => number
}

/** Grace period for a peer that starts at the same time as this node. */
const graceMs = 2_000

export class BootstrapLog {
  readonly #options: BootstrapLogOptions
  #configured: Configured[] = []
  readonly #unresolved = new Map<string, Configured>()

  constructor(options: BootstrapLogOptions) {
    this.#options = options
  }

  /** Registers a configured address. @returns the address if it can be dialled; otherwise the reason is logged. */
  take(text: string): PeerAddress | undefined {
    const { self, log } = this.#options
    const parsed = parseAddress(text)
    if (parsed === undefined) {
      const reason = 'expected a host and TCP port, such as /ip4/192.0.2.1/tcp/9080/p2p/12D3KooW…'
      log.warn({ address: text, reason }, 'invalid bootstrap address')
      return undefined
    }
    if (parsed.peer === self) {
      this.pointsToSelf(text)
      return undefined
    }
    const { address, peer } = parsed
    const isTwice = this.#configured.some((known) => known.address === address && known.peer === peer)
    if (!isTwice) this.#configured.push({ address, peer, failingSince: undefined, loggedReasons: new Set() })
    return parsed
  }

  forget({ address, peer }: PeerAddress): void {
    this.#configured = this.#configured.filter((known) => known.address !== address || known.peer !== peer)
  }

  /** Call when an address led back to this node, which is normal if all nodes share one list. */
  pointsToSelf(address: string): void {
    this.#options.log.info({ address }, 'ignoring a bootstrap address that points to this node')
  }

  /** Call when a peer answered a dial. */
  answered(dialled: PeerAddress, peer: PeerId): void {
    for (const known of this.#at(dialled)) known.peer = peer
  }

  /** Call when a dial failed.
   *  @param failure.startedAt when the dial started. The grace period counts from then, so a dial that times out is
   *  logged at once. */
  failed(dialled: PeerAddress, failure: { readonly reason: string; readonly startedAt: number }): void {
    const now = this.#options.now()
    for (const known of this.#at(dialled)) {
      known.failingSince ??= failure.startedAt
      if (now - known.failingSince >= graceMs) this.#notify(known, failure.reason)
    }
  }

  /** Call when a peer responded but is unusable. @returns whether it is a bootstrap peer, in which case the reason was
   *  logged. */
  refused(peer: PeerId, reason: string): boolean {
    const known = this.#configured.filter((each) => each.peer === peer)
    for (const each of known) this.#notify(each, reason)
    return known.length > 0
  }

  /** Call when a `/dnsaddr/` address resolved to no peers. */
  unresolved(address: string, reason: string): void {
    const known = this.#unresolved.get(address) ?? {
      address,
      peer: undefined,
      failingSince: 0,
      loggedReasons: new Set(),
    }
    this.#unresolved.set(address, known)
    this.#notify(known, reason)
  }

  /** Call when a connected peer belongs to this chain. */
  joined(peer: PeerId): void {
    for (const known of this.#configured) {
      if (known.peer !== peer) continue
      if (known.loggedReasons.size > 0)
        this.#options.log.info({ address: known.address, peer }, 'connected to bootstrap peer')
      known.failingSince = undefined
      known.loggedReasons.clear()
    }
  }

  #at({ address, peer }: PeerAddress): Configured[] {
    return this.#configured.filter(
      (known) => known.address === address && (known.peer === undefined || known.peer === peer),
    )
  }

  #notify({ address, peer, loggedReasons }: Configured, reason: string): void {
    if (loggedReasons.has(reason)) return
    loggedReasons.add(reason)
    const who = peer === undefined ? {} : { peer }
    this.#options.log.warn({ address, ...who, reason }, 'cannot connect to bootstrap peer')
  }
}

/** Human-readable reason for a failed dial. The library reports some causes only as text. */
export function dialFailure(error: unknown): string {
  if (error instanceof NameError) return error.message
  const { code, message = '' } = (error ?? {}) as Partial<NodeJS.ErrnoException>
  const other = /identity key (\w+) does not match|connected to (\w+)/.exec(message)
  if (other !== null)
    return `peer id mismatch: found ${other[1] ?? other[2]}; correct the address or its peer id`
  if (/timeout|timed out|aborted/i.test(message)) return 'no response; check the address and any firewalls'
  switch (code) {
    case 'ECONNREFUSED':
      return 'connection refused; check that the node is running and that this is its p2p port'
    case 'EHOSTUNREACH':
    case 'ENETUNREACH':
    case 'EADDRNOTAVAIL':
      return 'no route to host'
    case 'ETIMEDOUT':
      return 'no response; check the address and any firewalls'
    case 'ECONNRESET':
      return notJoined
    default:
      return error instanceof Error && error.name === 'EncryptionFailedError' ? notJoined : message
  }
}

const notJoined = 'another program responds at this address, or the node is not accepting connections'
