// Keeps the attester lists up to date (EA4, EA6, EA7). In each round, a node exchanges address bindings with validators
// and imports their lists. If a contract could not advance through those lists to the one that this node computes, the
// node collects signatures for its own list.
import {
  type Attestation,
  type AttesterList,
  attesterListOf,
  attestingThreshold,
  type BindingsAndLists,
  type KeptListsRequest,
  listsPerReply,
  powerOfAttesters,
  rulesOfSet,
  type SetRules,
  type SignedList,
  setOfGenesis,
} from '../../../core/codec/index.ts'
import type { Height, PeerId, PublicKey, ValidatorIndex } from '../../../core/types/index.ts'
import { SerialQueue } from '../../../util/serial-queue.ts'
import { logFailure } from '../failed-requests.ts'
import { AddressBindings } from './address-bindings.ts'
import { Handover } from './handover.ts'
import { KeptLists } from './kept-lists.ts'
import type { AttestingOptions } from './options.ts'
import { askToAttest, type RegistryPeer, registryPeers } from './requests.ts'
import { Rounds } from './rounds.ts'
import { type Signatures, statementOfList } from './signatures.ts'
import { pause, within } from './timing.ts'

/** Lists are signed only for this many recent final blocks. */
const signedHeights = 64
/** Grace period for incoming validators to connect and receive the block that adds them, before a list omits them. */
const bindingsAwaitedMs = 5_000
/** Number of validators asked for all their lists in each round, round-robin. */
const historiesPerRound = 3
/** Time limit per round for paging through one peer's lists. */
const readingMaxMs = 15_000
const readEveryMs = 25
/** How long a client waits for a round before it gets the current lists. */
const roundAwaitedMs = 4_000
/** How long a round's result is reused for clients, unless a new block arrives. */
const roundSharedMs = 1_000

interface PendingHandover {
  /** The validators that have no address binding. */
  readonly notAttesting: readonly ValidatorIndex[]
  /** Set if this node does not attest. */
  readonly isOff?: true
}

export class ListKeeper {
  readonly bindings: AddressBindings
  readonly #options: AttestingOptions
  readonly #signatures: Signatures
  readonly #kept: KeptLists
  readonly #rounds: Rounds
  readonly #handovers: ReadonlyMap<PublicKey, Handover>
  /** The newest set, when this node learned of it, and whether it has asked its validators for their bindings. */
  #set = { number: -1, sinceMs: 0, isAsked: false }
  #lastRound = { height: -1, endMs: 0 }
  #turn = 0
  readonly #checks = new SerialQueue()
  #saving: Promise<unknown> = Promise.resolve()
  #isSaved = true
  /** Whether the next list must wait for a new block: a list cannot succeed another of the same height, and genesis has
   *  no list. */
  #needsBlock = false

  constructor(options: AttestingOptions, signatures: Signatures) {
    this.#options = options
    this.#signatures = signatures
    this.#rounds = new Rounds(options, () => this.#round())
    this.bindings = new AddressBindings(options, () => {
      this.#isSaved = false
      this.#rounds.soon()
    })
    const { lists = [], signed } = options.attesterStore?.known ?? {}
    this.#kept = new KeptLists(lists, (validator) => this.bindings.isCancelled(validator), signed)
    const { keys, attestingKey, retiredKeys = [] } = options
    const all = [{ votingKey: keys.votingKey, attestingKey }, ...retiredKeys]
    this.#handovers = new Map(all.map((key) => [key.votingKey, new Handover(options, this.#kept, key)]))
  }

