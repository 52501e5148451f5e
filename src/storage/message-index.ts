// Finds a message's place in the chain by the message's id. Ids are spread evenly, so one single index would receive
// new entries everywhere between the older ones, and LevelDB would sort all of them again and again: at a million
// messages that was a fifth of a node's work. The index is therefore divided into parts, each for the messages of
// consecutive blocks. LevelDB sorts only the newest part, and a full part never changes. A Bloom filter in memory for
// each part tells in which parts an id cannot be, which spares nearly all reads, because most ids asked for are new.
// `ChainStore` owns the index and reports every block as it is written.
import type { Height, MessageId } from '../types/index.ts'
import { checked } from './checked-store.ts'
import { putSealed, unseal } from './checksummed.ts'
import { corrupted } from './errors.ts'
import { describeKey } from './key-names.ts'
import type { KeyValueStore, WriteOperation } from './key-value.ts'
import { messageFilterKey, messagePlaceKey, metaKeys, ofLaterParts, placesOfPart } from './keys.ts'
import {
  decodeMessagePlace,
  decodeNumber,
  encodeMessagePlace,
  encodeNumber,
  type MessagePlace,
  placeUpTo,
} from './records.ts'

/** Messages from which a part is full; the block that reaches the number still belongs to it. A start reads the ids of
 *  the last part, which are fewer. Each part's filter takes 192 KiB of memory, 1.5 bytes a message; at 100 million
 *  messages that is 150 MB in 763 parts, and looking up a new id takes 71 µs. */
export const defaultPartMessages = 2 ** 17

/** Bits of a filter for each message of a full part. Each id sets six bits within one line of 512. A full part's filter
 *  then passes six of a thousand ids that the part does not have, and each costs a read. */
const bitsPerMessage = 12
const bitsPerId = 6
/** All bits of an id lie in one line of this many bytes, so a look-up reads memory once. */
const lineBytes = 64
const lineBits = lineBytes * 8

/** Messages of a part that tell where it begins, within a few blocks. */
const sampledMessages = 64

/** Bloom filter of one part's messages. An id is a SHA-256 hash, so its own bytes choose its bits. An attacker can
 *  search for ids that share a line and fill that line, which only causes reads that find nothing. */
export class IdFilter {
  readonly bytes: Uint8Array

  /** @param bytes of a stored filter. @throws StorageError `corrupted` if their number is not that of such a filter. */
  constructor(partMessages: number, bytes?: Uint8Array) {
    const size = filterBytes(partMessages)
    if (bytes !== undefined && bytes.length !== size)
      throw corrupted('message filter', `it has ${bytes.length} bytes instead of ${size}`)
    this.bytes = bytes ?? new Uint8Array(size)
  }

  add(place: IdBits): void {
    const { at, masks } = place
    for (let bit = 0; bit < bitsPerId; bit += 1) {
      const byte = at[bit] ?? 0
      this.bytes[byte] = (this.bytes[byte] ?? 0) | (masks[bit] ?? 0)
    }
  }

  /** False only for an id that was not added. */
  mayHave(place: IdBits): boolean {
    const { at, masks } = place
    for (let bit = 0; bit < bitsPerId; bit += 1) {
      if (((this.bytes[at[bit] ?? 0] ?? 0) & (masks[bit] ?? 0)) === 0) return false
    }
    return true
  }
}

/** Positions of one id's bits in filters of one size. The next id overwrites them. */
export class IdBits {
  readonly at = new Uint32Array(bitsPerId)
  readonly masks = new Uint8Array(bitsPerId)
  readonly #lines: number
  readonly #start = Buffer.alloc(12)

  constructor(partMessages: number) {
    this.#lines = filterBytes(partMessages) / lineBytes
  }

