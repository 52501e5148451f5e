// Main thread's side of the trie that runs on a thread of its own (trie-worker.ts). The trie costs more processor time
// than any other part of a message. The worker sends back its new pages, and this side writes them together with their
// block, so the disk holds the same data in the same order with and without the thread. If the thread fails, the node
// has to stop, as after a failed disk.
import { extname } from 'node:path'
import { fileURLToPath } from 'node:url'
import { type Transferable, Worker } from 'node:worker_threads'
import { openStateTrie, prepareTrie } from '../replica/index.ts'
import type { Log } from '../replica/ports.ts'
import { type ChainStore, provableRoots, StorageError } from '../storage/index.ts'
import {
  type ExecutedTrie,
  type PagePiece,
  type SearchResult,
  type SearchScope,
  type StateTrie,
  TrieError,
  type TrieRules,
  type TrieSettings,
  type TrieTop,
  type TrieWrites,
} from '../trie/index.ts'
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

/** Young objects get the same space as in the node's own main thread (cli/node-process.ts): three halves of 8 MiB. */
const resourceLimits = { maxYoungGenerationSizeMb: 24 }

export interface TrieThreadOptions extends TrieSettings {
  readonly store: ChainStore
  /** Directory of the files of pages. */
  readonly directory: string
  /** Called once if the thread fails after it was opened. */
  readonly onFailed: (error: Error) => void
  /** File that the thread runs; only tests set it. */
  readonly file?: URL
}

/** With fewer cores the threads only take turns: each block would wait for one thread to wake the other, and four nodes
 *  on two cores were no faster. */
const coresMin = 4

/** Resolves the option `trieThread` for a machine with so many cores. */
export function wantsTrieThread(trieThread: 'auto' | 'always' | 'never', cores: number): boolean {
  return trieThread === 'auto' ? cores >= coresMin : trieThread === 'always'
}

/** Opens the trie on a thread of its own, or in this thread if none can be started. `onMissing` is that of
 *  `prepareTrie`. */
export async function openTrieThread(
  { log, ...options }: TrieThreadOptions & { readonly log: Pick<Log, 'warn'> },
  onMissing?: () => void,
): Promise<StateTrie> {
  try {
    return await TrieThread.open(options, onMissing)
  } catch (error) {
    // The store failed, not the thread: opening it in this thread would fail too.
    if (error instanceof StorageError || error instanceof TrieError) throw error
    log.warn({ error }, 'cannot start the trie thread; falling back to the main thread')
    return openStateTrie(options, onMissing)
  }
}

/** Most proofs that the thread works on at a time, so that requests of strangers do not delay blocks. */
const pathsMax = 8

interface Waiting {
  readonly resolve: (value: never) => void
  readonly reject: (error: unknown) => void
}

export class TrieThread implements StateTrie {
  readonly #worker: Worker
  readonly #waiting = new Map<number, Waiting>()
  readonly #onFailed: (error: Error) => void
  /** Proofs that wait for their turn, in order. */
  readonly #pathsWaiting: (() => void)[] = []
  #pathsUnderWay = 0
  #nextId = 0
  #height: number
  #top: TrieTop
  /** Reason why the thread no longer answers. */
  #end: Error | undefined

  private constructor(worker: Worker, { height, top }: Opened, onFailed: (error: Error) => void) {
    this.#worker = worker
    this.#onFailed = onFailed
    this.#height = height
    this.#top = top
    worker.on('message', (answer: Answer) => this.#settle(answer))
    worker.on('error', (error) => this.#fail(error))
    worker.on('messageerror', (error) => this.#fail(error))
    worker.on('exit', () => this.#fail(new Error('it exited')))
  }

  /** Opens the trie of a store whose pages are files in `directory`, as `prepareTrie` leaves it.
   *  @param onMissing as there.
   *  Rejects if no thread can be started, and with the errors of `prepareTrie`. */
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
    // The thread keeps the process alive until `close`: during a start or a stop nothing else may.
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
  worker.once('message', resolve).once('error', reject).once('exit', onExit)
  return promise.finally(() => {
    worker.off('error', reject).off('exit', onExit)
  })
}

function errorOf(failure: Failure): Error {
  switch (failure.kind) {
    case 'trie':
      return new TrieError(failure.failure)
    case 'storage':
      return new StorageError(failure.code, failure.message)
    case 'other': {
      const error = new Error(failure.message)
      if (failure.stack !== undefined) error.stack = failure.stack
      return error
    }
  }
}
