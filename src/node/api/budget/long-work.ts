// The order in which work gets the main thread under overload: short work, such as votes and probes, comes first, then
// long work that is under way, such as executing a large block, and then further large requests.
import { subscribe } from 'node:diagnostics_channel'
import { setImmediate as nextIteration, setTimeout as sleep } from 'node:timers/promises'
import type { Pace } from '../../../util/steps.ts'

const sliceMs = 50
/** The total time for which one piece of work waits for new connections, so that a flood of them cannot stop it. */
const acceptingMaxMs = 500

let pausedCount = 0
let acceptedCount = 0
subscribe('net.server.socket', () => {
  acceptedCount += 1
})

/** The pace of a piece of long work that starts now. */
export function longWork(): Pace {
  let sliceEndsAtMs = performance.now() + sliceMs
  let acceptingLeftMs = acceptingMaxMs
  return {
    pageShare: 1,
    isDue: () => performance.now() >= sliceEndsAtMs,
    async pause() {
      pausedCount += 1
      acceptingLeftMs = await afterShortWork(acceptingLeftMs)
      pausedCount -= 1
      sliceEndsAtMs = performance.now() + sliceMs
    },
  }
}

/** Resolves when a further large request may start. */
export async function afterOtherWork(restMs = 0): Promise<void> {
  if (restMs > 0) await sleep(restMs)
  await afterShortWork()
  while (pausedCount > 0) await nextIteration()
}

/** libuv accepts one connection per iteration of the event loop, so a probe behind 200 others would wait for 200
 *  slices. This waits for an iteration that accepts none, and returns what is left of `limitMs`. */
export async function afterNewConnections(limitMs = acceptingMaxMs): Promise<number> {
  const deadlineMs = performance.now() + limitMs
  let seenCount: number
  do {
    seenCount = acceptedCount
    await nextIteration()
  } while (seenCount !== acceptedCount && performance.now() < deadlineMs)
  return deadlineMs - performance.now()
}

async function afterShortWork(limitMs?: number): Promise<number> {
  // The first immediate may run before the loop polls for I/O again.
  await nextIteration()
  return afterNewConnections(limitMs)
}
