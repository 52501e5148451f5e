// Mempool quotas, which bound memory and keep one spammer from starving others. Admission refuses and never evicts. A
// refused batch is not lost to the network, because its author, the node that signed it, keeps and retransmits it.
//
// Anyone can create author keys, so a per-author quota alone limits no one. Peers are scarcer, since each takes one of
// a few connections. But a per-peer quota is not enough either: an honest peer relays everyone's batches, including a
// spammer's. Only the validators and this node are known in advance. So the pool is divided into partitions of fixed
// size. All but the last are reserved:
//
// - local: batches from this node's clients. Gossip cannot crowd them out.
// - author, per validator: batches signed by the validator's node, whichever peer relays them. No one else can create
//   such batches, so spam through the same peers cannot keep them out.
// - lister, per validator: batches fetched because the validator (their "lister") lists them in its pool commitment. If
//   this node refused an honest batch amid spam and an honest validator admitted it, the batch gets in this way. A
//   Byzantine validator that lists a spammer's batches fills only its own partition.
// - block: missing batches of a proposed block, without which this node could not vote for the block. The validators
//   that list such a batch hold more power than may be faulty, so an honest one has admitted it.
// - shared: the rest, open to all. A peer's batches here may take at most half as much space as remains free, which
//   caps one spamming peer at a third of this partition. A second peer finds two thirds free, and so on, so there is
//   room for new peers without fixing their number. A lister whose own partition is full counts as a peer. An author's
//   batches may take at most a quarter as much space as remains free, which caps one author at a fifth. Sybil
//   identities can crowd out other untrusted peers, but not the partitions above.
//
// If a reserved partition is full, the batch overflows into the shared one, and the shared partition's quotas apply.
//
// A batch leaves only when enough validators hold it, so full pools with different contents would wait for each other
// forever. To prevent that deadlock, a lister's partition may exceed its size by one batch: the oldest that it lists.
import type { BatchId, PeerId, PublicKey, ValidatorIndex } from '../types/index.ts'

/** How a batch reached this node. */
export type Origin =
  /** Submitted to this node by a client. */
  | { readonly kind: 'local' }
  /** Received by gossip, or handed over by a peer. */
  | { readonly kind: 'peer'; readonly peer: PeerId }
  /** Received directly from its author. Only the author's quota applies, so a follower that relays spam still gets its
   *  own batches in. */
  | { readonly kind: 'author' }
  /** Fetched because this validator's pool commitment lists it. */
  | { readonly kind: 'lister'; readonly validator: ValidatorIndex }
  /** Fetched because a proposed block includes it. */
  | { readonly kind: 'block' }
  /** Loaded from disk at startup, or replacing batches of this node. Never refused, because its messages were admitted
   *  before. */
  | { readonly kind: 'restored' }

export type RefusalReason = 'author-quota' | 'peer-quota' | 'full' | 'no-new-message'

export interface Size {
  readonly bytes: number
  readonly batches: number
}

/** Usage and capacity of a partition. */
export interface PartUse {
  readonly used: Size
  readonly max: Size
}

export type PartName = 'local' | 'authors' | 'listers' | 'block' | 'shared'

/** Partition sizes, in sixteenths of the pool. The shared partition gets the remainder: three, or more if there are no
 *  validators. `authors` and `listers` are split evenly among validators. The block partition must fit a block of the
 *  smallest messages. With its memory overhead, such a message counts as 45 times its encoded size. */
const sixteenths = { local: 4, authors: 3, listers: 2, block: 4 } as const
/** A peer's usage of the shared partition, times this number, may not exceed the partition's free space. */
const peerDivisor = 2
const authorDivisor = 4

/** The bytes that an admitted batch counts as, and the accounts that count them until the batch leaves the pool. */
export interface Charge {
  readonly bytes: number
  readonly accounts: readonly Account[]
}

type Admission =
  | { readonly kind: 'admitted'; readonly charge: Charge }
  | { readonly kind: 'refused'; readonly reason: Exclude<RefusalReason, 'no-new-message'> }

interface Arrival {
  /** Undefined for a batch that has not been made yet. */
  readonly id?: BatchId
  readonly author: PublicKey
  readonly from: Origin
  readonly bytes: number
  readonly isPinned: boolean
}

/** The oldest batch in a validator's pool commitment. */
export interface Oldest {
  readonly validator: ValidatorIndex
  readonly batchId: BatchId
}

/** Node keys of the validators, by index; undefined for those without power. */
export type ReservedAuthors = readonly (PublicKey | undefined)[]

