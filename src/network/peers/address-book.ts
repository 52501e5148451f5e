// Keeps known peers and their addresses, and decides when to dial which. dialler.ts does the dialling. Validators,
// listed peers and bootstrap peers are tried for ever, others only as long as it seems worthwhile.
import type { PeerId } from '../../types/index.ts'
import type { KnownPeer } from '../ports.ts'
import type { PeerAccess } from './access.ts'
import { type PeerAddress, parseAddress } from './address.ts'
import { type AddressOrigin, KnownAddresses } from './known-addresses.ts'

export interface AddressBookOptions {
  readonly self: PeerId
  /** Validators are tried for ever. Who is one may change at any time. */
  readonly isValidator: (peer: PeerId) => boolean
  readonly access: Pick<PeerAccess, 'allows' | 'listed'>
  readonly redialMinMs: number
  readonly redialMaxMs: number
  /** Strangers are dialled only while fewer peers than this are connected. */
  readonly wantedPeers: number
  /** Milliseconds of a monotonic clock. */
  readonly now: () => number
  /** Random numbers from 0 to below 1. */
  readonly random: () => number
}

/** A peer to dial now, and its address. */
export interface DialTarget {
  readonly key: string
  readonly peer?: PeerId
  readonly address: string
}

/** Most peers in the book. Strangers never replace validators and bootstrap peers. */
const entriesMax = 1_000
/** Most dials at once. Most of them wait for hosts that never answer, at the cost of a socket each. A hundred dead
 *  validators must not delay a live one. */
export const dialsMax = 100
/** A stranger is forgotten after this many failures. */
const untrustedFailuresMax = 8
/** When two validators lose each other, the one with the smaller id dials at once and the other waits this much longer,
 *  so that they do not open two connections. */
const politeWaitMs = 700

interface Entry {
  /** The peer id, or the address of a bootstrap peer with an unknown id. */
  readonly key: string
  readonly peer?: PeerId
  readonly isBootstrap: boolean
  readonly addresses: KnownAddresses
  /** Rounds in which no address of it answered or it refused this node, since the last lasting connection. */
  failures: number
  /** Connections in a row that it accepted and ended early, because it is full or permissioned. */
  refusals: number
  notBefore: number
  /** End of a rest after a disconnection on purpose. The loss of the connection, noticed later, does not shorten it. */
  restsUntil: number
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