  /** @throws RangeError unless the id is in hex. */
  of(id: MessageId): this {
    if (this.#start.write(id, 0, 12, 'hex') !== 12) throw new RangeError('an id has 64 hex digits')
    return this.ofBytes(this.#start, 0)
  }

  /** Computes the bits of the id that begins at `offset`. */
  ofBytes(bytes: Uint8Array, offset: number): this {
    const line = (wordAt(bytes, offset) % this.#lines) * lineBytes
    this.#choose(0, line, wordAt(bytes, offset + 4))
    this.#choose(bitsPerId / 2, line, wordAt(bytes, offset + 8))
    return this
  }

  /** Chooses half of the bits, each by 9 bits of `word`. */
  #choose(first: number, line: number, word: number): void {
    for (let bit = 0; bit < bitsPerId / 2; bit += 1) {
      const position = (word >>> (9 * bit)) & (lineBits - 1)
      this.at[first + bit] = line + (position >>> 3)
      this.masks[first + bit] = 1 << (position & 7)
    }
  }
}

export class MessageIndex {
  readonly #store: KeyValueStore
  readonly #partMessages: number
  readonly #bits: IdBits
  /** Number of the first part. Earlier ones were pruned. */
  #first: number
  /** One filter for each part; the last part is not full. */
  readonly #filters: IdFilter[]
  /** Messages in the last part. */
  #count: number
  /** Those that the block adds whose operations were made last. */
  #coming = 0

  private constructor(
    store: KeyValueStore,
    {
      partMessages,
      first,
      filters,
      count,
    }: { partMessages: number; first: number; filters: IdFilter[]; count: number },
  ) {
    this.#store = store
    this.#partMessages = partMessages
    this.#bits = new IdBits(partMessages)
    this.#first = first
    this.#filters = filters
    this.#count = count
  }

  /** Reads the filters, and the ids of the part that is not full.
   *  @param partMessages from 1 on; a store keeps the value with which it was made.
   *  @throws StorageError `corrupted`. */
  static async open(store: KeyValueStore, partMessages = defaultPartMessages): Promise<MessageIndex> {
    const filters: IdFilter[] = []
    const stored = store.get(metaKeys.firstPart)
    const first = stored === undefined ? 0 : decodeNumber(stored, 'first part of the message index')
    for (;;) {
      const key = messageFilterKey(first + filters.length)
      const sealed = store.get(key)
      if (sealed === undefined) break
      filters.push(new IdFilter(partMessages, unseal('message filter', key, sealed)))
    }
    const part = first + filters.length
    await refuseLaterParts(store, part)
    const last = await filterOfPart(store, { part, partMessages })
    if (last.count >= partMessages)
      throw corrupted('message index', `part ${part} is full, but has no filter`)
    const all = [...filters, last.filter]
    return new MessageIndex(store, { partMessages, first, filters: all, count: last.count })
  }

  /** Entries of a block's messages, in sequence. Call `added` once they are written.
   *  @param mayRepeat whether an earlier block may have equal messages, whose places follow the new ones then. */
  *operationsFor(
    height: number,
    ids: readonly MessageId[],
    mayRepeat = false,
  ): Generator<WriteOperation, void> {
    const part = this.#first + this.#filters.length - 1
    const filter = this.#filters.at(-1)
    if (filter === undefined) throw new RangeError('an index has a part that is not full')
    let [index, replaced] = [0, 0]
    for (const id of ids) {
      const key = messagePlaceKey(part, id)
      const bits = this.#bits.of(id)
      const earlier = mayRepeat && filter.mayHave(bits) ? this.#store.get(key) : undefined
      // A restart counts the entries, so that parts end at the same blocks with and without one.
      if (earlier !== undefined) replaced += 1
      filter.add(bits)
      const place = encodeMessagePlace({ height, index })
      yield { type: 'put', key, value: earlier === undefined ? place : Buffer.concat([place, earlier]) }
      index += 1
    }
    this.#coming = ids.length - replaced
    if (this.#isFull) yield putSealed(messageFilterKey(part), filter.bytes)
  }

  /** Call when a block is written. */
  added(): void {
    const isFull = this.#isFull
    this.#count = isFull ? 0 : this.#count + this.#coming
    if (isFull) this.#filters.push(new IdFilter(this.#partMessages))
  }

  /** The part from which on messages of blocks from `height` on are; earlier parts can go. The last part always stays. */
  async firstPartFrom(height: Height): Promise<number> {
    let part = this.#first
    for (const last = this.#first + this.#filters.length - 1; part < last; part += 1) {
      // All of a part's blocks are before any block of the next part.
      let next = Number.POSITIVE_INFINITY
      for await (const [, place] of this.#store.iterate({
        ...placesOfPart(part + 1),
        limit: sampledMessages,
      }))
        next = Math.min(next, decodeMessagePlace(place).height)
      if (next > height) break
    }
    return part
  }

  /** Hides all parts before this one. Call `forgotten` once that is written; their places can be deleted then. */
  operationsToForget(part: number): WriteOperation[] {
    const filters = Array.from({ length: part - this.#first }, (_, at) => messageFilterKey(this.#first + at))
    const first = { type: 'put', key: metaKeys.firstPart, value: encodeNumber(part) } as const
    return filters.length === 0 ? [] : [first, ...filters.map((key) => ({ type: 'del', key }) as const)]
  }

  forgotten(part: number): void {
    this.#filters.splice(0, part - this.#first)
    this.#first = part
  }

  /** Finds the newest place of each message in the chain up to a height, or undefined if the chain does not have it
   *  there. */
  async find(
    ids: readonly MessageId[],
    upTo: Height = Number.MAX_SAFE_INTEGER,
  ): Promise<(MessagePlace | undefined)[]> {
    const keys: Uint8Array[] = []
    const idOfKey: number[] = []
    for (const [at, id] of ids.entries()) {
      const bits = this.#bits.of(id)
      for (let part = this.#filters.length - 1; part >= 0; part -= 1) {
        if (this.#filters[part]?.mayHave(bits) !== true) continue
        keys.push(messagePlaceKey(this.#first + part, id))
        idOfKey.push(at)
      }
    }
    const places: (MessagePlace | undefined)[] = ids.map(() => undefined)
    for (const [at, bytes] of (await this.#store.getMany(keys)).entries()) {
      if (bytes !== undefined) places[idOfKey[at] ?? 0] ??= placeUpTo(bytes, upTo)
    }
    return places
  }

  get #isFull(): boolean {
    return this.#count + this.#coming >= this.#partMessages
  }
}

/** Rebuilds a part's filter from the part's entries, and counts them. */
export async function filterOfPart(
  store: KeyValueStore,
  { part, partMessages }: { readonly part: number; readonly partMessages: number },
): Promise<{ readonly filter: IdFilter; readonly count: number }> {
  const filter = new IdFilter(partMessages)
  const bits = new IdBits(partMessages)
  let count = 0
  for await (const key of checked(store).keys(placesOfPart(part))) {
    filter.add(bits.ofBytes(key, key.length - 32))
    count += 1
  }
  return { filter, count }
}

/** Refuses entries of later parts where a part has no filter: the missing filter would hide them. */
async function refuseLaterParts(store: KeyValueStore, part: number): Promise<void> {
  for (const range of ofLaterParts(part)) {
    for await (const key of checked(store).keys({ ...range, limit: 1 }))
      throw corrupted('message index', `there is ${describeKey(key)}, but no filter of part ${part}`)
  }
}

function filterBytes(partMessages: number): number {
  return Math.ceil((partMessages * bitsPerMessage) / lineBits) * lineBytes
}

function wordAt(bytes: Uint8Array, at: number): number {
  const high = ((bytes[at] ?? 0) << 8) | (bytes[at + 1] ?? 0)
  const low = ((bytes[at + 2] ?? 0) << 8) | (bytes[at + 3] ?? 0)
  return ((high << 16) | low) >>> 0
}
