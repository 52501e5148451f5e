// Resolves the DNS names of peers and signers. A name has one lookup at a time, which outlives the dial that started it,
// and its last good answer stays in use while DNS is slow or failing. Peers and signers prove their keys, so an outdated
// address costs only a failed dial.
import type { LookupAddress } from 'node:dns'
import dns from 'node:dns/promises'
import { isIP, type LookupFunction } from 'node:net'
import { BoundedMap } from '../../util/bounded-map.ts'
import { LookupProcess } from './lookup-process.ts'

/** A name has no usable answer. The message is the reason, for an operator. */
export class NameError extends Error {}

export interface Resolution {
  /** Set if the name's last good answer is in use: why there is no fresh one. */
  readonly problem?: string
}

interface Lookup {
  readonly startedAt: number
  readonly isLearned: boolean
  readonly result: Promise<Resolution>
}

/** How long after a lookup's start its callers give up on it: with a last good answer, and without. */
const freshWaitMs = 1_000
const firstWaitMs = 4_000
const answersMax = 4_096
const addressesMax = 64

/** DNS errors which say that a name has no records, rather than that a server has failed. */
const noRecordCodes: readonly unknown[] = ['ENOTFOUND', 'ENODATA']
const noAnswer =
  "its DNS name does not resolve: the name servers are slow or failing; check this machine's DNS"

export class Names {
  readonly #lookUp: (name: string) => Promise<LookupAddress[]>
  readonly #now: () => number
  /** Peers can advertise any number of names that are slow to resolve. These get half of the resolver's capacity. */
  readonly #learnedMax: number
  readonly #lookups = new Map<string, Lookup>()
  readonly #addresses = new BoundedMap<string, LookupAddress[]>(answersMax)
  readonly #texts = new BoundedMap<string, string[]>(answersMax)

  /** @param now monotonic clock, in milliseconds. @param capacity how many calls of `lookUp` run at once. */
  constructor(
    lookUp: (name: string) => Promise<LookupAddress[]>,
    now = () => performance.now(),
    capacity = 32,
  ) {
    this.#lookUp = lookUp
    this.#now = now
    this.#learnedMax = Math.floor(capacity / 2)
  }

  /** Call before connecting to a host, and before starting the connection's timeout. Takes at most 4 s.
   *  @param options.isLearned the name came from a peer, not from the configuration.
   *  @param options.signal ends the wait, but not the lookup.
   *  @throws NameError if the name has no answer, fresh or old. */
  async resolve(
    host: string,
    { isLearned = false, signal }: { readonly isLearned?: boolean; readonly signal?: AbortSignal } = {},
  ): Promise<Resolution> {
    if (isIP(host) !== 0) return {}
    const lookup = this.#lookups.get(host) ?? this.#start(host, isLearned)
    const waitMs = this.#addresses.touch(host) === undefined ? firstWaitMs : freshWaitMs
    const resolution =
      lookup === undefined
        ? { problem: 'its DNS name was not looked up: too many lookups are in progress' }
        : await within(lookup.result, lookup.startedAt + waitMs - this.#now(), signal)
    if (!this.#addresses.has(host)) throw new NameError(resolution.problem)
    return resolution
  }

  /** The `lookup` option of a socket. It answers at once with what `resolve` has found. */
  readonly lookup: LookupFunction = (host, { all }, callback) => {
    const known = this.#addresses.has(host) ? Promise.resolve() : this.resolve(host)
    known.then(
      () => {
        const addresses = this.#addresses.get(host) ?? []
        if (all) callback(null, addresses)
        else callback(null, addresses[0]?.address ?? '', addresses[0]?.family)
      },
      (error: NameError) => callback(error, []),
    )
  }

  /** A name's TXT records, or its last ones while the name servers fail. These queries use no thread, and ignore
   *  /etc/hosts and search domains. Calls for one name should not overlap.
   *  @returns no records if DNS says that there are none. @throws NameError if DNS has never answered. */
  async textRecords(name: string): Promise<string[]> {
    try {
      const records = (await dns.resolveTxt(name)).map((chunks) => chunks.join(''))
      this.#texts.set(name, records)
      return records
    } catch (error) {
      if (isWithoutRecords(error)) this.#texts.set(name, [])
      const last = this.#texts.touch(name)
      if (last === undefined) throw new NameError(noAnswer, { cause: error })
      return last
    }
  }

  #start(name: string, isLearned: boolean): Lookup | undefined {
    if (isLearned && [...this.#lookups.values()].filter((each) => each.isLearned).length >= this.#learnedMax)
      return undefined
    const result = this.#lookUp(name)
      .then(
        (addresses): Resolution => {
          this.#addresses.set(name, addresses.slice(0, addressesMax))
          return {}
        },
        (error: unknown) => ({
          problem: isWithoutRecords(error) ? 'its DNS name does not resolve' : noAnswer,
        }),
      )
      .finally(() => this.#lookups.delete(name))
    const lookup = { startedAt: this.#now(), isLearned, result }
    this.#lookups.set(name, lookup)
    return lookup
  }
}

/** The reason for a failed connection, which also names DNS if the address may have been outdated. */
export function withResolution(reason: string, { problem }: Resolution): string {
  return problem === undefined ? reason : `${problem}. At its last known address: ${reason}`
}

function isWithoutRecords(error: unknown): boolean {
  return noRecordCodes.includes((error as Partial<NodeJS.ErrnoException> | undefined)?.code)
}

function within(result: Promise<Resolution>, ms: number, signal?: AbortSignal): Promise<Resolution> {
  const { promise, resolve } = Promise.withResolvers<Resolution>()
  const giveUp = () => resolve({ problem: noAnswer })
  const timer = setTimeout(giveUp, Math.max(0, ms))
  signal?.addEventListener('abort', giveUp)
  void result.then(resolve)
  return promise.finally(() => {
    clearTimeout(timer)
    signal?.removeEventListener('abort', giveUp)
  })
}

const system = new LookupProcess()

/** The resolver of this process. Its answers survive a node's restart within the process, as after a repair. */
export const names = new Names((name) => system.lookup(name), undefined, system.capacity)