  /** A node that does not attest runs rounds only on demand, unless it awaits a handover. */
  start(): void {
    this.onFinal()
    if (this.#options.attestingKey !== undefined) this.#rounds.repeat()
  }

  /** Resolves when any write in progress has finished. */
  async stop(): Promise<void> {
    this.#rounds.stop()
    await this.#saving.catch(() => undefined)
  }

  onFinal(): void {
    const { sets, clock } = this.#options
    const { number } = sets.newest.set
    const isNewSet = number !== this.#set.number
    if (isNewSet) this.#set = { number, sinceMs: clock.elapsedMs(), isAsked: false }
    if (isNewSet && this.#awaited.length > 0) this.#rounds.repeat()
    if (isNewSet || this.#needsBlock) this.#rounds.soon()
    this.#needsBlock = false
  }

  /** The highest stored list, whichever validators it has. */
  get latest(): SignedList | undefined {
    return this.#kept.all.at(-1)
  }

  /** Defined while contracts still need this outgoing validator. */
  get handover(): PendingHandover | undefined {
    return this.handoverOf(this.#options.keys.votingKey)
  }

  /** As `handover`, for this node's present key or a retired one. */
  handoverOf(votingKey: PublicKey): PendingHandover | undefined {
    if (this.#handovers.get(votingKey)?.awaited === undefined) return undefined
    return {
      notAttesting: this.#withoutBinding(),
      ...(this.#options.attestingKey === undefined && { isOff: true }),
    }
  }

  get #awaited(): AttesterList[] {
    return [...this.#handovers.values()].flatMap(({ awaited }) => awaited ?? [])
  }

  answer({ from, skip, cards }: KeptListsRequest, peer: PeerId): BindingsAndLists {
    this.bindings.learn(cards, peer)
    const lists = this.#kept.all.filter(({ height }) => height >= from).slice(skip, skip + listsPerReply)
    return { cards: this.bindings.all(), lists }
  }

  /** Returns all stored bindings and lists for a client. `newest` is undefined until a list has the newest
   *  validators. */
  async current(): Promise<BindingsAndLists & { readonly newest: SignedList | undefined }> {
    const { attestingKey, clock, head } = this.#options
    const { height, endMs } = this.#lastRound
    const isFresh = height === head.state.height && clock.elapsedMs() - endMs < roundSharedMs
    if (!isFresh && (attestingKey === undefined || !this.#isUpToDate()))
      await within(clock, roundAwaitedMs, this.#rounds.now())
    const own = this.#ownList(head.state.height)
    const last = this.#kept.all.at(-1)
    // A late binding does not invalidate the previous list.
    const isOfNewest = last !== undefined && this.#namesNewest(last)
    const newest = (own && this.#kept.newestLike(own)) ?? (isOfNewest ? last : undefined)
    return { cards: this.bindings.all(), lists: this.#kept.all, newest }
  }

  /** Signs the list that this node computes, never one supplied by a peer. If the list omits validators for lack of an
   *  address binding, this node signs only after it has asked for the bindings itself. */
  async sign(height: Height): Promise<Attestation | undefined> {
    const list = this.#ownList(height)
    if (list === undefined || !this.#hasAskedAll()) return undefined
    const attestation = await this.#signatures.sign(statementOfList(list))
    // This is checked last, because another list may have been signed in the meantime.
    if (attestation === undefined || this.#kept.isOvertaken(list)) return undefined
    if (this.#kept.noteSigned(list)) this.#isSaved = false
    // A contract may get this list, so it needs a successor even after a restart.
    await this.#save()
    return this.#rounds.isStopped ? undefined : attestation
  }

  #namesNewest({ height }: Pick<AttesterList, 'height'>): boolean {
    const { sets } = this.#options
    return sets.at(height + 2)?.set.number === sets.newest.set.number
  }

  /** Undefined unless the height is recent, the list has the newest validators, and they can reach its threshold. */
  #ownList(height: Height): AttesterList | undefined {
    const { sets, head } = this.#options
    const age = head.state.height - height
    if (height === 0 || age < 0 || age >= signedHeights || !this.#namesNewest({ height })) return undefined
    const bindings = this.bindings.all().filter(({ validator }) => !this.bindings.isCancelled(validator))
    const list = attesterListOf(height, sets.newest, bindings)
    return powerOfAttesters(list.attesters) >= list.threshold ? list : undefined
  }

  #withoutBinding(): ValidatorIndex[] {
    const shown = new Set(this.bindings.all().map(({ validator }) => validator))
    return this.#options.sets.newest.powers.flatMap((power, at) => (power > 0 && !shown.has(at) ? [at] : []))
  }

  #hasAskedAll(): boolean {
    const { number, isAsked } = this.#set
    return (isAsked && number === this.#options.sets.newest.set.number) || this.#withoutBinding().length === 0
  }

  #isUpToDate(): boolean {
    const own = this.#ownList(this.#options.head.state.height)
    return own !== undefined && this.#kept.leadTo(own)
  }

  #isDone(): boolean {
    return this.#isUpToDate() && this.#hasAskedAll() && this.#awaited.length === 0
  }

  async #round(): Promise<boolean> {
    await this.#gossipRepair()
    const { height } = this.#options.head.state
    const own = this.#ownList(height)
    if (own !== undefined && !this.#kept.leadTo(own) && this.#hasAskedAll()) await this.#collect(own)
    const open = own === undefined ? [] : this.#kept.endsUnlike(own)
    this.#needsBlock = height === 0 || open.some((end) => end.height === height)
    this.#lastRound = { height, endMs: this.#options.clock.elapsedMs() }
    await this.#save()
    return this.#isDone()
  }

  async #gossipRepair(): Promise<void> {
    const set = this.#set
    const isLateEnough = this.#options.clock.elapsedMs() - set.sinceMs >= bindingsAwaitedMs
    const peers = registryPeers(this.#options)
    const isDone = this.#isDone()
    const open = [...this.#kept.ends(), ...this.#awaited].map(({ height }) => height)
    const from = this.#kept.all.length === 0 ? 0 : Math.min(...open)
    this.#turn += historiesPerRound
    await Promise.all(
      peers.map(async (peer, at) => {
        if ((at + this.#turn) % peers.length < historiesPerRound) await this.#read(peer, 0)
        else if (!isDone) await this.#read(peer, from)
      }),
    )
    if (isLateEnough) set.isAsked = true
  }

  async #read({ peerId, validator }: RegistryPeer, from: Height): Promise<void> {
    const { transport, clock, log } = this.#options
    const untilMs = clock.elapsedMs() + readingMaxMs
    for (let skip = 0; clock.elapsedMs() < untilMs && !this.#rounds.isStopped; skip += listsPerReply) {
      const reply = await transport
        .ask(peerId, 'attesters', { from, skip, cards: skip === 0 ? this.bindings.all() : [] })
        .catch(
          (error: unknown) =>
            void logFailure(log, { peer: peerId, error }, 'a peer did not report its attesters'),
        )
      if (reply === undefined) return
      this.bindings.learn(reply.cards, peerId)
      // Process peers sequentially: most return the same lists, which are then verified only once.
      if (!(await this.#checks.run(() => this.#adopt(reply.lists, peerId)))) return
      for (const handover of this.#handovers.values()) handover.note(validator, reply.lists)
      if (reply.lists.length < listsPerReply) return
      await pause(clock, readEveryMs)
    }
  }

  /** Verifies wanted lists against the validator sets, bindings and signatures. Returns false if the peer is faulty. */
  async #adopt(lists: readonly SignedList[], peer: PeerId): Promise<boolean> {
    const { head, transport } = this.#options
    for (const list of lists) {
      if (list.height > head.state.height || !this.#kept.wants(list)) continue
      // A node that started from a checkpoint may not know the set, so the peer is not penalized.
      if (!(await this.#rulesFor(list)).some((rules) => isListOf(rules, list))) continue
      if (this.bindings.genuine(list.attesters, peer).length < list.attesters.length) return false
      const attestations = this.bindings.genuine(list.attestations, peer)
      const statement = statementOfList(list)
      for (const each of attestations) {
        if (await this.#signatures.holds(statement, each)) continue
        transport.reportPeer(peer, 'an attester list with an invalid signature')
        return false
      }
      this.#keep({ ...list, attestations })
    }
    return true
  }

  /** The sets that a list may be of. Below the oldest header, links may be forged, and must not make the node reject the
   *  list of its oldest verified set. They let former validators add no list that they could not sign anyway. */
  async #rulesFor({ height }: SignedList): Promise<SetRules[]> {
    const { genesis, store } = this.#options
    const served = (await store.readServedSets()).findLast(({ from }) => from <= height + 2)
    const [oldest] = await store.readSets()
    const isOlder = oldest !== undefined && height + 2 < oldest.from && oldest.from <= store.firstHeight
    const sets = [served?.set ?? setOfGenesis(genesis), ...(isOlder ? [oldest.set] : [])]
    return sets.map((set) => rulesOfSet(set, genesis.faultModel))
  }

  /** Asks all peers, because an outgoing validator's standby node is indistinguishable from any other peer. */
  async #collect(list: AttesterList): Promise<void> {
    const request = { kind: 'attesters', height: list.height, cards: this.bindings.all() } as const
    const statement = statementOfList(list)
    const asked = this.#options.transport.peers().map(async ({ peerId }) => {
      const { attestations } = await askToAttest(this.#options, peerId, request)
      return this.bindings.genuine(attestations.slice(0, 1), peerId)[0]
    })
    const answers = (await Promise.all([this.#signWithAllKeys(list), ...asked])).flatMap((each) => each ?? [])
    if (!this.#kept.wants({ ...list, attestations: answers })) return
    const attestations: Attestation[] = []
    // An honest peer may know more bindings and so have signed a different list.
    for (const each of answers) if (await this.#signatures.holds(statement, each)) attestations.push(each)
    this.#keep({ ...list, attestations })
  }

  /** Peers take one signature from a node, so they get a retired key's with the list that this node stores. */
  async #signWithAllKeys(list: AttesterList): Promise<Attestation[]> {
    const own = await this.sign(list.height)
    if (own === undefined) return []
    const needed = this.#options.retiredKeys?.filter(
      ({ votingKey }) => this.handoverOf(votingKey) !== undefined,
    )
    const others = needed?.map((key) => this.#signatures.sign(statementOfList(list), key)) ?? []
    return [own, ...(await Promise.all(others)).flatMap((each) => each ?? [])]
  }

  #keep(list: SignedList): void {
    if (!this.#kept.add(list)) return
    this.#isSaved = false
    const { height, threshold, attesters } = list
    this.#options.log.info(
      { height, threshold, power: powerOfAttesters(attesters) },
      'stored an attester list',
    )
  }

  /** Also waits for a write that another call has started. */
  async #save(): Promise<void> {
    const { attesterStore } = this.#options
    if (!this.#isSaved && !this.#rounds.isStopped && attesterStore !== undefined) {
      this.#isSaved = true
      const { all: lists, signed } = this.#kept
      this.#saving = attesterStore.save({ cards: this.bindings.all(), lists, signed })
    }
    await this.#saving.catch((error: unknown) => {
      this.#isSaved = false
      throw error
    })
  }
}

/** Whether a list matches a set's threshold and voting powers, and its attesters can reach the threshold. */
function isListOf(rules: SetRules, { threshold, attesters }: AttesterList): boolean {
  const hasPowers = attesters.every(({ validator, power }) => power > 0 && power === rules.powers[validator])
  return hasPowers && threshold === attestingThreshold(rules) && powerOfAttesters(attesters) >= threshold
}
