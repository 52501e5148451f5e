// Makes the retry of a `blob.Submit` the same messages as the call that timed out, so that the chain gets them once. Equal
// blobs are not deduplicated otherwise: each call has its own nonce, from which its messages' timestamps count up.
import { createHash, randomInt } from 'node:crypto'
import type { Height } from '../../core/types/index.ts'
import { BoundedMap } from '../../util/bounded-map.ts'
import { bytesForPiece } from './cut-blobs.ts'
import { isFinal, RpcError, timedOut } from './errors.ts'
import type { CallStore, OpenCall } from './ports.ts'

export const nonceRange = 2 ** 32

/** The proxy passes these to a node as options of `blob.Submit`. */
export interface Attempt {
  readonly nonce: number
  /** Only for a retry: no earlier block has the messages (protocol CL8). */
  readonly since?: Height | undefined
}

interface Submit {
  readonly address: string
  /** As sent by the client. */
  readonly blobs: readonly unknown[]
  readonly nextHeight: Height
}

/** @param persist call it before the chain can get the blobs. */
type Send<T> = (attempt: Attempt, persist: () => Promise<void>) => Promise<T>

/** A node has at most this many calls in progress. */
export const callsMax = 25_000
const equalCallsMax = 100

export class Retries {
  /** The attempts that timed out, by the digest of their calls, oldest first. */
  readonly #inDoubt = new BoundedMap<string, Attempt[]>(callsMax)
  /** Their sizes, so that other calls need not be hashed. */
  readonly #sizes = new BoundedMap<number, true>(callsMax)
  #nextNonce = randomInt(nonceRange)
  readonly #store: CallStore | undefined

  /** Without a store, a call after a restart is a new one. */
  constructor(store?: CallStore) {
    this.#store = store
    for (const call of store?.calls ?? []) this.#remember(call)
  }

  /** Runs `send` with the nonce of an equal call that timed out, or else with a new one. */
  async run<T>({ address, blobs, nextHeight }: Submit, send: Send<T>): Promise<T> {
    const texts = blobs.flatMap(textsOf)
    const size = texts.reduce((sum, { length }) => sum + length, 0)
    const earlier = this.#sizes.has(size) ? this.#inDoubt.get(digestOf(address, texts))?.shift() : undefined
    const attempt: Attempt = earlier ?? {
      nonce: this.#takeNonce(blobs.length + Math.ceil(size / bytesForPiece)),
    }
    const { nonce, since = nextHeight } = attempt
    const openCall = () => ({ digest: digestOf(address, texts), size, nonce, since })
    try {
      const result = await send(attempt, async () => this.#store?.add(openCall()))
      this.#store?.remove(nonce)
      return result
    } catch (error) {
      const isRefusal = error instanceof RpcError && error.message !== timedOut
      if (isFinal(error) || (isRefusal && earlier === undefined)) {
        this.#store?.remove(nonce)
        throw error
      }
      this.#remember(openCall())
      // The refusal of a retry leaves the first attempt in doubt.
      throw isRefusal ? new RpcError(timedOut) : error
    }
  }

  #remember({ digest, size, nonce, since }: OpenCall): void {
    const equal = [...(this.#inDoubt.get(digest) ?? []), { nonce, since }]
    this.#inDoubt.set(digest, equal.slice(-equalCallsMax))
    this.#sizes.set(size, true)
  }

  #takeNonce(timestampCount: number): number {
    const nonce = this.#nextNonce
    this.#nextNonce = (nonce + timestampCount) % nonceRange
    return nonce
  }
}

/** The attempt that the options of a call name, if any. */
export function attemptOf(options: unknown): Attempt | undefined {
  const { nonce, since } = (options ?? {}) as { readonly nonce?: unknown; readonly since?: unknown }
  if (!isCount(nonce)) return undefined
  return { nonce: nonce % nonceRange, since: isCount(since) ? since : undefined }
}

function isCount(value: unknown): value is number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= 0
}

function textsOf(blob: unknown): string[] {
  const { namespace, data, commitment } = (blob ?? {}) as Readonly<Record<string, unknown>>
  return [namespace, data, commitment].map((field) => (typeof field === 'string' ? field : ''))
}

function digestOf(address: string, texts: readonly string[]): string {
  const hash = createHash('sha256')
  for (const text of [address, ...texts]) hash.update(`${text.length}:`).update(text)
  return hash.digest('base64')
}
