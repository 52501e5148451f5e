// Peer access control: which peers this node may connect to, which may exchange messages with it, and which are exempt
// from its resource limits (protocol §4, C1 to C3, C7, C9, C10, C13 and C14). README.md defines the terms.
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
  /** The peer that answered at each address that the search for new validators has dialled (search.ts). */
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
  /** The owner of each allowlist entry that names one, as in `PEER@OWNER`. That owner also applies if the same peer is
   *  in `persistentPeers` or `privatePeerIds`. */
  #owners: ReadonlyMap<PeerId, Owner> = new Map()
  readonly #listed = new Set<PeerId>()
  readonly #named = new Set<PeerId>()
  /** Peers that are listed only because of a validator: their owner, or a change request. On a closed node they get
   *  messages only while the newest validator set is confirmed, because that validator may have left. */
  readonly #dependent = new Set<PeerId>()
  /** Final height that each connected peer last reported. */
  readonly #heights = new Map<PeerId, Height>()
  /** Whether this node is permissioned because a peer that supplies its blocks is (protocol C14). */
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

  /** Makes a follower permissioned if a validator, or one of its bootstrap or persistent peers, says that it is
   *  permissioned. Otherwise outsiders could read the private chain through this follower (protocol C14).
   *  @param claims the guards that each connected peer announces.
   *  @returns whether the inherited state has changed. */
  inherit(claims: ReadonlyMap<PeerId, Guards>): boolean {
    const { self, inheritance } = this.#policy
    const { newest } = this.#sets.validatorPeers
    // A validator never becomes permissioned because of a peer's claim, since it may need unlisted peers to reach a
    // quorum.
    if (inheritance === undefined || (!this.#isInherited && newest.has(self as PeerId))) return false
    const says = (isPermissioned: boolean) => (peer: PeerId) =>
      claims.get(peer)?.isPermissioned === isPermissioned
    // If a validator is not permissioned, anyone can read the chain from it, so there is nothing to protect. A follower
    // that is not permissioned shows no such thing, because it may get its blocks from this node.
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

  /** The peers that the operator's lists admit, and the incoming validators of change requests that this node's
   *  validator has signed. This set and `named` are updated in place, so callers may keep them. */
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

  /** Recomputes who is admitted. Call when the lists, the accounts or `stamp` have changed.
   *  @returns the peers to disconnect: those that are newly denied, or have lost their list entry or account. */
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

  /** Adds a peer from the operator's lists to `listed`, unless the peer is barred or its owner is no longer admitted. */
  #list(peer: PeerId): void {
    // On a closed node every entry needs an owner. An entry that names a current validator counts as owned by that
    // validator, so it lapses when the validator leaves or replaces its key.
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

  /** Whether the peer is a persistent peer, such as a sentry, of a validator that still votes in the next two heights.
   *  If that validator is leaving, the peer must stay connected, because it may relay votes that the chain needs. */
  #relaysLastVotes(peer: PeerId): boolean {
    const key = this.#sets.succession.operators.get(this.ownerOf(peer) as PeerId)?.validator.peerId
    if (key === undefined || this.isDenied(key)) return false
    return this.#persistent.includes(peer) && this.#sets.validatorPeers.next.has(key)
  }

  /** Whether the peer is denied, or its entry comes from a restored backup and the operator has not confirmed it yet. */
  #isBarred(peer: PeerId): boolean {
    return this.isDenied(peer) || this.#policy.accounts?.held.has(peer) === true
  }

  /** A value that changes whenever the lists may admit other peers than before: after a validator set change, an
   *  announced denial, or the expiry of a confirmation or change request. Callers compare it to know when to call
   *  `update`. */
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
    // A closed node refuses an entry without an owner, which would keep its access after the company that uses it has
    // been removed from the network. Other nodes treat it as their own operator's.
    if (owner === undefined) return this.#policy.isClosed ? 'unknown' : 'self'
    if (owner === 'self') return 'self'
    const operator = this.#sets.succession.operators.get(owner)
    if (operator?.state !== 'current') return operator?.state ?? 'unknown'
    return this.isDenied(operator.validator.peerId) ? 'denied' : 'validator'
  }

  /** Whether this closed node's validator set may be outdated, so that it searches for the current validators
   *  (search.ts). */
  get isSearching(): boolean {
    return this.#confirmation?.isInDoubt === true
  }

  isDenied(peer: PeerId): boolean {
    return this.denials.keys.has(peer)
  }

  /** Whether this node may be connected to the peer. A standby cannot get in with its delegation alone, because a
   *  delegation is only sent once the connection is open. */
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

  /** Whether this node exchanges no messages with the peer: it sends the peer no batches or final blocks, and accepts
   *  no batches from it. */
  withholdsFrom(peer: PeerId): boolean {
    // Once this node's validator has been removed, its operator's other nodes get no more messages (protocol C13). They
    // stay connected, because sentries may still have to relay the validator's last votes.
    if (this.#policy.accounts?.isOutgoing && this.#isOwn(peer)) return true
    if (!this.isUnconfirmed(peer)) return false
    const owner = this.#policy.accounts?.peers.get(peer)?.owner
    return !this.hasAccount(peer) || !admitsEntry(this.stateOfOwner(owner))
  }

  /** Whether the peer belongs to this node's operator, not to a validator. An entry without an owner counts as the
   *  operator's, unless it is a persistent peer: that may be the sentry through which a removed validator passes on
   *  its pending messages. */
  #isOwn(peer: PeerId): boolean {
    if (!this.#named.has(peer) || this.#sets.members.has(peer)) return false
    const owner = this.ownerOf(peer) ?? this.#policy.accounts?.peers.get(peer)?.owner
    return owner === undefined ? !this.#persistent.includes(peer) : owner === 'self'
  }

  /** Whether the peer must not be given messages on the grounds of being a validator or listed. That holds for a
   *  denied peer and, on a closed node, for a peer whose status rests on a validator set that may be outdated
   *  (protocol C7). */
  isUnconfirmed(peer: PeerId): boolean {
    if (this.isDenied(peer)) return true
    if (this.#confirmation === undefined) return false
    if (this.listed.has(peer) && (!this.#dependent.has(peer) || this.#isSetConfirmed)) return false
    return !this.#confirmation.confirms(peer)
  }

  /** Whether the peer is neither trusted nor in a former validator's grace period. The validator registry is not
   *  consulted, because it keeps the keys of validators that left long ago. */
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

  /** Whether the peer is trusted or has an account. Such a peer is exempt from `maxPeers`, and its requests do not
   *  compete with those of anonymous peers for slots. */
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

  /** Whether the newest known validator set is known to be in force. Only a closed node checks that; others assume it. */
  get #isSetConfirmed(): boolean {
    return this.#confirmation?.confirmsSet ?? true
  }

  /** Whether a peer with this owner may connect. The owner need not be confirmed yet, because the peer may be this
   *  node's only path to the validators whose reports would confirm it. */
  #mayConnect(owner: Owner | undefined): boolean {
    return admitsEntry(this.#stateInNewestSet(owner))
  }

  /** Whether the search has found this peer at a known address, with a key that is not in the validator registry. The
   *  peer may connect to prove that it has become a validator. Until then it is unconfirmed, and gets no messages. */
  #mayBeSuccessor(peer: PeerId): boolean {
    if (![...this.found.values()].includes(peer) || !this.isSearching) return false
    return !this.#sets.newest.set.validators.some(({ peerId }) => peerId === peer)
  }

  #isCurrent(peer: PeerId): boolean {
    return this.listed.has(peer) || this.#sets.validatorPeers.newest.has(peer)
  }

  /** Whether this node is replaying old blocks that a connected current validator or listed peer can supply. It then
   *  has no need to admit the former validators who made those blocks. */
  #isSuperseded(): boolean {
    const { provenFrom } = this.#sets.validatorPeers
    if (provenFrom === undefined) return false
    return [...this.#heights].some(([peer, height]) => height >= provenFrom - 1 && this.#isCurrent(peer))
  }
}
