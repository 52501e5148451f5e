// Implements the API's ports for the latest state trie.
import type { ApiPorts } from '../../api/index.ts'
import { isTrailer } from '../../../core/codec/index.ts'
import { sha256, toHex } from '../../../core/crypto/native/index.ts'
import type { Mempool } from '../../../core/mempool/index.ts'
import type { ChainReplica } from '../../replica/index.ts'
import type { ChainStore } from '../../../state/storage/index.ts'
import {
  type Hasher,
  inclusionOf,
  keyOf,
  proofToJsonText,
  type StateTrie,
  type TriePath,
} from '../../../core/trie/index.ts'
import type { Batch, BatchId, Message } from '../../../core/types/index.ts'
import { leafData } from '../proofs/proof-data.ts'

interface TrieOptions {
  readonly replica: Pick<ChainReplica, 'head' | 'onFinal'>
  readonly trie: Pick<StateTrie, 'search'>
  readonly store: ChainStore
  readonly pendingKeys: PendingKeys
}

export function triePorts(options: TrieOptions): Pick<ApiPorts, 'stateRoot' | 'merkleProof' | 'waitForKey'> {
  const { replica, store } = options
  return {
    stateRoot: async () => replica.head.state.trie,
    merkleProof: async (key) => {
      const { path } = await searchLatest(options, key)
      if (path?.leaf === undefined) return undefined
      const data = await leafData(store, path.leaf, sha256)
      const proof = inclusionOf(path, key, () => data)
      return proof === undefined ? undefined : proofToJsonText(proof)
    },
    waitForKey: (key, signal) => waitForKey(options, key, signal),
  }
}

/** Finds the path to a key in the latest state, if present.
 *  @param from skips the tries that were closed before this height. */
async function searchLatest(
  { trie, replica: { head } }: TrieOptions,
  key: Uint8Array,
  from = 1,
): Promise<{ readonly path: TriePath | undefined; readonly height: number }> {
  for (;;) {
    const { height } = head.state
    const found = await trie.search(key, height, { from, pathsMax: 0 })
    // Retry if newer blocks evicted the state meanwhile. After state sync, there is no state until the first block.
    if (found !== undefined || head.state.height === height) return { path: found?.paths[0], height }
  }
}

/** Rechecks after every final block, and gives up once no pending message has the key. */
async function waitForKey(options: TrieOptions, key: Uint8Array, signal: AbortSignal): Promise<boolean> {
  const { replica, pendingKeys } = options
  let blocks = 0
  let onBlock = () => {}
  const end = replica.onFinal(() => {
    blocks += 1
    onBlock()
  })
  signal.addEventListener('abort', () => onBlock(), { once: true })
  try {
    for (let from = 1; ;) {
      const seen = blocks
      const { path, height } = await searchLatest(options, key, from)
      if (path !== undefined) return true
      from = height + 1
      if (signal.aborted) return false
      if (blocks > seen) continue
      if (!pendingKeys.has(key)) return false
      await new Promise<void>((resolve) => {
        onBlock = resolve
      })
    }
  } finally {
    end()
  }
}

/** Tracks the trie keys of pending messages, for requests that wait for a key. Each batch is hashed once, lazily, on the
 *  first lookup after it arrives, so the cost between lookups depends only on the batches added and removed. The maps hold
 *  one entry per pending message, so the mempool's limits bound them. */
export class PendingKeys {
  readonly #mempool: Mempool
  readonly #hash: Hasher
  /** Pending batches that have not been hashed yet. */
  readonly #new: Set<BatchId>
  readonly #keysOf = new Map<BatchId, ReadonlySet<string>>()
  /** For each key, the number of batches containing a message with it. */
  readonly #counts = new Map<string, number>()
  /** Keys of messages that are in the submission log and not yet in a batch. No event reports those, so each lookup scans
   *  them; they are few, because they enter a batch within a fraction of a second. */
  readonly #loggedKeys = new WeakMap<Message, string>()

  /** Afterwards, call `add` and `remove` as batches enter and leave the pool. */
  constructor(mempool: Mempool, hash: Hasher) {
    this.#mempool = mempool
    this.#hash = hash
    this.#new = new Set(mempool.held().keys())
  }

  /** Call when batches entered the pool. */
  add(ids: Iterable<BatchId>): void {
    for (const id of ids) if (!this.#keysOf.has(id)) this.#new.add(id)
  }

  /** Call when batches left the pool. */
  remove(ids: Iterable<BatchId>): void {
    for (const id of ids) {
      this.#new.delete(id)
      for (const key of this.#keysOf.get(id) ?? []) {
        const count = (this.#counts.get(key) ?? 0) - 1
        if (count > 0) this.#counts.set(key, count)
        else this.#counts.delete(key)
      }
      this.#keysOf.delete(id)
    }
  }

  /** Whether a pending message has this 32-byte key. */
  has(key: Uint8Array): boolean {
    for (const id of this.#new) this.#hashBatch(id)
    this.#new.clear()
    const wanted = toHex(key)
    if (this.#counts.has(wanted)) return true
    return this.#mempool.logged.all().some(({ message }) => {
      const logged = this.#loggedKeys.get(message) ?? toHex(keyOf(message.data, this.#hash))
      this.#loggedKeys.set(message, logged)
      return logged === wanted
    })
  }

  #keysIn({ messages }: Batch): ReadonlySet<string> {
    return new Set(
      messages.flatMap((message) => (isTrailer(message) ? [] : toHex(keyOf(message.data, this.#hash)))),
    )
  }

  #hashBatch(id: BatchId): void {
    const batch = this.#mempool.get(id)
    if (batch === undefined) return
    const keys = this.#keysIn(batch)
    this.#keysOf.set(id, keys)
    for (const key of keys) this.#counts.set(key, (this.#counts.get(key) ?? 0) + 1)
  }
}