/** Tracks the total size of a set of batches, optionally against a limit of its own. */
class Account {
  readonly key: string
  max: Size
  #bytes = 0
  #batches = 0
  /** The account that inherited this one's usage when it was closed. */
  #successor: Account | undefined

  constructor(key: string, max: Size) {
    this.key = key
    this.max = max
  }

  get used(): Size {
    return { bytes: this.#bytes, batches: this.#batches }
  }

  add(bytes: number): void {
    this.#bytes += bytes
    this.#batches += 1
  }

  remove(bytes: number): void {
    this.#bytes -= bytes
    this.#batches -= 1
    this.#successor?.remove(bytes)
  }

  /** Closes the account. `successor` takes over this account's batches until they leave the pool. */
  passTo(successor: Account): void {
    this.#successor = successor
    successor.#bytes += this.#bytes
    successor.#batches += this.#batches
  }

  hasRoomFor(bytes: number): boolean {
    return this.#bytes + bytes <= this.max.bytes && this.#batches < this.max.batches
  }
}

export class Shares {
  readonly #local: Account
  readonly #block: Account
  readonly #shared: Account
  readonly #max: Size
  #authors: ReadonlyMap<PublicKey, Account> = new Map()
  #listers: ReadonlyMap<ValidatorIndex, Account> = new Map()
  /** Accounts of the authors and peers that currently use the shared partition, and of the listers that exceed theirs. */
  readonly #users = new Map<string, Account>()
  /** For each batch that is the oldest of some listers, those listers. */
  #oldest: ReadonlyMap<BatchId, readonly Oldest[]> = new Map()

  /** @param max limits of the whole pool: bytes including memory overhead, and number of batches. */
  constructor({ max, reservedAuthors }: { readonly max: Size; readonly reservedAuthors: ReservedAuthors }) {
    this.#max = max
    this.#local = new Account('local', portion(max, sixteenths.local))
    this.#block = new Account('block', portion(max, sixteenths.block))
    this.#shared = new Account('shared', max)
    this.reserveFor(reservedAuthors)
  }

