// Counts the sealed messages that a former validator's key may still have to open (protocol Z4, Z7). Nothing is read until the
// key has lost its power. Then the blocks of its term are searched in the background, and later blocks for the answers.
import { setTimeout as sleep } from 'node:timers/promises'
import { decodeAnswer, setOfGenesis } from '../../core/codec/index.ts'
import { sha256, verifySignature, x25519 } from '../../core/crypto/native/index.ts'
import type { ValidatorSets } from '../replica/index.ts'
import type { Log } from '../replica/ports.ts'
import { type Committee, committeeOf, isFor, peekSealed, verifySealed } from '../../client/sealed/scheme.ts'
import { Tally } from '../../client/sealed/tally.ts'
import type { Bookmark, ChainStore } from '../../state/storage/index.ts'
import type { Genesis, Height, MessageId, PublicKey, TimeMs, ValidatorIndex } from '../../core/types/index.ts'
import type { Pace } from '../../util/steps.ts'

interface Options {
  readonly genesis: Genesis
  readonly votingKey: PublicKey
  readonly sets: Pick<ValidatorSets, 'indexOf' | 'leftAt'>
  readonly store: Pick<ChainStore, 'tip' | 'firstHeight' | 'readContent' | 'readServedSets'>
  /** Holds the height at which the search resumes after a restart. */
  readonly bookmarkOf: (validator: ValidatorIndex) => Pick<Bookmark, 'read' | 'save'>
  readonly log: Pick<Log, 'warn'>
  /** Only tests set it. */
  readonly heldBytesMax?: number
}

export type Unopened =
  | { readonly searchedPercent: number }
  /** `isPartial`: there may be more than fit in memory. */
  | { readonly count: number; readonly lastDeadline: TimeMs; readonly isPartial: boolean }

interface Held {
  readonly tally: Tally
  readonly height: Height
  readonly opensAt: TimeMs
}

/** The first height of a set, and its committee if the key has shares in it. */
type Period = readonly [from: Height, committee: Committee | undefined]

/** Above this, further sealed messages wait until those in memory are opened. */
const defaultHeldBytesMax = 16 * 1024 * 1024
/** The search gets a quarter of the main thread. */
const [sliceMs, restMs] = [5, 15]
const savedEveryMs = 10_000
const retryMs = 10_000

