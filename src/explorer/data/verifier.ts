// Sends jobs to the verification worker (worker.ts), and keeps its validator sets up to date.
import { signal } from '@preact/signals'
import { getJson, NodeError } from './api.ts'
import type { Results, Job } from './worker.ts'

let worker: Worker | undefined
let nextNumber = 0
const waiting = new Map<number, PromiseWithResolvers<unknown>>()

interface WorkerReply {
  readonly number: number
  readonly result?: unknown
  readonly error?: string
}

function getWorker(): Worker {
  if (worker !== undefined) return worker
  worker = new Worker(new URL('page/checker.js', location.href.replace(/[?#].*$/, '')))
  worker.addEventListener('message', ({ data: { number, result, error } }: MessageEvent<WorkerReply>) => {
    const pending = waiting.get(number)
    waiting.delete(number)
    if (error === undefined) pending?.resolve(result)
    else pending?.reject(new NodeError(`The node's response is malformed (${error}).`))
  })
  // The worker's script has not loaded. The next job starts another worker.
  worker.addEventListener('error', () => {
    worker = undefined
    for (const pending of waiting.values()) pending.reject(new NodeError('The verifier did not load.'))
    waiting.clear()
  })
  return worker
}

let settleTrust: () => void = () => undefined
const trustSettled = new Promise<void>((resolve) => {
  settleTrust = resolve
})

/** First height of the newest verified validator set. */
export const newestSetFrom = signal(1)

/** Runs a job. If its proof refers to an unknown validator set, first fetches and verifies the changes of set.
 *  @throws NodeError if that request fails, in which case the proof may still be valid. */
export async function verify<K extends Job['kind']>(job: Job & { readonly kind: K }): Promise<Results[K]> {
  const before = newestSetFrom.value
  const result = await run<K>(job)
  if (!('reason' in result) || result.reason !== 'other-validators') return result
  await fetchValidatorSets()
  return newestSetFrom.value > before ? run<K>(job) : result
}

let synced = { height: 0, done: Promise.resolve() }

/** Makes the worker know the validator set of a final block, for jobs that have no proof to name it. */
export function syncValidatorSets(height: number): Promise<void> {
  if (height > synced.height) synced = { height, done: fetchValidatorSets() }
  return synced.done.catch((error: unknown) => {
    synced.height = 0
    throw error
  })
}

async function fetchValidatorSets(): Promise<void> {
  for (;;) {
    const known = newestSetFrom.value
    const proof = await getJson<unknown>(`/v1/validators/sets?after=${known - 1}`)
    if (proof === undefined) return
    const { from } = await run<'sets'>({ kind: 'sets', proof })
    // The proof is invalid or stale, so there is nothing more to learn.
    if (from <= known) return
    newestSetFrom.value = from
  }
}

/** All other jobs wait until the genesis is loaded. */
async function run<K extends Job['kind']>(job: Job & { readonly kind: K }): Promise<Results[K]> {
  if (job.kind !== 'trust') await trustSettled
  const number = nextNumber++
  const pending = Promise.withResolvers<unknown>()
  waiting.set(number, pending)
  getWorker().postMessage({ number, job })
  const result = await pending.promise
  if (job.kind === 'trust') settleTrust()
  return result as Results[K]
}
