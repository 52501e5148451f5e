// Fills a chain with messages before a measurement, because a long chain behaves differently.
import { setTimeout as pause } from 'node:timers/promises'
import { Following } from './following.ts'
import { Offer } from './offer.ts'
import { Tally } from './tally.ts'
import type { Target } from './target.ts'
import { randomWorkload } from './workload.ts'

interface FillOptions {
  /** Number of messages, at least 1. */
  readonly count: number
  /** Called now and then with the number of final messages. */
  readonly onProgress?: (finalCount: number) => void
  /** Longest wait at the end for messages that the system accepted but does not make final. */
  readonly quietMs?: number
  /** Time without any final message after which the filling fails. */
  readonly stallMs?: number
}

/** As small as possible for every system, because only their number matters. */
const messageBytes = 32
const load = { rate: 'max', groupSize: 100, inFlight: 64 } as const
const pendingMax = 20_000
const pollMs = 50

/** Sends messages as fast as the target accepts them, until at least `count` are final.
 *  @returns the number of final messages. Up to 20,000 that were already on their way come on top.
 *  @throws Error if the target cannot be followed, or makes nothing final for `stallMs`, with the last failure of a
 *  request. */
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
  /** Milliseconds since the last message became final. */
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
