// Main-thread proxy for a trie that runs on a worker thread (trie-worker.ts). The trie is the largest CPU cost per
// message. The worker returns its new pages and this side writes them together with their block, so the disk holds the
// same data in the same order with or without the worker. A worker failure is fatal, like a disk failure.
import { extname } from 'node:path'
import { fileURLToPath } from 'node:url'
import { type Transferable, Worker } from 'node:worker_threads'
import { openStateTrie, prepareTrie } from '../replica/index.ts'
import type { Log } from '../replica/ports.ts'
import { type ChainStore, provableRoots, ReadFailure, StorageError } from '../../state/storage/index.ts'
import {
  type ExecutedTrie,
  type PagePiece,
  type SearchResult,
  type SearchScope,
  type RepairableTrie,
  TrieError,
  type TrieFailure,
  type TrieRules,
  type TrieSettings,
  type TrieTop,
  type TrieWrites,
} from '../../core/trie/index.ts'
import {
  type Answer,
  type Appended,
  type Call,
  type CallName,
  type Failure,
  type Opened,
  pack,
  type TrieCalls,
  type TrieThreadData,
  trieThreadRole,
} from './trie-calls.ts'

/** The same young generation size as the main thread (cli/node-process.ts): three semi-spaces of 8 MiB. */
const resourceLimits = { maxYoungGenerationSizeMb: 24 }

export interface TrieThreadOptions extends TrieSettings {
  readonly store: ChainStore
  /** Directory of the page files. */
  readonly directory: string
  /** Called once if the thread fails after it was opened. */
  readonly onFailed: (error: Error) => void
  /** The worker's entry file; only tests set it. */
  readonly file?: URL
}

/** The thread needs a core that is otherwise idle. Without one the threads merely alternate, and every block waits for
 *  one to wake the other. On two cores, the thread gives a sole validator about a fifth more throughput, but costs each of
 *  four validators 3% more CPU time per block. */
const coresMin = { alone: 2, shared: 4 } as const

/** Resolves the `trieThread` option for a machine with the given number of cores.
 *  @param machine.isShared whether other nodes run on it too. */
export function wantsTrieThread(
  trieThread: 'auto' | 'always' | 'never',
  machine: { readonly cores: number; readonly isShared: boolean },
): boolean {
  if (trieThread !== 'auto') return trieThread === 'always'
  return machine.cores >= (machine.isShared ? coresMin.shared : coresMin.alone)
}

/** Opens the trie on a worker thread, or on this thread if none can be started. `onMissing` is passed to
 *  `prepareTrie`. */
export async function openTrieThread(
  { log, ...options }: TrieThreadOptions & { readonly log: Pick<Log, 'warn'> },
  onMissing?: () => void,
): Promise<RepairableTrie> {
  try {
    return await TrieThread.open(options, onMissing)
  } catch (error) {
    // The store failed, not the thread: opening it in this thread would fail too.
    if (error instanceof StorageError || error instanceof TrieError) throw error
    log.warn({ error }, 'cannot start the trie thread; falling back to the main thread')
    return openStateTrie(options, onMissing)
  }
}

/** Limit on proof requests in flight to the worker, so that untrusted clients cannot delay blocks. */
const pathsMax = 8

interface Waiting {
  readonly resolve: (value: never) => void
  readonly reject: (error: unknown) => void
}

export class TrieThread implements RepairableTrie {
  readonly #worker: Worker
  readonly #waiting = new Map<number, Waiting>()
  readonly #onFailed: (error: Error) => void
  /** Queued proof requests, in order. */
  readonly #pathsWaiting: (() => void)[] = []
  #pathsUnderWay = 0
  #nextId = 0
  #height: number
  #top: TrieTop
  /** Why the worker no longer responds. */
  #end: Error | undefined