export class UnopenedMessages {
  readonly #options: Options
  readonly #stopping = new AbortController()
  readonly #held = new Map<MessageId, Held>()
  #heldBytes = 0
  /** The first block whose sealed messages did not fit in memory. */
  #skippedFrom: Height | undefined
  /** The next block to read; 0 before the search has begun. */
  #next = 0
  #saved = { height: 0, atMs: 0 }
  #isSearching = false
  #sliceEndMs = 0
  readonly #pace: Pace = {
    pageShare: 1,
    isDue: () => performance.now() > this.#sliceEndMs,
    pause: async () => {
      await sleep(restMs, undefined, { signal: this.#stopping.signal })
      this.#sliceEndMs = performance.now() + sliceMs
    },
  }

  constructor(options: Options) {
    this.#options = options
  }

  /** Undefined if the key has not left, or no message awaits it. */
  get state(): Unopened | undefined {
    const leftAt = this.#leftAt
    if (leftAt === undefined) return undefined
    const next = this.#held.size === 0 ? (this.#skippedFrom ?? this.#next) : this.#next
    if (next < leftAt) return { searchedPercent: Math.floor((100 * next) / leftAt) }
    if (this.#held.size === 0) return undefined
    const lastDeadline = [...this.#held.values()].reduce((last, { opensAt }) => Math.max(last, opensAt), 0)
    return { count: this.#held.size, lastDeadline, isPartial: this.#skippedFrom !== undefined }
  }

  /** Call at the start, and after each final block. */
  wake(): void {
    if (!this.#isSearching && this.#hasWork) void this.#search()
  }

  stop(): void {
    this.#stopping.abort()
  }

  get #leftAt(): Height | undefined {
    return this.#options.sets.leftAt(this.#options.votingKey)
  }

  get #hasWork(): boolean {
    const leftAt = this.#leftAt
    if (leftAt === undefined || this.#stopping.signal.aborted) return false
    return this.#next <= this.#options.store.tip.height && (this.#next < leftAt || this.#held.size > 0)
  }

  async #search(): Promise<void> {
    const { signal } = this.#stopping
    this.#isSearching = true
    while (this.#hasWork)
      await this.#readBlocks().catch(async (error: unknown) => {
        if (!signal.aborted) this.#options.log.warn({ error }, 'cannot search for sealed messages; retrying')
        await sleep(retryMs, undefined, { signal }).catch(() => undefined)
      })
    this.#isSearching = false
  }

  /** Reads up to the present tip, whose validator sets are all stored. */
  async #readBlocks(): Promise<void> {
    const { votingKey, sets, store, bookmarkOf } = this.#options
    // The next height starts first.
    await this.#pace.pause()
    const [last, validator] = [store.tip.height, sets.indexOf(votingKey) ?? 0]
    const [bookmark, periods] = [bookmarkOf(validator), await this.#periodsOf(validator)]
    if (this.#next === 0) {
      const [saved = 0] = await bookmark.read()
      const [first = this.#leftAt ?? 1] = periods.find(([, committee]) => committee !== undefined) ?? []
      this.#next = Math.max(saved, first)
    }
    while (this.#hasWork && this.#next <= last) {
      const height = Math.max(this.#next, store.firstHeight)
      await this.#read(height, periods.findLast(([from]) => from <= height)?.[1])
      this.#next = height + 1
      if (this.#held.size === 0)
        [this.#next, this.#skippedFrom] = [this.#skippedFrom ?? this.#next, undefined]
      if (!this.#hasWork || performance.now() - this.#saved.atMs > savedEveryMs) await this.#save(bookmark)
    }
  }

  async #periodsOf(validator: ValidatorIndex): Promise<Period[]> {
    const { genesis, store } = this.#options
    return [{ from: 1, set: setOfGenesis(genesis) }, ...(await store.readServedSets())].map(
      ({ from, set }) => {
        const committee = set.validators[validator]?.power ? committeeOf(set, genesis.faultModel) : undefined
        return [from, typeof committee === 'object' ? committee : undefined]
      },
    )
  }

  async #read(height: Height, committee: Committee | undefined): Promise<void> {
    const { genesis, store, heldBytesMax = defaultHeldBytesMax } = this.#options
    const content = await store.readContent(height, this.#pace)
    if (content === undefined) return
    if (committee !== undefined && this.#heldBytes > heldBytesMax) this.#skippedFrom ??= height
    const trust = { genesis, sha256, verifySignature, x25519 }
    for (const { message } of content.messages) {
      if (this.#pace.isDue()) await this.#pace.pause()
      this.#count(decodeAnswer(message.data), height)
      if (committee === undefined || this.#skippedFrom !== undefined || peekSealed(message) === undefined)
        continue
      // A copy, because a view would keep its whole batch in memory.
      const sealed = verifySealed(trust, { ...message, data: new Uint8Array(message.data) })
      if (sealed === undefined || this.#held.has(sealed.id)) continue
      if (!isFor(committee, sealed) || sealed.opensAt <= content.block.header.time) continue
      const tally = new Tally(trust, committee, sealed)
      this.#held.set(sealed.id, { tally, height, opensAt: sealed.opensAt })
      this.#heldBytes += sealed.sizeBytes
    }
  }

  #count(answer: ReturnType<typeof decodeAnswer>, height: Height): void {
    const held = answer && this.#held.get(answer.id)
    if (answer === undefined || held === undefined || held.height === height) return
    held.tally.add(answer)
    if (held.tally.outcome.verdict === 'pending') return
    this.#held.delete(answer.id)
    this.#heldBytes -= held.tally.sizeBytes
  }

  /** A restart resumes at the oldest unopened message, so no tally has to be stored. */
  async #save(bookmark: Pick<Bookmark, 'save'>): Promise<void> {
    const [oldest] = this.#held.values()
    const height = oldest?.height ?? this.#next
    if (height !== this.#saved.height && !this.#stopping.signal.aborted) await bookmark.save([height])
    this.#saved = { height, atMs: performance.now() }
  }
}
