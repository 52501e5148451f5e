// The validator sets that this node knows, by height (protocol §3.8). Other components look up validators and voting
// power here. The chain determines the sets for two heights above its tip. Peers may prove sets beyond those heights
// with links. A link is a set's last finalized header together with the next set. A node that is far behind thus learns
// whose height claims to trust.
import { protocolNumber, rulesOfSet, type SetRules, setOfGenesis } from '../../core/codec/index.ts'
import { Succession } from '../../state/membership/succession.ts'
import type { ChainStore, StoredSet } from '../../state/storage/index.ts'
import type {
  Checkpoint,
  Genesis,
  Hash,
  Height,
  PeerId,
  PublicKey,
  TimeMs,
  ValidatorIndex,
  ValidatorSet,
} from '../../core/types/index.ts'

/** A validator set, in force from a height until the next set takes over. */
interface Period {
  readonly from: Height
  readonly rules: SetRules
}

/** Number of heights for which an outgoing validator's connections are still always accepted. */
const rememberedHeights = 64
/** Maximum number of delegated nodes (such as standbys) per validator, not counting the node that the set names. */
const delegationsMax = 4

/** A protocol version that this release does not support, and the height at which it takes effect. */
export interface NewerRules {
  readonly from: Height
  readonly protocol: number
  /** The newest version that this release supports. */
  readonly known: number
}

export class ValidatorSets {
  /** What has become of each validator's operator, by all sets that this node has known. */
  readonly succession: Succession
  #announcedSuccession = 0
  readonly #successionListeners = new Set<() => void>()
  readonly #genesis: Pick<Genesis, 'faultModel'>
  readonly #knownProtocol: number
  /** Sorted by height and derived from blocks only. The last one is in force two heights above the tip. */
  #periods: readonly [Period, ...Period[]]
  /** The newest set proven by a link, if it is later than all of `#periods`. */
  #proven: Period | undefined
  #final: Height
  #provenFrom: Height = 0
  /** The highest block that a peer has proven by its finalization, and the set that signed it. */
  #provenBlock: { readonly height: Height; readonly setHash: Hash } | undefined
  #members: ReadonlyMap<PeerId, ValidatorIndex> = new Map()
  #recentMembers: ReadonlySet<PeerId> = new Set()
  #newestPeers: ReadonlySet<PeerId> = new Set()
  #nextPeers: ReadonlySet<PeerId> = new Set()
  /** For each peer of a validator set that has ended, the time of the last block of that set; the newest such set
   *  counts. At most one entry per validator in the registry, the list of all past and present validators. */
  readonly #lastBlockTimes = new Map<PeerId, TimeMs>()
  /** Each voting key's index in the registry. This node's own key is looked up for every frame. */
  #indexes: ReadonlyMap<PublicKey, ValidatorIndex> = new Map()
  /** For each former validator, its first height without voting power. */
  readonly #leftAt = new Map<ValidatorIndex, Height>()
  readonly #listeners = new Set<() => void>()
  /** Delegated peers: nodes that act for a validator under their own node key. */
  readonly #delegations = new Map<
    PeerId,
    { readonly validator: ValidatorIndex; readonly until: TimeMs; readonly isGone?: boolean }
  >()

  /** @param final height of the last final block.
   *  @param stored the sets that change requests created up to that block, oldest first.
   *  @param served these sets as the older links date them (E9). They only say when former validators left.
   *  @param checkpoint trusted without verification: its block is final, and its set is in force after it.
   *  @param knownProtocol the newest protocol version that this node supports; defaults to that of the release. */
  constructor(
    genesis: Genesis,
    {
      final = 0,
      stored = [],
      served = stored,
      checkpoint,
      knownProtocol = protocolNumber,
    }: {
      readonly final?: Height
      readonly stored?: readonly StoredSet[]
      readonly served?: readonly StoredSet[]
      readonly checkpoint?: Checkpoint | undefined
      readonly knownProtocol?: number | undefined
    } = {},
  ) {
    this.#genesis = genesis
    this.#knownProtocol = knownProtocol
    const first = this.#periodOf(1, setOfGenesis(genesis))
    this.#periods = [first, ...stored.map(({ from, set }) => this.#periodOf(from, set))]
    this.#final = final
    this.succession = new Succession(first.rules.set)
    for (const { set } of served) this.succession.note(set)
    for (const { from, set } of [{ from: 1, set: first.rules.set }, ...served]) this.#noteOutgoing(from, set)
    this.#forgetOld()
    this.#notePeers()
    if (checkpoint !== undefined) this.trust(checkpoint.height, checkpoint)
  }