  private constructor(worker: Worker, { height, top }: Opened, onFailed: (error: Error) => void) {
    this.#worker = worker
    this.#onFailed = onFailed
    this.#height = height
    this.#top = top
    worker.on('message', (answer: Answer) => this.#settle(answer))
    worker.on('error', (error: Error) => this.#fail(error))
    worker.on('messageerror', (error) => this.#fail(error))
    worker.on('exit', () => this.#fail(new Error('it exited')))
  }

  /** Runs `prepareTrie`, then opens the trie from the page files in `directory`. Rejects if no thread can be started,
   *  or with the errors of `prepareTrie`.
   *  @param onMissing passed to `prepareTrie`. */
  static async open(
    {
      store,
      directory,
      cachedBytesMax,
      rule,
      fullTrieLeaves,
      onFailed,
      file = workerFile(),
    }: TrieThreadOptions,
    onMissing?: () => void,
  ): Promise<TrieThread> {
    await prepareTrie(store, onMissing)
    const checkpoint = store.readTrieCheckpoint()
    const data: TrieThreadData = {
      role: trieThreadRole,
      directory,
      checkpoint: checkpoint === undefined ? undefined : Uint8Array.from(checkpoint),
      pastMax: provableRoots,
      cachedBytesMax,
      rule,
      fullTrieLeaves,
    }
    const worker = new Worker(file, { name: 'trie', workerData: data, resourceLimits })
    // The worker keeps the process alive until `close`: during startup or shutdown there may be no other open handle.
    return new TrieThread(worker, await firstMessageOf(worker), onFailed)
  }

  get height(): number {
    return this.#height
  }

  get top(): TrieTop {
    return this.#top
  }

  execute(
    base: number,
    data: readonly Uint8Array[],
    rules: TrieRules = {},
  ): Promise<ExecutedTrie | undefined> {
    const packed = pack(data)
    return this.#call('execute', [base, packed, rules], [packed.bytes.buffer, packed.ends.buffer])
  }

  async append(executed: ExecutedTrie): Promise<TrieWrites | undefined> {
    const appended = await this.#call('append', [executed])
    if (appended === undefined) return undefined
    this.#height = executed.height
    this.#top = appended.top
    return { pages: this.#piecesOf(appended), checkpoint: appended.checkpoint }
  }

  async search(key: Uint8Array, height: number, scope: SearchScope): Promise<SearchResult | undefined> {
    if (this.#pathsUnderWay >= pathsMax)
      await new Promise<void>((resolve) => this.#pathsWaiting.push(resolve))
    this.#pathsUnderWay += 1
    try {
      return await this.#call('search', [Uint8Array.from(key), height, scope])
    } finally {
      this.#pathsUnderWay -= 1
      this.#pathsWaiting.shift()?.()
    }
  }

  scrub(from: number): Promise<TrieFailure | 'done' | number | undefined> {
    return this.#call('scrub', [from])
  }

  rebuild(height: number, data: readonly Uint8Array[]): Promise<boolean> {
    const packed = pack(data)
    return this.#call('rebuild', [height, packed], [packed.bytes.buffer, packed.ends.buffer])
  }

  async rewrite(): Promise<TrieWrites | undefined> {
    const written = await this.#call('rewrite', [])
    return written && { pages: this.#piecesOf(written), checkpoint: written.checkpoint }
  }

  async close(): Promise<void> {
    this.#endWith(new StorageError('closed', 'the trie is closed'))
    await this.#worker.terminate()
  }

  async *#piecesOf({ piece }: Appended): AsyncGenerator<PagePiece, void> {
    for (let next = piece; next !== undefined; next = await this.#call('nextPiece', [])) yield next
  }

  #call<K extends CallName>(
    name: K,
    args: Parameters<TrieCalls[K]>,
    transferred: readonly Transferable[] = [],
  ): Promise<ReturnType<TrieCalls[K]>> {
    if (this.#end !== undefined) return Promise.reject(this.#end)
    const id = this.#nextId++
    return new Promise((resolve, reject) => {
      this.#waiting.set(id, { resolve, reject })
      const call: Call<K> = { id, name, args }
      this.#worker.postMessage(call, [...transferred])
    })
  }

  #settle(answer: Answer): void {
    const waiting = this.#waiting.get(answer.id)
    this.#waiting.delete(answer.id)
    if ('failure' in answer) waiting?.reject(errorOf(answer.failure))
    else waiting?.resolve(answer.value as never)
  }

  #fail(cause: Error): void {
    if (this.#end !== undefined) return
    const error = new Error(`the trie thread failed: ${cause.message}`, { cause })
    this.#endWith(error)
    this.#onFailed(error)
  }

  #endWith(error: Error): void {
    this.#end ??= error
    for (const { reject } of this.#waiting.values()) reject(this.#end)
    this.#waiting.clear()
  }
}

function workerFile(): URL {
  return new URL(`./trie-worker${extname(fileURLToPath(import.meta.url))}`, import.meta.url)
}

function firstMessageOf(worker: Worker): Promise<Opened> {
  const { promise, resolve, reject } = Promise.withResolvers<Opened>()
  const onExit = () => reject(new Error('the trie thread exited during startup'))
  const onMessage = (first: Opened | { readonly failure: Failure }) =>
    'failure' in first ? reject(errorOf(first.failure)) : resolve(first)
  worker.once('message', onMessage).once('error', reject).once('exit', onExit)
  return promise.finally(() => {
    worker.off('error', reject).off('exit', onExit)
  })
}

function errorOf(failure: Failure): Error {
  switch (failure.kind) {
    case 'trie':
      return new TrieError(failure.failure)
    case 'read':
      return new ReadFailure(failure.path, Object.assign(new Error(), failure.cause))
    case 'storage':
      return new StorageError(failure.code, failure.message)
    case 'other': {
      const error = new Error(failure.message)
      if (failure.stack !== undefined) error.stack = failure.stack
      return error
    }
  }
}
