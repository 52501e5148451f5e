// Verifies a list of signatures on several cores. The caller works from the front of the list, and helper threads from
// its end. The caller never waits for a helper, so one that is slow, has failed or cannot start changes only the speed.
import type { Worker } from 'node:worker_threads'
import { signatureBytes } from '../portable/encoding.ts'
import { type SignedBytes, verifySignature } from './ed25519.ts'
import { locate } from './location.ts'
import { type Job, states } from './verify-job.ts'

/** A helper takes 40 ms to start, which is the time of some 600 signatures. */
const claimsMin = { toStart: 500, toShare: 16 } as const
const helpersMax = 3
const idleMs = 5_000
const resourceLimits = { maxYoungGenerationSizeMb: 4 }

let helpers: Worker[] = []
let hasFailed = false
let idle: NodeJS.Timeout | undefined

/** Returns a function that gives the verdict of `verifySignature` on the claim with an index. It is fastest if the indexes
 *  ascend. The helpers keep no process alive. */
export function verifyMany(claims: readonly SignedBytes[]): (index: number) => boolean {
  if (helpers.length === 0 && claims.length >= claimsMin.toStart) startHelpers()
  const progress = helpers.length > 0 && claims.length >= claimsMin.toShare ? share(claims) : undefined
  return (index) => {
    const state = progress && Atomics.compareExchange(progress, index, states.open, states.taken)
    if (state === states.valid || state === states.invalid) return state === states.valid
    return verifySignature(claims[index] as SignedBytes)
  }
}

function startHelpers(): void {
  const file = locate('verify-helper')
  if (file === undefined) return
  try {
    // Not imported: a bundle starts no helper, and may run where these modules do not exist.
    const { availableParallelism } = process.getBuiltinModule('node:os')
    const { Worker } = process.getBuiltinModule('node:worker_threads')
    while (!hasFailed && helpers.length < Math.min(helpersMax, availableParallelism() - 1)) {
      // The program's own options, such as `--import`, are not meant for a helper.
      const options = { execArgv: [], env: {}, resourceLimits }
      const helper = new Worker(file, options).on('error', giveUp)
      helper.unref()
      helpers.push(helper)
    }
  } catch {
    giveUp()
  }
}

/** The helper's file may be missing, and the system may forbid threads or have too many. */
function giveUp(): void {
  hasFailed = true
  stopHelpers()
}

function stopHelpers(): void {
  for (const helper of helpers) helper.postMessage(undefined)
  helpers = []
}

/** Hands the claims to the helpers, and returns their progress. */
function share(claims: readonly SignedBytes[]): Uint8Array {
  const sizeBytes = claims.reduce((sum, { message }) => sum + signatureBytes + message.length, 0)
  const progress = new Uint8Array(new SharedArrayBuffer(claims.length))
  const bytes = new Uint8Array(new SharedArrayBuffer(sizeBytes))
  const offsets = [0]
  let end = 0
  for (const [index, { signature, message }] of claims.entries()) {
    if (signature.length === signatureBytes) bytes.set(signature, end)
    else progress[index] = states.invalid
    bytes.set(message, end + signatureBytes)
    end += signatureBytes + message.length
    offsets.push(end)
  }
  const job: Job = { progress, keys: claims.map(({ publicKey }) => publicKey), bytes, offsets }
  for (const helper of helpers) helper.postMessage(job)
  clearTimeout(idle)
  idle = setTimeout(stopHelpers, idleMs).unref()
  return progress
}
