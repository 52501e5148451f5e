// The address book: stores known peers and their addresses, and schedules dials with exponential backoff. dialler.ts
// does the dialling. Validators, listed peers and bootstrap peers are retried forever; others are dropped after
// repeated failures.
import type { PeerId } from '../../../core/types/index.ts'
import type { KnownPeer } from '../ports.ts'
import type { PeerAccess } from './access.ts'
import { type PeerAddress, parseAddress } from '../../../state/home/peer-address.ts'
import { type AddressOrigin, KnownAddresses } from './known-addresses.ts'

export interface AddressBookOptions {
  readonly self: PeerId
  /** Validators are retried forever. The set may change at any time. */
  readonly isValidator: (peer: PeerId) => boolean
  readonly access: Pick<PeerAccess, 'allows' | 'listed'>
  readonly redialMinMs: number
  readonly redialMaxMs: number
  /** Untrusted peers are dialled only while fewer than this many peers are connected. */
  readonly wantedPeers: number
  /** Monotonic clock, in milliseconds. */
  readonly now: () => number
  /** Returns a random number in [0, 1). */
  readonly random: () => number
}

/** A peer to dial now, and its address. */
export interface DialTarget {
  readonly key: string
  readonly peer?: PeerId
  readonly address: string
}

/** Capacity of the book. Untrusted peers never evict validators or bootstrap peers. */
const entriesMax = 1_000
/** Maximum concurrent dials. Most wait for hosts that never respond, and cost only a socket each. A hundred dead
 *  validators must not delay a live one. */
export const dialsMax = 100
/** An untrusted peer is removed after this many failures. */
const untrustedFailuresMax = 8
/** When two validators disconnect, the one with the smaller id redials first and the other waits this much longer, to
 *  avoid duplicate connections. */
const dialYieldMs = 700

interface Entry {
  /** The peer id, or the address of a bootstrap peer with an unknown id. */
  readonly key: string
  readonly peer?: PeerId
  isBootstrap: boolean
  readonly addresses: KnownAddresses
  /** Failed rounds since the last stable connection. A round fails if none of the peer's addresses responds, or if the
   *  peer refuses this node. */
  failures: number
  /** Consecutive connections that the peer accepted and closed early, because it is full or permissioned. */
  refusals: number
  notBefore: number
  /** End of the cooldown after this node has deliberately disconnected the peer. It is separate from `notBefore`,
   *  which the disconnect event resets. */
  cooldownUntil: number
  isDialling: boolean
}

export class AddressBook {
  readonly #options: AddressBookOptions
  /** In order of insertion. */
  readonly #entries = new Map<string, Entry>()

  constructor(options: AddressBookOptions) {
    this.#options = options
  }

