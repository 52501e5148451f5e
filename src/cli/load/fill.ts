// Prefills a chain before a measurement, because a long chain performs differently.
import { setTimeout as pause } from 'node:timers/promises'
import { Following } from './following.ts'
import { Offer } from './offer.ts'
import { Tally } from './tally.ts'
import type { Target } from './target.ts'
import { randomWorkload } from './workload.ts'

interface FillOptions {
  /** Number of messages, at least 1. */
  readonly count: number
  /** Called periodically with the number of final messages. */
  readonly onProgress?: (finalCount: number) => void
  /** At the end, how long to wait without progress for accepted messages that are not final yet. */
  readonly quietMs?: number
  /** The prefill fails if no message becomes final for this long. */
  readonly stallMs?: number
}

/** The smallest size that works for every system; only the message count matters. */
const messageBytes = 32
const load = { rate: 'max', groupSize: 100, inFlight: 64 } as const
const pendingMax = 20_000
const pollMs = 50

/** Sends messages as fast as the target accepts them, until at least `count` are final.
 *  @returns the number of final messages, which may exceed `count` by up to 20,000 that were in flight.
 *  @throws Error if the target's stream fails or nothing becomes final for `stallMs`; includes the last request
 *  error. */
export async function fillChain(
  target: Target,
  { count, onProgress, quietMs = 5_000, stallMs = 60_000 }: FillOptions,
): Promise<number> {
  const workload = randomWorkload(messageBytes)
  const tally = new Tally()
  const following = await Following.begin(target, workload, tally)
  let lastError: unknown
  const nowMs = () => performance.now()
  const offer = new Offer({
    ...load,
    pendingMax: Math.max(load.groupSize, Math.min(pendingMax, count)),
    target,
    workload,
    tally,
    nowMs,
    onError: (error) => {
      lastError = error
    },
  })
  let movedMs = nowMs()
  let finalCount = 0
  /** Polls once, and returns the milliseconds since the last message became final. */
  const poll = async () => {
    await pause(pollMs)
    if (following.failure !== undefined) throw following.failure
    if (tally.finalCount > finalCount) {
      finalCount = tally.finalCount
      movedMs = nowMs()
      onProgress?.(finalCount)
    }
    return nowMs() - movedMs
  }
  try {
    offer.start()
    try {
      while (tally.finalCount < count) {
        if ((await poll()) < stallMs) continue
        const reason = lastError === undefined ? '' : ` (${String(lastError)})`
        throw new Error(`${target.name} finalized nothing for ${stallMs / 1_000} s${reason}`)
      }
    } finally {
      await offer.stop()
    }
    while (tally.finalCount < tally.acceptedCount && (await poll()) < quietMs);
    return tally.finalCount
  } finally {
    following.end()
  }
}
