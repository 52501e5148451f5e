// Dials the peers that are due in the address book, and maintains the book: adds new addresses, loads it at startup
// and saves it after changes. address-book.ts schedules the dials, and peers.ts handles connected peers.
import { setMaxListeners } from 'node:events'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { names, type Resolution, withResolution } from '../../dns/index.ts'
import type { PeerId } from '../../../core/types/index.ts'
import type { Counters } from '../counters.ts'
import { messageOf } from '../errors.ts'
import type { KnownPeer, NetworkHandler } from '../ports.ts'
import type { Libp2pNode } from '../transport/libp2p.ts'
import type { PeerAccess } from './access.ts'
import {
  dnsNameOf,
  type PeerAddress,
  parseAddress,
  parseDnsaddr,
  type Scope,
  validIn,
} from '../../../state/home/peer-address.ts'
import type { AddressBook, DialTarget } from './address-book.ts'
import { type BootstrapLog, dialFailure } from './bootstrap-log.ts'
import { resolveDnsaddr } from './dnsaddr.ts'
import type { AddressOrigin } from './known-addresses.ts'
import type { PeerScores } from './peer-scores.ts'
import { Search } from './search.ts'

export interface DiallerOptions {
  readonly node: Pick<Libp2pNode, 'dial'>
  readonly book: AddressBook
  readonly peerScores: PeerScores
  readonly counters: Counters
  readonly self: PeerId
  readonly access: Pick<PeerAccess, 'allows' | 'listed' | 'isDenied' | 'isSearching' | 'found' | 'hosts'>
  /** Addresses of bootstrap peers and persistent peers. */
  readonly bootstrap: readonly string[]
  /** Whether peer exchange is on. If not, only the addresses above are used. */
  readonly hasPex: boolean
  readonly bootstrapLog: BootstrapLog
  readonly isValidator: (peer: PeerId) => boolean
  readonly handler: Pick<NetworkHandler, 'loadPeers' | 'savePeers' | 'log'>
  /** Monotonic clock, in milliseconds. */
  readonly now: () => number
}

export interface DialFailure {
  readonly peer: PeerId | undefined
  readonly address: string
  readonly reason: string
}

const saveEveryMs = 5_000
/** A `/dnsaddr/` name is re-resolved at this interval, or sooner while the node has no peers. */
const resolveEveryMs = 5 * 60_000
const resolveAloneEveryMs = 5_000
/** Maximum addresses accepted from one name. */
const resolvedMax = 256
/** A peer is reported after this many consecutive refusals. Fewer may just be restarts of the peer. */
const refusalsReported = 3
/** After this long without any peer, a permissioned node reports the bootstrap peers that its own access rules keep it
 *  from dialling. */
const aloneReportedMs = 3_000
/** Connect timeout, which starts once the host's name is resolved. A dial to an absent host uses all of it. */
const connectTimeoutMs = 4_000
/** Timeout for the handshake that follows. A busy process responds late, and a retry would add to its load. */
const handshakeTimeoutMs = 10_000
/** Each handshake costs both sides a few milliseconds of CPU time. On a small machine a hundred at once would all time
 *  out and retry, and the network would never form. So dials start a few per tick, one per tick while this process is
 *  lagging, and none while `handshakesMax` are in progress. */
const dialsPerTick = 4
const lateTickMs = 250
const handshakesMax = 32
/** A handshake that has stalled this long is not using CPU, and no longer counts towards the limit. */
const silentMs = 4_000

export class Dialler {
  readonly #options: DiallerOptions
  readonly #search: Search
  /** Addresses that are being dialled only to learn who is there. */
  readonly #probing = new Set<string>()
  #connected: ReadonlySet<PeerId> = new Set()
  readonly #running = new Set<DialTime>()
  #tickedAt = 0
  /** The last failed dial of each validator and bootstrap peer, by its key in the book. */
  readonly #failures = new Map<string, DialFailure>()
  /** Peers that keep refusing this node. */
  readonly #refusals = new Map<PeerId, DialFailure>()
  /** Configured addresses and those resolved from DNS, keyed by their text. */
  readonly #configured = new Map<string, PeerAddress>()
  #resolvedAt = Number.NEGATIVE_INFINITY
  #hadPeerAt = 0
  #isBookChanged = false
  #savedAt = 0
  #saving: Promise<void> = Promise.resolve()
  readonly #stopping = new AbortController()