  /** Repartitions the pool for these validators. Remaining validators keep their batches in their resized partitions;
   *  the batches of removed ones count against the shared partition. */
  reserveFor(reservedAuthors: ReservedAuthors): void {
    const members = [...reservedAuthors.entries()].flatMap(([index, key]) =>
      key === undefined ? [] : [{ index, key }],
    )
    const count = Math.max(1, members.length)
    const author = portion(this.#max, sixteenths.authors / count)
    const lister = portion(this.#max, sixteenths.listers / count)
    const [authors, listers] = [this.#authors, this.#listers]
    this.#authors = new Map(
      members.map(({ key }) => [
        key,
        resized(authors.get(key), { key: `reserved author ${key}`, max: author }),
      ]),
    )
    this.#listers = new Map(
      members.map(({ index }) => [
        index,
        resized(listers.get(index), { key: `reserved lister ${index}`, max: lister }),
      ]),
    )
    for (const [key, account] of authors) if (!this.#authors.has(key)) account.passTo(this.#shared)
    for (const [index, account] of listers) if (!this.#listers.has(index)) account.passTo(this.#shared)
    const reserved = [this.#local.max, this.#block.max, ...members.flatMap(() => [author, lister])]
    this.#shared.max = {
      bytes: this.#max.bytes - reserved.reduce((sum, part) => sum + part.bytes, 0),
      batches: this.#max.batches - reserved.reduce((sum, part) => sum + part.batches, 0),
    }
  }

  /** Replaces the batches that may exceed their lister's partition. */
  reserveForOldest(oldest: readonly Oldest[]): void {
    this.#oldest = Map.groupBy(oldest, ({ batchId }) => batchId)
  }

  /** Admits a batch and counts it against its quotas, or returns why the batch is refused. */
  admit(arrival: Arrival): Admission {
    const { from, bytes } = arrival
    if (from.kind === 'restored') return this.#admitRestored(arrival)
    const reserved = this.#reservedFor(arrival).find((account) => account.hasRoomFor(bytes))
    if (reserved !== undefined) return charge(bytes, [reserved])
    const shared = this.#admitToShared(arrival)
    return shared.kind === 'admitted' ? shared : (this.#admitAsOldest(arrival) ?? shared)
  }

  wouldAdmit(arrival: Arrival): boolean {
    const admission = this.admit(arrival)
    if (admission.kind === 'admitted') this.release(admission.charge)
    return admission.kind === 'admitted'
  }

  release({ bytes, accounts }: Charge): void {
    for (const account of accounts) {
      account.remove(bytes)
      if (account.used.batches === 0) this.#users.delete(account.key)
    }
  }

  parts(): Record<PartName, PartUse> {
    return {
      local: useOf([this.#local]),
      authors: useOf([...this.#authors.values()]),
      listers: useOf([...this.#listers.values()]),
      block: useOf([this.#block]),
      shared: useOf([this.#shared]),
    }
  }

  /** A pinned batch overflows into the shared partition if it can. Otherwise each replacement of a batch that had
   *  overflowed would free that room again, and clients could grow the pool without limit. */
  #admitRestored(arrival: Arrival): Admission {
    if (!arrival.isPinned) return charge(arrival.bytes, [this.#shared])
    const admission = this.admit({ ...arrival, from: { kind: 'local' } })
    return admission.kind === 'admitted' ? admission : charge(arrival.bytes, [this.#local])
  }

  /** Reserved partitions that a batch may use, most specific first. */
  #reservedFor({ author, from }: Arrival): Account[] {
    if (from.kind === 'local') return [this.#local]
    const accounts: Account[] = []
    const ofAuthor = this.#authors.get(author)
    if (ofAuthor !== undefined) accounts.push(ofAuthor)
    const ofLister = from.kind === 'lister' ? this.#listers.get(from.validator) : undefined
    if (ofLister !== undefined) accounts.push(ofLister)
    if (from.kind === 'block') accounts.push(this.#block)
    return accounts
  }

  #admitToShared({ author, from, bytes }: Arrival): Admission {
    if (!this.#shared.hasRoomFor(bytes)) return { kind: 'refused', reason: 'full' }
    if (from.kind === 'block') return charge(bytes, [this.#shared])
    const ofAuthor = this.#userOf(`author ${author}`)
    if (!this.#isWithinShare(ofAuthor, bytes, authorDivisor))
      return { kind: 'refused', reason: 'author-quota' }
    const relayer = relayerOf(from)
    const ofPeer = relayer === undefined ? undefined : this.#userOf(relayer)
    if (ofPeer !== undefined && !this.#isWithinShare(ofPeer, bytes, peerDivisor))
      return { kind: 'refused', reason: 'peer-quota' }
    const users = ofPeer === undefined ? [ofAuthor] : [ofAuthor, ofPeer]
    for (const user of users) this.#users.set(user.key, user)
    return charge(bytes, [this.#shared, ...users])
  }

  /** Admits a lister's oldest batch beyond that lister's partition, unless an earlier one is still there. */
  #admitAsOldest({ id, bytes }: Arrival): Admission | undefined {
    for (const { validator } of (id && this.#oldest.get(id)) ?? []) {
      const partition = this.#listers.get(validator)
      const excess = this.#userOf(`oldest ${validator}`)
      if (partition === undefined || excess.used.batches > 0) continue
      this.#users.set(excess.key, excess)
      return charge(bytes, [partition, excess])
    }
    return undefined
  }

  /** Whether an author or peer (`user`) may add `bytes` to the shared partition. Afterwards, its usage times `divisor`
   *  must not exceed the free space. */
  #isWithinShare(user: Account, bytes: number, divisor: number): boolean {
    const { used, max } = this.#shared
    const freeBytes = max.bytes - used.bytes - bytes
    const freeBatches = max.batches - used.batches - 1
    return (
      (user.used.bytes + bytes) * divisor <= freeBytes && (user.used.batches + 1) * divisor <= freeBatches
    )
  }

  #userOf(key: string): Account {
    return this.#users.get(key) ?? new Account(key, this.#shared.max)
  }
}

function charge(bytes: number, accounts: readonly Account[]): Admission {
  for (const account of accounts) account.add(bytes)
  return { kind: 'admitted', charge: { bytes, accounts } }
}

/** Account key, in the shared partition, of the peer that delivered a batch. Undefined if the batch came directly from
 *  its author, in which case only the author's quota applies. */
function relayerOf(from: Origin): string | undefined {
  if (from.kind === 'peer') return `peer ${from.peer}`
  return from.kind === 'lister' ? `lister ${from.validator}` : undefined
}

function resized(known: Account | undefined, { key, max }: { key: string; max: Size }): Account {
  if (known === undefined) return new Account(key, max)
  known.max = max
  return known
}

function portion(max: Size, count: number): Size {
  return { bytes: Math.floor((max.bytes * count) / 16), batches: Math.floor((max.batches * count) / 16) }
}

function useOf(accounts: readonly Account[]): PartUse {
  const sum = (sizes: readonly Size[]): Size => ({
    bytes: sizes.reduce((total, size) => total + size.bytes, 0),
    batches: sizes.reduce((total, size) => total + size.batches, 0),
  })
  return {
    used: sum(accounts.map((account) => account.used)),
    max: sum(accounts.map((account) => account.max)),
  }
}
