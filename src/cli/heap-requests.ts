// How `diseq debug dump --heap` asks the running node for its heap: by a file in the home, which the node looks for and
// takes away. A number in `node.pid` would not do: it may be old, and name another program by now, or come from another
// container, and a signal ends a program that does not expect it.
import { chmodSync, existsSync, renameSync, rmSync, statSync, unwatchFile, watchFile } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { writeHeapSnapshot } from 'node:v8'
import { homePaths } from '../home/home.ts'
import type { Log } from '../replica/ports.ts'
import { replaceFileSync } from '../storage/whole-file.ts'
import { Failure } from './errors.ts'

/** The node looks for a request as often. */
const lookEveryMs = 500
/** A busy node may take a while to look. */
const defaultTakenWithinMs = 5_000
const writtenWithinMs = 120_000

/** The node's side, until the function that it gives is called. */
export function answerHeapRequests(home: string, log: Log): () => void {
  const { heapRequest } = homePaths(home)
  const write = () => writeHeap(home, log)
  const look = () => {
    if (!existsSync(heapRequest)) return
    rmSync(heapRequest, { force: true })
    write()
  }
  // A request that no node answered may be left from an earlier command.
  rmSync(heapRequest, { force: true })
  watchFile(heapRequest, { interval: lookEveryMs, persistent: false }, look)
  // Builds before this one asked by a signal, which would end the node if nobody took it.
  process.on('SIGUSR2', write)
  return () => {
    unwatchFile(heapRequest, look)
    process.off('SIGUSR2', write)
  }
}

/** A heap that can't be written is no reason to stop a node. */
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

/** The command's side: the file of the heap. @throws Failure where no node of this home answers. */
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