  /** Adds addresses of a peer, the most likely first. @returns whether any was new. */
  learn(peer: PeerId, addresses: readonly string[], origin: AddressOrigin): boolean {
    if (peer === this.#options.self) return false
    const parsed = addresses.flatMap((text) => parseAddress(text) ?? [])
    const usable = parsed.filter((known) => known.peer === undefined || known.peer === peer)
    if (usable.length === 0) return false
    const entry = this.#entryOf(peer, { peer, isBootstrap: false, isHearsay: origin === 'hearsay' })
    const texts = usable.map(({ address }) => address)
    return entry?.addresses.learn(texts, origin) ?? false
  }

  /** At most `max` peers to dial now. Each counts as being dialled until `dialled` is called. Peers with the fewest
   *  failures come first, then those that have waited longest. */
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

  /** Call at the end of a dial. After a success, `peer` and `address` say who answered where. After a failure the
   *  peer's next address is due at once, and after the last one the peer rests. `skipped`: nobody dialled. */
  dialled(
    { key, address: dialledAddress }: DialTarget,
    result: { readonly peer: PeerId; readonly address?: string } | 'failed' | 'skipped',
  ): void {
    const entry = this.#entries.get(key)
    if (entry === undefined) return
    entry.isDialling = false
    if (result === 'skipped') {
      entry.restsUntil = this.#options.now() + this.#options.redialMinMs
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
    // The peer may yet refuse this node, so its failures count until the connection has lasted.
    entry.notBefore = Math.max(entry.notBefore, this.#options.now() + this.#options.redialMinMs)
    entry.addresses.newRound()
    if (entry.peer === undefined) this.#nameBootstrap(entry, result.peer)
    if (result.address !== undefined) this.learn(result.peer, [result.address], 'worked')
  }

  /** Call when a connection is lost. The peer is dialled again soon. */
  lost(peer: PeerId): void {
    const entry = this.#entries.get(peer)
    if (entry === undefined) return
    entry.failures = 0
    entry.refusals = 0
    entry.addresses.newRound()
    entry.notBefore = this.#options.now() + this.#waitMs(entry)
  }

  /** Call instead of `lost` when a peer that this node dialled ended the connection early. It counts as a failed dial.
   *  @returns how often that has happened in a row. */
  refused(peer: PeerId): number {
    const entry = this.#entries.get(peer)
    if (entry === undefined) return 0
    entry.refusals += 1
    this.#backOff(entry)
    return entry.refusals
  }

  /** Whether a peer only served to join the network, which a follower has done once it has enough other peers and a
   *  validator among them. Its slot there is then better left to the next new node. */
  isSpare(peer: PeerId, others: ReadonlySet<PeerId>): boolean {
    const { self, isValidator, access, wantedPeers } = this.#options
    if (this.#entries.get(peer)?.isBootstrap !== true || isValidator(self)) return false
    if (isValidator(peer) || access.listed.has(peer)) return false
    return others.size >= wantedPeers && [...others].some(isValidator)
  }

  /** Removes a peer. It is dialled again only if its address is learnt again. */
  forget(key: string): void {
    this.#entries.delete(key)
  }

  /** Call when a peer was disconnected on purpose, so that it is not dialled for some time. */
  rest(peer: PeerId, durationMs: number): void {
    const entry = this.#entries.get(peer)
    if (entry !== undefined) entry.restsUntil = this.#options.now() + durationMs
  }

  /** Peers for other nodes and for the next start. Reliable addresses and validators come first. */
  known(): KnownPeer[] {
    return this.#listed((addresses) => addresses.all())
  }

  /** Peers with a reliable address, which are worth telling others. */
  sure(): KnownPeer[] {
    return this.#listed((addresses) => addresses.sure())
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

  /** The more peers a follower has, the longer it leaves alone one that keeps refusing it. Hundreds of followers would
   *  otherwise use up the handshakes of a full validator. */
  #dueAt({ peer, notBefore, restsUntil, refusals }: Entry, peerCount: number): number {
    const { self, isValidator, access, redialMaxMs } = this.#options
    const isPatient = refusals >= 2 && !isValidator(self) && peer !== undefined && !access.listed.has(peer)
    return Math.max(restsUntil, notBefore + (isPatient ? peerCount * redialMaxMs : 0))
  }

  #backOff(entry: Entry): void {
    entry.failures += 1
    if (!this.#isPermanent(entry) && entry.failures >= untrustedFailuresMax) this.#entries.delete(entry.key)
    entry.notBefore = this.#options.now() + this.#waitMs(entry)
  }

  /** 0.3 s, doubled with every failure up to 10 s, with a random quarter. */
  #waitMs({ failures, peer }: Entry): number {
    const { redialMinMs, redialMaxMs, random } = this.#options
    const baseMs = Math.min(redialMaxMs, redialMinMs * 2 ** Math.max(0, failures - 1))
    return baseMs * (0.75 + 0.25 * random()) + (failures === 0 && this.#waitsFor(peer) ? politeWaitMs : 0)
  }

  /** Whether the other one of two validators dials first. */
  #waitsFor(peer: PeerId | undefined): boolean {
    const { self, isValidator } = this.#options
    return peer !== undefined && isValidator(self) && isValidator(peer) && self > peer
  }

  /** Call when the id of a bootstrap peer that was known only by its address became known. */
  #nameBootstrap(entry: Entry, peer: PeerId): void {
    this.#entries.delete(entry.key)
    this.#entryOf(peer, { peer, isBootstrap: true })?.addresses.learn(entry.addresses.all(), 'configured')
  }

  #entryOf(
    key: string,
    made: { peer: PeerId | undefined; isBootstrap: boolean; isHearsay?: boolean },
  ): Entry | undefined {
    const known = this.#entries.get(key)
    if (known !== undefined && (known.isBootstrap || !made.isBootstrap)) return known
    const isFull = known === undefined && this.#entries.size >= entriesMax
    if (isFull && !this.#makeRoom(made.isHearsay === true && !this.#isPermanent(made))) return undefined
    const entry: Entry = {
      key,
      ...(made.peer === undefined ? {} : { peer: made.peer }),
      isBootstrap: made.isBootstrap,
      addresses: known?.addresses ?? new KnownAddresses(),
      failures: 0,
      refusals: 0,
      notBefore: known?.notBefore ?? this.#options.now() + (this.#waitsFor(made.peer) ? politeWaitMs : 0),
      restsUntil: known?.restsUntil ?? 0,
      isDialling: known?.isDialling ?? false,
    }
    this.#entries.set(key, entry)
    return entry
  }

  #isPermanent({ isBootstrap, peer }: { isBootstrap: boolean; peer?: PeerId | undefined }): boolean {
    const { isValidator, access } = this.#options
    return isBootstrap || (peer !== undefined && (isValidator(peer) || access.listed.has(peer)))
  }

  /** Removes a stranger that is known only from others, or failed most often.
   *  @param isForHearsay the new peer is also known only from others, so better known ones stay. */
  #makeRoom(isForHearsay: boolean): boolean {
    let worst: Entry | undefined
    for (const entry of this.#entries.values()) {
      if (this.#isPermanent(entry) || entry.isDialling) continue
      if (isForHearsay && entry.addresses.sure().length > 0) continue
      if (worst === undefined || badness(entry) > badness(worst)) worst = entry
    }
    if (worst === undefined) return false
    this.#entries.delete(worst.key)
    return true
  }
}

function badness({ addresses, failures }: Entry): number {
  return failures + (addresses.sure().length === 0 ? untrustedFailuresMax : 0)
}
