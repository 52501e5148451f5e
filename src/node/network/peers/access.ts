// Peer access control: which peers this node may connect to, and which are exempt from its resource limits (protocol
// §4, C1 to C3, C7, C9, C10, C13 and C14).
import {
  admitsEntry,
  type Owner,
  type OwnerState,
  restrictsReading,
  splitEntry,
} from '../../../state/accounts/index.ts'
import type { RecordedKeys } from '../../../state/membership/denials.ts'
import type { Height, PeerId, TimeMs } from '../../../core/types/index.ts'
import type { Guards, NetworkSets, PeerPolicy } from '../ports.ts'
import { parseAddress } from '../../../state/home/peer-address.ts'
import { type Confirmation, outgoingGraceMs } from './confirmation.ts'
import { Denials } from './denials.ts'

type Sets = Pick<NetworkSets, 'newest' | 'members' | 'validatorPeers' | 'isRecentMember' | 'succession'>
type Confirming = Pick<Confirmation, 'confirms' | 'confirmsSet' | 'isInDoubt'>

export class PeerAccess {
  /** The peers that answered at the addresses that search.ts has tried. */
  readonly found = new Map<string, PeerId>()
  /** The peer at each bootstrap or persistent address, as far as the dialler knows it. */
  readonly hosts = new Map<string, PeerId>()
  readonly denials: Denials
  readonly #policy: PeerPolicy
  readonly #sets: Sets
  readonly #wallClock: () => TimeMs
  readonly #confirmation: Confirming | undefined
  readonly #persistent: readonly string[]
  readonly #private: ReadonlySet<string>
  #allowlist: readonly string[] = []
  #denylist: readonly string[] = []
  #recorded: RecordedKeys = {}
  /** Of the allowlist's entries. An owner also applies to the peer's entries in the other lists. */
  #owners: ReadonlyMap<PeerId, Owner> = new Map()
  readonly #listed = new Set<PeerId>()
  readonly #named = new Set<PeerId>()
  /** Listed peers that get messages only while the newest set is confirmed. */
  readonly #dependent = new Set<PeerId>()
  /** Final height that each connected peer last reported. */
  readonly #heights = new Map<PeerId, Height>()
  #isInherited: boolean

  /** @param confirmation undefined if every connected peer may read and write. */
  constructor(policy: PeerPolicy, sets: Sets, wallClock: () => TimeMs, confirmation?: Confirming) {
    this.denials = new Denials(policy, sets)
    this.#policy = policy
    this.#sets = sets
    this.#wallClock = wallClock
    this.#confirmation = confirmation
    this.#persistent = (policy.persistentPeers ?? []).flatMap((address) => parseAddress(address)?.peer ?? [])
    this.#private = new Set(policy.privatePeerIds)
    this.#isInherited = policy.inheritance?.saved === true
    this.update(policy.allowlist, policy.denylist, policy.recordedKeys)
  }

  get isPermissioned(): boolean {
    const { isPermissioned = false, isPermissionedByAccounts, accounts } = this.#policy
    const file = isPermissionedByAccounts ? accounts?.file : undefined
    return isPermissioned || this.#isInherited || (file !== undefined && restrictsReading(file))
  }