  /** Adds a bootstrap address, with or without a peer id. */
  addBootstrap({ address, peer }: PeerAddress): void {
    if (peer === this.#options.self) return
    this.#entryOf(peer ?? address, { peer, isBootstrap: true })?.addresses.learn([address], 'configured')
  }

  /** Removes a bootstrap address. If it was the peer's last one, the peer is treated like any discovered peer from now
   *  on. */
  removeBootstrap(peer: PeerId, address: string): void {
    const entry = this.#entries.get(peer)
    if (entry === undefined) return
    entry.isBootstrap = entry.addresses.unconfigure(address)
    if (entry.addresses.all().length === 0) this.#entries.delete(peer)
  }

  /** Adds addresses of a peer, the most likely first. @returns whether any was new. */
  learn(peer: PeerId, addresses: readonly string[], origin: AddressOrigin): boolean {
    if (peer === this.#options.self) return false
    const parsed = addresses.flatMap((text) => parseAddress(text) ?? [])
    const usable = parsed.filter((known) => known.peer === undefined || known.peer === peer)
    if (usable.length === 0) return false
    const entry = this.#entryOf(peer, { peer, isBootstrap: false, isFromPex: origin === 'pex' })
    const texts = usable.map(({ address }) => address)
    return entry?.addresses.learn(texts, origin) ?? false
  }

  /** Up to `max` peers to dial now. Each counts as in progress until `dialled` is called. Ordered by fewest failures,
   *  then longest wait. */
  takeDue(connected: ReadonlySet<PeerId>, max = dialsMax): DialTarget[] {
    const now = this.#options.now()
    const all = [...this.#entries.values()]
    const dialling = all.filter(({ isDialling }) => isDialling)
    const due = all
      .filter((entry) => !entry.isDialling && this.#dueAt(entry, connected.size) <= now)
      .filter(({ peer }) => peer === undefined || this.#isMissing(peer, connected))
      .sort((one, other) => one.failures - other.failures || one.notBefore - other.notBefore)
    const untrustedDialled = dialling.filter((entry) => !this.#isPermanent(entry)).length
    const untrustedMax = Math.max(0, this.#options.wantedPeers - connected.size - untrustedDialled)
    const permanent = due.filter((entry) => this.#isPermanent(entry))
    const untrusted = due.filter((entry) => !this.#isPermanent(entry)).slice(0, untrustedMax)
    const targets: DialTarget[] = []
    for (const entry of [...permanent, ...untrusted]) {
      if (targets.length >= max || dialling.length + targets.length >= dialsMax) break
      const { key, peer, addresses } = entry
      const address = addresses.next()
      if (address === undefined) continue
      entry.isDialling = true
      targets.push({ key, address, ...(peer === undefined ? {} : { peer }) })
    }
    return targets
  }

  /** Call when a dial ends. On success, `peer` and `address` identify who responded and where. On failure the peer's
   *  next address is due immediately; after the last one, backoff applies. `skipped`: no dial was attempted. */
  dialled(
    { key, address: dialledAddress }: DialTarget,
    result: { readonly peer: PeerId; readonly address?: string } | 'failed' | 'skipped',
  ): void {
    const entry = this.#entries.get(key)
    if (entry === undefined) return
    entry.isDialling = false
    if (result === 'skipped') {
      entry.cooldownUntil = this.#options.now() + this.#options.redialMinMs
      return
    }
    if (result === 'failed') {
      entry.refusals = 0
      if (!entry.addresses.failed(dialledAddress)) {
        entry.notBefore = this.#options.now()
        return
      }
      this.#backOff(entry)
      return
    }
    // The peer may still refuse this node, so keep its failure count until the connection proves stable.
    entry.notBefore = Math.max(entry.notBefore, this.#options.now() + this.#options.redialMinMs)
    entry.addresses.newRound()
    if (entry.peer === undefined) this.#nameBootstrap(entry, result.peer)
    if (result.address !== undefined) this.learn(result.peer, [result.address], 'worked')
  }

  /** Call when a connection is lost. The peer is redialled soon. */
  lost(peer: PeerId): void {
    const entry = this.#entries.get(peer)
    if (entry === undefined) return
    entry.failures = 0
    entry.refusals = 0
    entry.addresses.newRound()
    entry.notBefore = this.#options.now() + this.#waitMs(entry)
  }

  /** Call instead of `lost` when a dialled peer closed the connection early. It counts as a failed dial.
   *  @returns the number of consecutive refusals. */
  refused(peer: PeerId): number {
    const entry = this.#entries.get(peer)
    if (entry === undefined) return 0
    entry.refusals += 1
    this.#backOff(entry)
    return entry.refusals
  }

  /** Whether a bootstrap peer is no longer needed, because this follower has enough other peers, including a validator.
   *  Disconnecting then frees a slot there for the next new node. */
  isSpare(peer: PeerId, others: ReadonlySet<PeerId>): boolean {
    const { self, isValidator, access, wantedPeers } = this.#options
    if (this.#entries.get(peer)?.isBootstrap !== true || isValidator(self)) return false
    if (isValidator(peer) || access.listed.has(peer)) return false
    return others.size >= wantedPeers && [...others].some(isValidator)
  }

  /** Removes a peer. It is not dialled again unless its address is rediscovered. */
  forget(key: string): void {
    this.#entries.delete(key)
  }

  /** Call after deliberately disconnecting a peer, to suspend dials to it for a while. */
  rest(peer: PeerId, durationMs: number): void {
    const entry = this.#entries.get(peer)
    if (entry !== undefined) entry.cooldownUntil = this.#options.now() + durationMs
  }

  /** All peers with all their addresses, to be saved for the next start. Validators come first, and each peer's most
   *  reliable addresses come first. */
  known(): KnownPeer[] {
    return this.#listed((addresses) => addresses.all())
  }

  /** Peers with a reliable address, suitable for peer exchange. */
  reliable(): KnownPeer[] {
    return this.#listed((addresses) => addresses.reliable())
  }

  addressesOf(peer: PeerId): string[] {
    return this.#entries.get(peer)?.addresses.all() ?? []
  }

  #listed(addressesOf: (known: KnownAddresses) => string[]): KnownPeer[] {
    const peers = [...this.#entries.values()].flatMap(({ peer, addresses }) => {
      const listed = addressesOf(addresses)
      return peer === undefined || listed.length === 0 ? [] : [{ peer, addresses: listed }]
    })
    const isValidator = ({ peer }: KnownPeer) => this.#options.isValidator(peer)
    return [...peers.filter(isValidator), ...peers.filter((peer) => !isValidator(peer))]
  }

  #isMissing(peer: PeerId, connected: ReadonlySet<PeerId>): boolean {
    return !connected.has(peer) && this.#options.access.allows(peer) && !this.isSpare(peer, connected)
  }

  /** The more peers a follower has, the longer it backs off from one that keeps refusing it. Hundreds of followers
   *  would otherwise exhaust a full validator's handshake budget. */
  #dueAt({ peer, notBefore, cooldownUntil, refusals }: Entry, peerCount: number): number {
    const { self, isValidator, access, redialMaxMs } = this.#options
    const backsOff = refusals >= 2 && !isValidator(self) && peer !== undefined && !access.listed.has(peer)
    return Math.max(cooldownUntil, notBefore + (backsOff ? peerCount * redialMaxMs : 0))
  }

  #backOff(entry: Entry): void {
    entry.failures += 1
    if (!this.#isPermanent(entry) && entry.failures >= untrustedFailuresMax) this.#entries.delete(entry.key)
    entry.notBefore = this.#options.now() + this.#waitMs(entry)
  }

  /** Exponential backoff from 0.3 s to 10 s, with 25 % jitter. For an unreachable validator, listed peer or bootstrap
   *  peer the maximum is 5 s, because the chain may be waiting for this connection. */
  #waitMs(entry: Entry): number {
    const { failures, refusals, peer } = entry
    const { redialMinMs, redialMaxMs, random } = this.#options
    const maxMs = refusals === 0 && this.#isPermanent(entry) ? redialMaxMs / 2 : redialMaxMs
    const baseMs = Math.min(maxMs, redialMinMs * 2 ** Math.max(0, failures - 1))
    return baseMs * (0.75 + 0.25 * random()) + (failures === 0 && this.#waitsFor(peer) ? dialYieldMs : 0)
  }

  /** Whether both nodes are validators and the other one dials first. */
  #waitsFor(peer: PeerId | undefined): boolean {
    const { self, isValidator } = this.#options
    return peer !== undefined && isValidator(self) && isValidator(peer) && self > peer
  }

  /** Call when the id of a bootstrap peer configured by address alone becomes known. */
  #nameBootstrap(entry: Entry, peer: PeerId): void {
    this.#entries.delete(entry.key)
    this.#entryOf(peer, { peer, isBootstrap: true })?.addresses.learn(entry.addresses.all(), 'configured')
  }

  #entryOf(
    key: string,
    made: { peer: PeerId | undefined; isBootstrap: boolean; isFromPex?: boolean },
  ): Entry | undefined {
    const known = this.#entries.get(key)
    if (known !== undefined && (known.isBootstrap || !made.isBootstrap)) return known
    const isFull = known === undefined && this.#entries.size >= entriesMax
    if (isFull && !this.#makeRoom(made.isFromPex === true && !this.#isPermanent(made))) return undefined
    const entry: Entry = {
      key,
      ...(made.peer === undefined ? {} : { peer: made.peer }),
      isBootstrap: made.isBootstrap,
      addresses: known?.addresses ?? new KnownAddresses(),
      failures: 0,
      refusals: 0,
      notBefore: known?.notBefore ?? this.#options.now() + (this.#waitsFor(made.peer) ? dialYieldMs : 0),
      cooldownUntil: known?.cooldownUntil ?? 0,
      isDialling: known?.isDialling ?? false,
    }
    this.#entries.set(key, entry)
    return entry
  }

  #isPermanent({ isBootstrap, peer }: { isBootstrap: boolean; peer?: PeerId | undefined }): boolean {
    const { isValidator, access } = this.#options
    return isBootstrap || (peer !== undefined && (isValidator(peer) || access.listed.has(peer)))
  }

  /** Evicts an untrusted peer: preferably one known only from peer exchange, and then the one with the most failures.
   *  @param isForPex whether the new peer is known only from peer exchange. It then evicts no peer with a reliable
   *  address.
   *  @returns whether a peer was evicted. */
  #makeRoom(isForPex: boolean): boolean {
    let worst: Entry | undefined
    for (const entry of this.#entries.values()) {
      if (this.#isPermanent(entry) || entry.isDialling) continue
      if (isForPex && entry.addresses.reliable().length > 0) continue
      if (worst === undefined || evictionRank(entry) > evictionRank(worst)) worst = entry
    }
    if (worst === undefined) return false
    this.#entries.delete(worst.key)
    return true
  }
}

function evictionRank({ addresses, failures }: Entry): number {
  return failures + (addresses.reliable().length === 0 ? untrustedFailuresMax : 0)
}