  /** Takes the anchor as final, without a proof.
   *  @param next the newest set that the anchor names, if it is known. */
  trust(height: Height, next: StoredSet | undefined): void {
    this.#provenFrom = Math.max(this.#provenFrom, height + 1)
    if (next !== undefined) this.#learn(next)
  }

  /** Loads the sets of a stored chain.
   *  @throws StorageError `corrupted`. */
  static async of(
    genesis: Genesis,
    store: Pick<ChainStore, 'tip' | 'readSets' | 'readServedSets'>,
    checkpoint?: Checkpoint,
    knownProtocol?: number,
  ): Promise<ValidatorSets> {
    const [stored, served] = [await store.readSets(), await store.readServedSets()]
    return new ValidatorSets(genesis, { final: store.tip.height, stored, served, checkpoint, knownProtocol })
  }

  /** The set in force at a height; undefined if the chain does not determine it yet, or the set is too old to be
   *  retained. */
  at(height: Height): SetRules | undefined {
    if (height > this.#final + 2) return undefined
    return this.#periods.findLast(({ from }) => from <= height)?.rules
  }

  /** The set of the next height. */
  get next(): SetRules {
    return this.at(this.#final + 1) ?? this.newest
  }

  /** The newest known set. Its registry (`set.validators`) includes the validators of all earlier sets, at the same
   *  indexes. */
  get newest(): SetRules {
    return this.#newestPeriod.rules
  }

  /** First height of the newest known set. */
  get newestFrom(): Height {
    return this.#newestPeriod.from
  }

  /** All blocks below this height are final, as proven by set links, a finalization or a checkpoint. */
  get provenFrom(): Height {
    const block = this.#provenBlock
    // Validators that turn out to have left before that height could sign anything for it.
    const counts = block !== undefined && (this.at(block.height) ?? this.newest).set.hash === block.setHash
    return Math.max(this.#provenFrom, counts ? block.height + 1 : 0)
  }

  /** Defined if a known set requires a newer protocol version than this node supports (protocol U4). */
  get newerRules(): NewerRules | undefined {
    const known = this.#knownProtocol
    const all = this.#proven === undefined ? this.#periods : [...this.#periods, this.#proven]
    const first = all.find(({ rules }) => rules.set.protocol > known)
    return first === undefined ? undefined : { from: first.from, protocol: first.rules.set.protocol, known }
  }

  /** Whether this node supports the protocol version at a height, as far as is known. */
  knowsRulesOf(height: Height): boolean {
    return height < (this.newerRules?.from ?? Number.POSITIVE_INFINITY)
  }

  /** Whether the next height requires a newer protocol version than this node supports. */
  get isOutdated(): boolean {
    return !this.knowsRulesOf(this.#final + 1)
  }

  /** The validator index of each peer that is a validator at one of the next two heights, or in the newest set. */
  get members(): ReadonlyMap<PeerId, ValidatorIndex> {
    return this.#members
  }

  /** The peers named in the sets themselves, which a permissioned node uses for admission. */
  get validatorPeers(): {
    readonly newest: ReadonlySet<PeerId>
    readonly next: ReadonlySet<PeerId>
    readonly provenFrom: Height | undefined
    readonly lastBlockTimes: ReadonlyMap<PeerId, TimeMs>
  } {
    return {
      newest: this.#newestPeers,
      next: this.#nextPeers,
      provenFrom: this.#proven?.from,
      lastBlockTimes: this.#lastBlockTimes,
    }
  }

  /** Whether a peer's connection is always accepted: the peer is in `members`, or was recently. */
  isRecentMember(peer: PeerId): boolean {
    return this.#recentMembers.has(peer)
  }

  /** Registers a peer as a validator's node, once its delegation is verified. If the validator has too many
   *  delegations, evicts the oldest. */
  addDelegation(
    peer: PeerId,
    delegation: { readonly validator: ValidatorIndex; readonly until: TimeMs },
  ): void {
    this.#delegations.delete(peer)
    const others = [...this.#delegations].filter(([, { validator }]) => validator === delegation.validator)
    const [oldest] = others
    if (others.length >= delegationsMax && oldest !== undefined) this.#delegations.delete(oldest[0])
    this.#delegations.set(peer, delegation)
    this.#notePeers()
  }

  /** Drops the delegations that have expired by `nowMs`. */
  expireDelegations(nowMs: TimeMs): void {
    const { size } = this.#delegations
    for (const [peer, { until }] of this.#delegations) if (until <= nowMs) this.#delegations.delete(peer)
    if (this.#delegations.size < size) this.#notePeers()
  }

  /** Stops counting a delegated peer as a member, but still accepts its connections. Without this call, a standby that
   *  was shut down would be considered missing for a day. */
  noteGone(peer: PeerId): void {
    const delegation = this.#delegations.get(peer)
    if (delegation === undefined || delegation.isGone) return
    this.#delegations.set(peer, { ...delegation, isGone: true })
    this.#notePeers()
  }

  /** Registry index of a voting key, whether or not it has voting power. */
  indexOf(votingKey: PublicKey): ValidatorIndex | undefined {
    return this.#indexes.get(votingKey)
  }

  /** Index of a voting key that has power at a height. */
  voterAt(height: Height, votingKey: PublicKey): ValidatorIndex | undefined {
    const index = this.indexOf(votingKey)
    return index !== undefined && (this.at(height)?.powers[index] ?? 0) > 0 ? index : undefined
  }

  /** First height at which a former validator has no voting power; undefined for any other key. */
  leftAt(votingKey: PublicKey): Height | undefined {
    const index = this.indexOf(votingKey)
    return index === undefined ? undefined : this.#leftAt.get(index)
  }

  /** Node keys of `members`, by index. */
  get reservedAuthors(): (PublicKey | undefined)[] {
    return this.newest.set.validators.map(({ peerId, nodeKey }) =>
      this.#members.has(peerId) ? nodeKey : undefined,
    )
  }

  /** Call when a block is final.
   *  @param nextSet the set in force two heights after that block.
   *  @param time the block's time. */
  advance(final: Height, nextSet: ValidatorSet, time?: TimeMs): void {
    const last = this.#periods.at(-1)
    this.#final = final
    if (this.#periods.some(({ from }) => from === final + 1)) this.#noteLastBlock(this.at(final), time)
    if (last?.rules.set.hash !== nextSet.hash) {
      const period = this.#periodOf(final + 2, nextSet)
      this.#periods = [...this.#periods, period]
      this.#noteOutgoing(period.from, nextSet)
      this.succession.note(nextSet)
    }
    if (this.#proven !== undefined && this.#proven.from <= final + 2) this.#proven = undefined
    if (this.#periods.length === 1 && this.#proven === undefined) return
    this.#forgetOld()
    this.#notePeers()
  }

  /** Adds the successor of `newest`, from a verified link.
   *  @param from height after the link's block.
   *  @param time that block's time. */
  prove(from: Height, set: ValidatorSet, time?: TimeMs): void {
    this.#provenFrom = Math.max(this.#provenFrom, from)
    this.#learn({ from, set }, time)
  }

  /** Takes a height as final, from a verified finalization by `newest`. @returns false if that was proven already. */
  proveFinal(height: Height): boolean {
    if (height < this.provenFrom) return false
    this.#provenBlock = { height, setHash: this.newest.set.hash }
    return true
  }

  /** Calls `listener` after each change of `members`. */
  onChange(listener: () => void): void {
    this.#listeners.add(listener)
  }

  /** Calls `listener` once a new set is known, and again when an outgoing validator leaves `members`, two heights later. */
  onSuccession(listener: () => void): void {
    this.#successionListeners.add(listener)
  }

  #learn({ from, set }: StoredSet, time?: TimeMs): void {
    if (from <= this.#final + 2 || from <= this.newestFrom) return
    this.#noteLastBlock(this.newest, time)
    this.#proven = this.#periodOf(from, set)
    this.succession.note(set)
    this.#notePeers()
  }

  get #newestPeriod(): Period {
    return this.#proven ?? this.#periods.at(-1) ?? this.#periods[0]
  }

  #periodOf(from: Height, set: ValidatorSet): Period {
    return { from, rules: rulesOfSet(set, this.#genesis.faultModel) }
  }

  #noteOutgoing(from: Height, { validators }: ValidatorSet): void {
    for (const [index, { power }] of validators.entries()) {
      if (power > 0) this.#leftAt.delete(index)
      else if (!this.#leftAt.has(index)) this.#leftAt.set(index, from)
    }
  }

  #noteLastBlock(rules: SetRules | undefined, time: TimeMs | undefined): void {
    if (time === undefined) return
    for (const peer of peersOf(rules))
      this.#lastBlockTimes.set(peer, Math.max(time, this.#lastBlockTimes.get(peer) ?? 0))
  }

  #forgetOld(): void {
    const oldest = this.#periods.findLastIndex(({ from }) => from <= this.#final + 1 - rememberedHeights)
    const [first, ...rest] = this.#periods.slice(Math.max(0, oldest))
    if (first !== undefined) this.#periods = [first, ...rest]
  }

  #notePeers(): void {
    const { newest } = this
    this.#indexes = new Map(newest.set.validators.map(({ votingKey }, index) => [votingKey, index]))
    const near = [this.at(this.#final + 1), this.at(this.#final + 2), newest]
    this.#newestPeers = new Set(peersOf(newest))
    this.#nextPeers = new Set(near.slice(0, 2).flatMap(peersOf))
    const members = new Map(near.flatMap((rules) => (rules === undefined ? [] : membersOf(rules))))
    const powerful = new Set(members.values())
    const delegated = [...this.#delegations].filter(([, { validator }]) => powerful.has(validator))
    for (const [peer, { validator, isGone }] of delegated)
      if (isGone !== true && !members.has(peer)) members.set(peer, validator)
    const all = [...this.#periods.map(({ rules }) => rules), newest]
    this.#recentMembers = new Set([
      ...members.keys(),
      ...delegated.map(([peer]) => peer),
      ...all.flatMap(peersOf),
    ])
    const isSame =
      members.size === this.#members.size && [...members.keys()].every((peer) => this.#members.has(peer))
    this.#members = members
    const hasNewSet = this.#announcedSuccession !== this.succession.version
    this.#announcedSuccession = this.succession.version
    if (!isSame) for (const listener of this.#listeners) listener()
    if (hasNewSet || !isSame) for (const listener of this.#successionListeners) listener()
  }
}

/** Reads all sets of a stored chain once and returns a lookup for any height. `ValidatorSets` retains only recent ones.
 *  @throws StorageError `corrupted`. */
export async function storedRules(
  genesis: Genesis,
  store: Pick<ChainStore, 'readSets'>,
): Promise<(height: Height) => SetRules> {
  const stored = await store.readSets()
  const first = setOfGenesis(genesis)
  return (height) => {
    const set = stored.findLast(({ from }) => from <= height)?.set ?? first
    return rulesOfSet(set, genesis.faultModel)
  }
}

function peersOf(rules: SetRules | undefined): PeerId[] {
  return rules === undefined ? [] : membersOf(rules).map(([peer]) => peer)
}

function membersOf({ set }: SetRules): [PeerId, ValidatorIndex][] {
  return set.validators.flatMap(({ peerId, power }, index) =>
    power > 0 ? [[peerId, index] as [PeerId, ValidatorIndex]] : [],
  )
}