  constructor(options: DiallerOptions) {
    this.#options = options
    const { book, isValidator } = options
    const ofValidators = () =>
      book
        .known()
        .flatMap(({ peer, addresses: [address] }) => (isValidator(peer) && address ? { peer, address } : []))
    this.#search = new Search({
      ...options,
      addresses: () => [...this.#configured.values(), ...ofValidators()],
    })
    // Every dial that waits for DNS adds a listener to this signal, so Node's warning about many listeners is turned
    // off.
    setMaxListeners(0, this.#stopping.signal)
  }

  /** Adds the bootstrap addresses and the saved ones to the book. */
  async start(): Promise<void> {
    const { book, bootstrap, hasPex, now } = this.#options
    for (const text of bootstrap) if (parseDnsaddr(text) === undefined) this.#configure(text)
    if (hasPex)
      for (const { peer, addresses } of await this.#loaded()) book.learn(peer, addresses, 'remembered')
    this.#savedAt = now()
    this.#hadPeerAt = now()
  }

  /** Resolves when pending changes have been handed to storage. */
  async stop(): Promise<void> {
    this.#stopping.abort()
    if (this.#isBookChanged) this.#save()
    await this.#saving
  }

  /** Adds a peer's addresses to the book, except those with a narrower scope than the connection that they arrived on.
   *  For example, a loopback address from a remote peer is ignored. */
  learn(
    peer: PeerId,
    advertised: { addresses: readonly string[]; scope: Scope; origin: AddressOrigin },
  ): void {
    const { book, hasPex } = this.#options
    if (hasPex && book.learn(peer, validIn(advertised.scope, advertised.addresses), advertised.origin))
      this.#isBookChanged = true
  }

  /** Call after the handshake of every dial. Returns false if the connection would only duplicate an open one. */
  answered(peer: PeerId, dialled: string): boolean {
    const { address = '', peer: expected } = parseAddress(dialled) ?? {}
    for (const [text, host] of this.#configured)
      if (host.peer === undefined && host.address === address) this.#options.access.hosts.set(text, peer)
    if (!this.#search.noteAnswer(address, peer)) return true
    if (this.#options.book.learn(peer, [address], 'worked')) this.#isBookChanged = true
    return expected !== undefined || !this.#probing.has(address) || !this.#connected.has(peer)
  }

  /** Call when a connection has ended, unless `refused` applies. */
  lost(peer: PeerId): void {
    this.#options.book.lost(peer)
    this.#refusals.delete(peer)
  }

  /** Call when a dialled peer closed the connection early. @param wasGreeted whether the peer had sent its status. */
  refused(peer: PeerId, wasGreeted: boolean): void {
    const { book, bootstrapLog, counters, self } = this.#options
    counters.add('dials_refused')
    const [address = ''] = book.addressesOf(peer)
    if (book.refused(peer) < refusalsReported || !this.#isWanted({ peer, address })) return
    const reason = wasGreeted
      ? `it disconnects after a few seconds, so it is probably full: ask its operator to raise maxPeers or to put ${self} on the allowlist`
      : `it closes the connection at once, so it may be full or permissioned: ask its operator to put ${self} on the allowlist`
    this.#refusals.set(peer, { peer, address, reason })
    if (this.#isRefusalRelevant(peer)) bootstrapLog.refused(peer, reason)
  }

  /** Dials due peers and periodically saves the book. Call several times per second. */
  tick(connected: ReadonlySet<PeerId>): void {
    const { book, peerScores, now } = this.#options
    this.#connected = connected
    if (connected.size > 0) this.#hadPeerAt = now()
    if (now() - this.#resolvedAt >= (connected.size > 0 ? resolveEveryMs : resolveAloneEveryMs))
      void this.#resolve()
    for (const { peer, reason } of this.#notAllowed()) this.#options.bootstrapLog.refused(peer, reason)
    for (const target of book.takeDue(connected, this.#dialsNow())) {
      if (target.peer !== undefined && peerScores.isBanned(target.peer)) book.dialled(target, 'skipped')
      else void this.#dial(target)
    }
    const address = this.#search.takeDue(connected)
    if (address !== undefined) void this.#probe(address)
    if (this.#isBookChanged && now() - this.#savedAt >= saveEveryMs) this.#save()
  }

  #configure(text: string): void {
    const { book, bootstrapLog, access } = this.#options
    const address = bootstrapLog.take(text)
    if (address === undefined) return
    this.#configured.set(text, address)
    if (address.peer !== undefined) access.hosts.set(text, address.peer)
    book.addBootstrap(address)
  }

  async #resolve(): Promise<void> {
    const { bootstrap, now } = this.#options
    this.#resolvedAt = Number.POSITIVE_INFINITY
    const dnsaddrs = new Set(bootstrap.filter((text) => parseDnsaddr(text) !== undefined))
    const resolved = await Promise.all([...dnsaddrs].map((dnsaddr) => this.#configureFrom(dnsaddr)))
    const current = new Set([...bootstrap, ...resolved.flat()])
    for (const [text, address] of this.#configured) if (!current.has(text)) this.#unconfigure(text, address)
    this.#resolvedAt = now()
  }

  /** Adds the addresses of a `/dnsaddr/` name to the book, and returns them. */
  async #configureFrom(dnsaddr: string): Promise<string[]> {
    const { bootstrapLog, self } = this.#options
    try {
      const found = await resolveDnsaddr(dnsaddr)
      if (found.length === 0)
        throw new Error('it has no TXT record in DNS of the form dnsaddr=/ip4/…/tcp/…/p2p/…')
      const texts = found
        .flatMap(({ address, peer }) => (peer === self ? [] : `${address}/p2p/${peer}`))
        .slice(0, resolvedMax)
      for (const text of texts) if (!this.#configured.has(text)) this.#configure(text)
      return texts
    } catch (error) {
      bootstrapLog.unresolved(dnsaddr, messageOf(error))
      return []
    }
  }

  /** Call when DNS no longer lists an address. */
  #unconfigure(text: string, removed: PeerAddress): void {
    const { book, bootstrapLog, access } = this.#options
    this.#configured.delete(text)
    access.hosts.delete(text)
    const isSame = ({ address, peer = removed.peer }: PeerAddress) =>
      address === removed.address && peer === removed.peer
    if (removed.peer === undefined || [...this.#configured.values()].some(isSame)) return
    book.removeBootstrap(removed.peer, removed.address)
    bootstrapLog.forget(removed)
    this.#failures.delete(removed.peer)
    this.#isBookChanged = true
  }

  /** While this permissioned node has no peers: the bootstrap peers that it is not allowed to dial. */
  #notAllowed(): (DialFailure & { readonly peer: PeerId })[] {
    const { access, now } = this.#options
    if (now() - this.#hadPeerAt < aloneReportedMs) return []
    return [...this.#configured.values()].flatMap(({ peer, address }) => {
      if (peer === undefined || access.allows(peer)) return []
      const reason = access.isDenied(peer)
        ? "it is on this node's denylist"
        : `it is not a validator that this node knows; to join through it, put ${peer} on the allowlist`
      return [{ peer, address, reason }]
    })
  }

  /** Whether a peer's refusal is worth reporting. A follower needs only one peer that accepts it. */
  #isRefusalRelevant(peer: PeerId): boolean {
    const { self, isValidator, access } = this.#options
    return isValidator(self) || access.listed.has(peer) || [...this.#connected].every((each) => each === peer)
  }

  #dialsNow(): number {
    const now = this.#options.now()
    const isLate = now - this.#tickedAt > lateTickMs
    this.#tickedAt = now
    const handshakes = [...this.#running].filter(({ handshakeAt }) => now - handshakeAt < silentMs)
    if (handshakes.length >= handshakesMax) return 0
    return isLate ? 1 : dialsPerTick
  }

  async #dial(target: DialTarget): Promise<void> {
    const { counters, now } = this.#options
    const { signal } = this.#stopping
    counters.add('dials')
    const startedAt = now()
    const name = dnsNameOf(target.address)
    let resolution: Resolution = {}
    try {
      if (name !== undefined)
        resolution = await names.resolve(name, { isLearned: !this.#isConfigured(target.address), signal })
      signal.throwIfAborted()
      await this.#connect(target)
    } catch (error) {
      if (signal.aborted) this.#options.book.dialled(target, 'skipped')
      else
        this.#onFailed(target, { error, reason: withResolution(dialFailure(error), resolution), startedAt })
    }
  }

  /** Dials whichever peer is at an address. */
  async #probe(address: string): Promise<void> {
    const { node, handler, now } = this.#options
    const { signal } = this.#stopping
    const name = dnsNameOf(address)
    this.#probing.add(address)
    try {
      if (name !== undefined) await names.resolve(name, { isLearned: !this.#isConfigured(address), signal })
      signal.throwIfAborted()
      const time = new DialTime(now)
      await node.dial(multiaddr(address), time).finally(() => time.end())
    } catch (error) {
      handler.log.debug({ address, error: messageOf(error) }, 'found no new validator')
    } finally {
      this.#probing.delete(address)
    }
  }

  async #connect(target: DialTarget): Promise<void> {
    const { node, book, bootstrapLog, now } = this.#options
    const time = new DialTime(now)
    this.#running.add(time)
    try {
      const connection = await node.dial(multiaddrOf(target), time)
      const peer = connection.remotePeer.toString() as PeerId
      bootstrapLog.answered(target, peer)
      const address = parseAddress(connection.remoteAddr.toString())?.address
      const where = connection.direction === 'outbound' && address !== undefined ? { address } : {}
      book.dialled(target, { peer, ...where })
      this.#failures.delete(target.key)
      this.#isBookChanged = true
    } finally {
      time.end()
      this.#running.delete(time)
    }
  }

  #onFailed(
    target: DialTarget,
    {
      error,
      reason,
      startedAt,
    }: { readonly error: unknown; readonly reason: string; readonly startedAt: number },
  ): void {
    const { book, bootstrapLog, handler, counters } = this.#options
    const { key, peer, address } = target
    handler.log.debug({ peer: peer ?? key, address, error: messageOf(error) }, 'dial failed')
    counters.add('dials_failed')
    if (peer === undefined && isOfSelf(error)) {
      book.forget(key)
      bootstrapLog.pointsToSelf(address)
      return
    }
    book.dialled(target, 'failed')
    if (peer !== undefined) this.#refusals.delete(peer)
    if (this.#isWanted(target)) this.#failures.set(key, { peer, address, reason })
    // The peer may have connected inbound in the meantime.
    if (peer === undefined || !this.#connected.has(peer)) bootstrapLog.failed(target, { reason, startedAt })
  }

  /** The peers that are running, but keep closing this node's connections. */
  get refusers(): readonly PeerId[] {
    return [...this.#refusals.keys()].filter((peer) => !this.#connected.has(peer))
  }

  /** Validators, listed peers and bootstrap peers that are not connected, with the reason. */
  get failures(): readonly DialFailure[] {
    const { access } = this.#options
    const refusals = [...this.#refusals].flatMap(([peer, failure]) =>
      this.#isRefusalRelevant(peer) ? [failure] : [],
    )
    const failures = [...this.#failures.values(), ...refusals].filter(
      ({ peer }) => peer === undefined || (!this.#connected.has(peer) && access.allows(peer)),
    )
    return [...failures, ...this.#notAllowed()]
  }

  #isWanted({ peer, address }: PeerAddress): boolean {
    const { isValidator, access } = this.#options
    if (peer !== undefined && (isValidator(peer) || access.listed.has(peer))) return true
    return this.#isConfigured(address)
  }

  #isConfigured(address: string): boolean {
    return [...this.#configured.values()].some((each) => each.address === address)
  }

  async #loaded(): Promise<readonly KnownPeer[]> {
    const { handler } = this.#options
    try {
      return await handler.loadPeers()
    } catch (error) {
      // Losing the saved peers is harmless, because the node rediscovers them through its bootstrap peers.
      handler.log.warn({ error: messageOf(error) }, 'known peers could not be read')
      return []
    }
  }

  #save(): void {
    const { book, handler, now } = this.#options
    this.#isBookChanged = false
    this.#savedAt = now()
    this.#saving = handler.savePeers(book.known()).catch((error: unknown) => {
      handler.log.warn({ error: messageOf(error) }, 'known peers could not be saved')
    })
  }
}

/** The timeouts of one dial. This object is passed to libp2p as the dial options. */
class DialTime {
  readonly #controller = new AbortController()
  #timer = this.#endAfter(connectTimeoutMs)
  readonly #now: () => number
  handshakeAt = Number.NEGATIVE_INFINITY
  /** A field rather than a getter, because libp2p copies the options object, which would drop a getter of the class. */
  readonly signal = this.#controller.signal

  constructor(now: () => number) {
    this.#now = now
  }

  readonly onProgress = ({ type }: { readonly type: string }): void => {
    if (type !== 'upgrader:encrypt-outbound-connection') return
    this.handshakeAt = this.#now()
    clearTimeout(this.#timer)
    this.#timer = this.#endAfter(handshakeTimeoutMs)
  }

  end(): void {
    clearTimeout(this.#timer)
  }

  #endAfter(ms: number): NodeJS.Timeout {
    return setTimeout(() => this.#controller.abort(new Error(`timeout after ${ms} ms`)), ms)
  }
}

function multiaddrOf({ address, peer }: DialTarget): Multiaddr {
  return multiaddr(peer === undefined ? address : `${address}/p2p/${peer}`)
}

/** Whether an address without a peer id turned out to be this node's own. */
function isOfSelf(error: unknown): boolean {
  return error instanceof Error && error.name === 'InvalidPeerIdError'
}
