// Garbage collector settings for a node. Unlike those in node-process.ts, they can be set from inside the process.
import { availableParallelism } from 'node:os'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

/** Batches live in buffers outside the heap. By default V8 runs a full collection for every 64 MiB of them, which is a third
 *  of the CPU time with large messages. The first flag counts them as part of the heap instead. Memory could then grow to
 *  four times the live data between collections, so the second flag bounds that. */
const memoryFlags = ['--external-memory-accounted-in-global-limit', '--heap-growing-percent=120']

/** V8 marks the heap on four threads, however few cores there are. They leave the main thread a fifth of a single core
 *  for 100 ms, which then decides the p99 of finality. Without them, the main thread marks in short steps. Lowering their
 *  priority instead would make it wait for them on a saturated machine. */
const stepwiseMarking = '--no-concurrent-marking'
const markingThreads = 4

/** V8 flags change between versions, and an unknown flag prints an error. This is the V8 version of Node 26. */
const testedVersion = '14.6.'

/** The flags for a V8 version and a number of cores, except those that the operator has passed to Node in any spelling. */
export function heapFlagsFor(version: string, nodeArguments: readonly string[], cores: number): string[] {
  if (!version.startsWith(testedVersion)) return []
  const nameOf = (flag: string) => flag.replaceAll('_', '-').replace(/^--(no-?)?|=.*$/g, '')
  const flags = cores < markingThreads ? [...memoryFlags, stepwiseMarking] : memoryFlags
  return flags.filter((flag) => !nodeArguments.map(nameOf).includes(nameOf(flag)))
}

/** Call before any worker thread starts, because all threads share the flags. */
export function applyHeapSettings(): void {
  const flags = heapFlagsFor(process.versions.v8, process.execArgv, availableParallelism())
  // V8 pauses its marking threads for a young collection only while their flag is set, so none may be at work.
  if (flags.includes(stepwiseMarking)) finishMarking()
  for (const flag of flags) setFlagsFromString(flag)
}

function finishMarking(): void {
  setFlagsFromString('--expose-gc')
  runInNewContext('gc()')
}
