// Heap snapshot requests for `diseq debug dump --heap`. The command creates a file in the home, which the node polls
// for and deletes. Signaling the pid in `node.pid` would be unsafe: it may be stale and reused, or belong to another
// container, and the signal would terminate an unrelated process.
import { chmodSync, existsSync, renameSync, rmSync, statSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { writeHeapSnapshot } from 'node:v8'
import { homePaths } from '../home/home.ts'
import type { Log } from '../replica/ports.ts'
import { replaceFileSync } from '../storage/whole-file.ts'
import { Failure } from './errors.ts'

/** How often the node polls for a request. */
const pollIntervalMs = 500
/** A busy node may be slow to poll. */
const defaultTakenWithinMs = 5_000
const writtenWithinMs = 120_000

/** The node's side: serves requests until the returned function is called. */
export function answerHeapRequests(home: string, log: Log): () => void {
  const { heapRequest } = homePaths(home)
  const write = () => writeHeap(home, log)
  const poll = () => {
    if (!existsSync(heapRequest)) return
    rmSync(heapRequest, { force: true })
    write()
  }
  // An earlier command may have left an unanswered request.
  rmSync(heapRequest, { force: true })
  // Not `watchFile`, which misses a file that is created before its first check.
  const timer = setInterval(poll, pollIntervalMs).unref()
  // Earlier releases request a snapshot by this signal, which would terminate the node if unhandled.
  process.on('SIGUSR2', write)
  return () => {
    clearInterval(timer)
    process.off('SIGUSR2', write)
  }
}

/** Logs failures instead of throwing, so that they do not stop the node. */
function writeHeap(home: string, log: Log): void {
  const { heap } = homePaths(home)
  const draft = `${heap}.part`
  log.warn({ path: heap }, 'writing the requested heap snapshot; the node is paused until it finishes')
  try {
    writeHeapSnapshot(draft)
    chmodSync(draft, 0o600)
    renameSync(draft, heap)
  } catch (error) {
    rmSync(draft, { force: true })
    log.warn({ error }, 'could not write the heap snapshot')
  }
}

/** The command's side: returns the snapshot's path. @throws Failure if this home's node does not respond. */
export async function requestHeap(
  home: string,
  onProgress: (what: string) => void,
  takenWithinMs = defaultTakenWithinMs,
): Promise<string> {
  const { heapRequest, heap } = homePaths(home)
  const writtenAt = () => statSync(heap, { throwIfNoEntry: false })?.mtimeMs ?? 0
  const before = writtenAt()
  onProgress('requesting a heap snapshot …')
  replaceFileSync(heapRequest, '')
  try {
    if (!(await holdsWithin(takenWithinMs, () => !existsSync(heapRequest)))) {
      throw new Failure(`${home}: the node is not running, so there is no heap to snapshot; omit --heap`)
    }
  } finally {
    rmSync(heapRequest, { force: true })
  }
  onProgress('the node is writing a heap snapshot …')
  if (await holdsWithin(writtenWithinMs, () => writtenAt() > before)) return heap
  throw new Failure(
    `${home}: no heap snapshot was written within ${writtenWithinMs / 1000} s; see the node's log`,
  )
}

async function holdsWithin(timeoutMs: number, holds: () => boolean): Promise<boolean> {
  for (let waitedMs = 0; waitedMs < timeoutMs; waitedMs += 200) {
    if (holds()) return true
    await pause(200)
  }
  return holds()
}