  /** Makes a follower no more open than the peers from which it has its blocks. Returns whether that has changed it.
   *  @param claims those of the connected peers. */
  inherit(claims: ReadonlyMap<PeerId, Guards>): boolean {
    const { self, inheritance } = this.#policy
    const { newest } = this.#sets.validatorPeers
    // A validator may need unlisted peers to reach a quorum, so no peer's word closes it.
    if (inheritance === undefined || (!this.#isInherited && newest.has(self as PeerId))) return false
    const says = (isPermissioned: boolean) => (peer: PeerId) =>
      claims.get(peer)?.isPermissioned === isPermissioned
    // Anybody can have the blocks from an open validator. An open follower proves nothing: it may have them from this node.
    const isPublic = newest.values().some(says(false))
    const isInherited =
      !isPublic && (this.#isInherited || [...this.hosts.values(), ...newest].some(says(true)))
    if (isInherited === this.#isInherited) return false
    this.#isInherited = isInherited
    inheritance.save(isInherited)
    return true
  }

  get guards(): Guards {
    const { accounts, isClosed = false } = this.#policy
    return { isPermissioned: this.isPermissioned, hasAccounts: accounts?.file !== undefined, isClosed }
  }

  /** Peers that a list or a signed request admits. Both sets are updated in place. */
  get listed(): ReadonlySet<PeerId> {
    return this.#listed
  }

  /** Listed peers, and those with an account. */
  get named(): ReadonlySet<PeerId> {
    return this.#named
  }

  /** The operator's lists, by the names of their options. The allowlist's entries include their owners. */
  get lists(): Readonly<
    Record<'denylist' | 'allowlist' | 'persistentPeers' | 'privatePeerIds', readonly string[]>
  > {
    return {
      denylist: [...this.denials.keys],
      allowlist: this.#allowlist,
      persistentPeers: this.#persistent,
      privatePeerIds: [...this.#private],
    }
  }

  /** Call when the lists, the accounts or `stamp` have changed. Returns the peers that have lost their place. */
  update(allowlist = this.#allowlist, denylist = this.#denylist, recorded = this.#recorded): PeerId[] {
    const [wasNamed, wasDenied] = [[...this.#named], this.denials.keys]
    this.#allowlist = allowlist
    this.#denylist = denylist
    this.#recorded = recorded
    this.denials.update(denylist, recorded, this.isPermissioned)
    const entries = allowlist.map(splitEntry)
    this.#owners = new Map(entries.flatMap(({ peer, owner }) => (owner === undefined ? [] : [[peer, owner]])))
    for (const peers of [this.#listed, this.#named, this.#dependent]) peers.clear()
    for (const peer of [...entries.map(({ peer }) => peer), ...this.#persistent, ...this.#private])
      this.#list(peer as PeerId)
    for (const peer of this.#admittedIncoming.difference(this.#listed)) {
      this.#listed.add(peer)
      this.#dependent.add(peer)
    }
    for (const peer of this.#listed) this.#named.add(peer)
    for (const peer of this.#policy.accounts?.peers.keys() ?? [])
      if (this.hasAccount(peer)) this.#named.add(peer)
    const affected = new Set([...wasNamed, ...this.denials.keys.difference(wasDenied)])
    return [...affected].filter((peer) => !this.isKnown(peer))
  }

  /** Lists a peer of the operator's lists, unless something keeps it out. */
  #list(peer: PeerId): void {
    // A validator's key is its own owner, until it leaves or is replaced.
    const isOwnOwner = this.#policy.isClosed && this.#sets.validatorPeers.newest.has(peer)
    const owner = this.ownerOf(peer) ?? (isOwnOwner ? peer : undefined)
    if (this.#isBarred(peer) || !(this.#mayConnect(owner) || this.#relaysLastVotes(peer))) return
    this.#listed.add(peer)
    if (owner !== undefined && owner !== 'self') this.#dependent.add(peer)
  }

  get #admittedIncoming(): Set<PeerId> {
    const { open, requests = [] } = this.#policy.incoming ?? {}
    const denied = new Set(requests.flatMap((request) => this.denials.deniedIn(request)))
    return new Set(open?.keys()).difference(denied)
  }

  /** An outgoing validator may reach this node only through its sentry, and the chain may need its votes up to its last block. */
  #relaysLastVotes(peer: PeerId): boolean {
    const key = this.#sets.succession.operators.get(this.ownerOf(peer) as PeerId)?.validator.peerId
    if (key === undefined || this.isDenied(key)) return false
    return this.#persistent.includes(peer) && this.#sets.validatorPeers.next.has(key)
  }

  /** Whether the peer is denied, or a restore has brought its entry back. */
  #isBarred(peer: PeerId): boolean {
    return this.isDenied(peer) || this.#policy.accounts?.held.has(peer) === true
  }

  /** Changes whenever the chain, an announcement or the time has changed whom the lists admit. */
  get stamp(): string {
    const { succession, validatorPeers } = this.#sets
    const versions = [succession.version, validatorPeers.next.size, this.denials.revision]
    return [...versions, this.#isSetConfirmed, ...this.#admittedIncoming].join()
  }

  /** The owner that the allowlist names for a peer. */
  ownerOf(peer: PeerId): Owner | undefined {
    return this.#owners.get(peer)
  }

  stateOfOwner(owner: Owner | undefined): OwnerState {
    const state = this.#stateInNewestSet(owner)
    return state === 'validator' && !this.#isSetConfirmed ? 'unconfirmed' : state
  }

  #stateInNewestSet(owner: Owner | undefined): OwnerState {
    // On a closed node, an entry without an owner could outlast the removal of the company that uses it.
    if (owner === undefined) return this.#policy.isClosed ? 'unknown' : 'self'
    if (owner === 'self') return 'self'
    const operator = this.#sets.succession.operators.get(owner)
    if (operator?.state !== 'current') return operator?.state ?? 'unknown'
    return this.isDenied(operator.validator.peerId) ? 'denied' : 'validator'
  }

  /** Whether this closed node looks for validators that it does not know yet. */
  get isSearching(): boolean {
    return this.#confirmation?.isInDoubt === true
  }

  isDenied(peer: PeerId): boolean {
    return this.denials.keys.has(peer)
  }

  /** Whether this node may be connected to the peer. A delegation does not count, because it arrives over a
   *  connection. */
  allows(peer: PeerId): boolean {
    if (this.isDenied(peer)) return false
    if (!this.isPermissioned || this.hasAccount(peer) || this.#isCurrent(peer)) return true
    if (this.#mayBeSuccessor(peer)) return true
    if (this.#sets.validatorPeers.next.has(peer) && !this.#isSuperseded()) return true
    return this.graceEndOf(peer) !== undefined
  }

  /** When a former validator's grace period ends; undefined if it has none. */
  graceEndOf(peer: PeerId): TimeMs | undefined {
    const end =
      (this.#sets.validatorPeers.lastBlockTimes.get(peer) ?? Number.NEGATIVE_INFINITY) + outgoingGraceMs
    return this.#wallClock() >= end || this.isDenied(peer) ? undefined : end
  }

  /** Whether this node gives the peer no batch or final block, and takes no batch from it. */
  withholdsFrom(peer: PeerId): boolean {
    // A removed validator's own peers stay connected, because its sentries may still have to relay its last votes.
    if (this.#policy.accounts?.isOutgoing && this.#isOwn(peer)) return true
    if (!this.isUnconfirmed(peer)) return false
    const owner = this.#policy.accounts?.peers.get(peer)?.owner
    return !this.hasAccount(peer) || !admitsEntry(this.stateOfOwner(owner))
  }

  /** Whether only this node's operator answers for the peer. Where entries need no owner, one without any is the operator's, except
   *  a persistent peer: that may be a sentry, through which a removed validator hands over its messages. */
  #isOwn(peer: PeerId): boolean {
    if (!this.#named.has(peer) || this.#sets.members.has(peer)) return false
    const owner = this.ownerOf(peer) ?? this.#policy.accounts?.peers.get(peer)?.owner
    return owner === undefined ? !this.#persistent.includes(peer) : owner === 'self'
  }

  /** Whether the peer lacks a validator's rights to messages, even if a set that this node knows names it. */
  isUnconfirmed(peer: PeerId): boolean {
    if (this.isDenied(peer)) return true
    if (this.#confirmation === undefined) return false
    if (this.listed.has(peer) && (!this.#dependent.has(peer) || this.#isSetConfirmed)) return false
    return !this.#confirmation.confirms(peer)
  }

  /** Whether the peer is neither trusted nor in a former validator's grace period. The registry keeps a validator's node key
   *  after it has left, so being there proves nothing. */
  isOutsider(peer: PeerId): boolean {
    return !this.isTrusted(peer) && this.graceEndOf(peer) === undefined
  }

  /** Whether the peer is exempt from quotas and from the budgets that untrusted peers share. */
  isTrusted(peer: PeerId): boolean {
    return this.listed.has(peer) || (this.#sets.isRecentMember(peer) && !this.isDenied(peer))
  }

  hasAccount(peer: PeerId): boolean {
    const account = this.#policy.accounts?.peers.get(peer)
    return account !== undefined && !this.#isBarred(peer) && this.#mayConnect(account.owner)
  }

  /** Whether the peer is exempt from `maxPeers`, and has request slots of its own. */
  isKnown(peer: PeerId): boolean {
    return this.isTrusted(peer) || this.hasAccount(peer)
  }

  /** Whether the peer's address must not be shared. */
  isPrivate(peer: PeerId): boolean {
    return this.#private.has(peer)
  }

  noteHeight(peer: PeerId, finalHeight: Height): void {
    this.#heights.set(peer, finalHeight)
  }

  /** Call when a peer has disconnected. */
  forget(peer: PeerId): void {
    this.#heights.delete(peer)
  }

  /** A node that is not closed trusts the newest set that it knows. */
  get #isSetConfirmed(): boolean {
    return this.#confirmation?.confirmsSet ?? true
  }

  /** Also before the owner is confirmed, because its node may be the only path to the quorum that confirms it. */
  #mayConnect(owner: Owner | undefined): boolean {
    return admitsEntry(this.#stateInNewestSet(owner))
  }

  /** Such a peer is unconfirmed, so it gets no messages. It can prove that it has become a validator. */
  #mayBeSuccessor(peer: PeerId): boolean {
    if (![...this.found.values()].includes(peer) || !this.isSearching) return false
    return !this.#sets.newest.set.validators.some(({ peerId }) => peerId === peer)
  }

  #isCurrent(peer: PeerId): boolean {
    return this.listed.has(peer) || this.#sets.validatorPeers.newest.has(peer)
  }

  /** Whether this node is replaying old blocks that a current peer also has, so that it does not need to connect to the
   *  validators of those blocks. */
  #isSuperseded(): boolean {
    const { provenFrom } = this.#sets.validatorPeers
    if (provenFrom === undefined) return false
    return [...this.#heights].some(([peer, height]) => height >= provenFrom - 1 && this.#isCurrent(peer))
  }
}
