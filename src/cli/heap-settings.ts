// Garbage collector settings for a node. Unlike those in node-process.ts, they can be set from inside the process.
import { availableParallelism } from 'node:os'
import { setFlagsFromString } from 'node:v8'

/** Batches live in buffers outside the heap. By default V8 runs a full collection for every 64 MiB of them, which is a third
 *  of the CPU time with large messages. The first flag counts them as part of the heap instead. Memory could then grow to
 *  four times the live data between collections, so the second flag bounds that. */
const memoryFlags = ['--external-memory-accounted-in-global-limit', '--heap-growing-percent=120']

/** V8 marks the heap on four threads, however few cores there are. They leave the main thread a fifth of a single core for
 *  100 ms, which then decides the p99 of finality. This flag limits each phase of a collection to one thread. It showed no
 *  gain with four validators on two cores, so only a node with a single core gets it.
 *  Two alternatives give a lower p99, but fail under load. `--no-concurrent-marking` stretches marking over half a second,
 *  in which a flooded node grows by up to 400 MiB. With a lower priority for the threads, the main thread waits for them. */
const oneThread = '--optimize-gc-for-battery'

/** V8 flags change between versions, and an unknown flag prints an error. This is the V8 version of Node 26. */
const testedVersion = '14.6.'

/** The flags for a V8 version and a number of cores, except those that the operator has passed to Node in any spelling. */
export function heapFlagsFor(version: string, nodeArguments: readonly string[], cores: number): string[] {
  if (!version.startsWith(testedVersion)) return []
  const nameOf = (flag: string) => flag.replaceAll('_', '-').replace(/^--(no-?)?|=.*$/g, '')
  const flags = cores === 1 ? [...memoryFlags, oneThread] : memoryFlags
  return flags.filter((flag) => !nodeArguments.map(nameOf).includes(nameOf(flag)))
}

export function applyHeapSettings(): void {
  const flags = heapFlagsFor(process.versions.v8, process.execArgv, availableParallelism())
  for (const flag of flags) setFlagsFromString(flag)
}
