// A worker thread that verifies signatures, and the code that manages it. It is stateless and exits
// when idle. If it fails or cannot start, it returns no results and callers do the work themselves.
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads'
import { type SignedBytes, verifySignature } from '../../core/crypto/native/index.ts'
import type { Log } from '../replica/ports.ts'

export interface Claims {
  readonly signatures: readonly SignedBytes[]
}

export interface Findings {
  /** Validity of each signature. */
  readonly holds: readonly boolean[]
}

interface Job {
  readonly id: number
  readonly claims: Claims
}

interface Answer {
  readonly id: number
  readonly findings: Findings
}

/** Passed as `workerData`, so that this file knows that it is running as the worker. */
const role = 'diseq-verify'
/** The worker retains nothing. Without a limit, its young generation would grow as large as the process's. */
const resourceLimits = { maxYoungGenerationSizeMb: 4, maxOldGenerationSizeMb: 64 }
const defaultIdleMs = 5_000

export class VerifyingThread {
  readonly #log: Log
  readonly #file: URL
  readonly #idleMs: number
  readonly #pending = new Map<number, (findings: Findings | undefined) => void>()
  #worker: Worker | undefined
  #nextId = 0
  #idle: NodeJS.Timeout | undefined
  /** The worker has failed or was stopped, so callers do all the work themselves. */
  #isOver = false

  /** @param options.file the worker's entry file; only tests set it.
   *  @param options.idleMs idle time after which the worker exits; only tests set it. */
  constructor(log: Log, options: { readonly file?: URL; readonly idleMs?: number } = {}) {
    this.#log = log
    this.#file = options.file ?? new URL(import.meta.url)
    this.#idleMs = options.idleMs ?? defaultIdleMs
  }

  get isRunning(): boolean {
    return this.#worker !== undefined
  }

  /** Verifies the claims; undefined if the worker is unavailable. Never rejects. Copies its argument. */
  find(claims: Claims): Promise<Findings | undefined> {
    if (this.#isOver) return Promise.resolve(undefined)
    const id = this.#nextId++
    clearTimeout(this.#idle)
    return new Promise((resolve) => {
      this.#pending.set(id, resolve)
      try {
        const worker = this.#worker ?? this.#start()
        const job: Job = { id, claims: copyOf(claims) }
        worker.postMessage(job)
      } catch (error) {
        // The system may forbid threads, or have too many.
        this.#failed(error)
      }
    })
  }

  /** Stops the worker permanently. Pending calls resolve to undefined. */
  async stop(): Promise<void> {
    this.#isOver = true
    clearTimeout(this.#idle)
    for (const id of [...this.#pending.keys()]) this.#settle(id, undefined)
    await this.#end()
  }

  #start(): Worker {
    const worker = new Worker(this.#file, { name: 'verify', workerData: role, resourceLimits })
    this.#worker = worker
    // The thread must not keep the process alive.
    worker.unref()
    worker.on('message', ({ id, findings }: Answer) => {
      this.#settle(id, findings)
      if (this.#pending.size > 0) return
      this.#idle = setTimeout(() => void this.#end(), this.#idleMs).unref()
    })
    worker.on('error', (error) => this.#failed(error))
    worker.on('messageerror', (error) => this.#failed(error))
    worker.on('exit', () => {
      // A newer thread has its own calls, which must not fail with this one.
      if (this.#worker === worker) this.#failed(new Error('it exited'))
    })
    return worker
  }

  #failed(error: unknown): void {
    if (!this.#isOver)
      this.#log.warn({ error }, 'the signature verification thread failed; falling back to the main thread')
    void this.stop()
  }

  #settle(id: number, findings: Findings | undefined): void {
    this.#pending.get(id)?.(findings)
    this.#pending.delete(id)
  }

  async #end(): Promise<void> {
    const worker = this.#worker
    this.#worker = undefined
    await worker?.terminate()
  }
}

/** Copies views to buffers of their exact size. Otherwise the whole buffer behind a view would be copied to the
 *  thread. */
function copyOf({ signatures }: Claims): Claims {
  const exact = (bytes: Uint8Array) =>
    bytes.length === bytes.buffer.byteLength ? bytes : Uint8Array.from(bytes)
  return {
    signatures: signatures.map(({ publicKey, message, signature }) => ({
      publicKey,
      message: exact(message),
      signature: exact(signature),
    })),
  }
}

/** Verifies the claims, stopping at the first invalid signature, which invalidates the block anyway. Never throws,
 *  because all of this data is untrusted. */
export function findingsOf({ signatures }: Claims): Findings {
  const failed = signatures.findIndex((signed) => !verifySignature(signed))
  return { holds: signatures.map((_, at) => failed === -1 || at < failed) }
}

if (!isMainThread && workerData === role) {
  parentPort?.on('message', ({ id, claims }: Job) => {
    const answer: Answer = { id, findings: findingsOf(claims) }
    parentPort?.postMessage(answer)
  })
}
