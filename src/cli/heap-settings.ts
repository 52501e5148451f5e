// Garbage collector settings for a node. Unlike those in node-process.ts, they can be set from inside the process.
import { availableParallelism } from 'node:os'
import { setFlagsFromString } from 'node:v8'

/** Batches live in buffers outside the heap. By default V8 runs a full collection for every 64 MiB of them, which is a third
 *  of the CPU time with large messages. This flag counts them as part of the heap instead. Memory could then grow to four
 *  times the live data between collections, so `--heap-growing-percent` bounds that. */
const countBuffers = '--external-memory-accounted-in-global-limit'

/** V8 may decide for good that a literal's objects belong in the old generation. If they are part of a request, each dead
 *  one then gets its whole request promoted, which confirms the decision. */
const noPretenuring = '--no-allocation-site-pretenuring'

/** With four validators on two cores, a growth of 120% saves 4% of the memory, but adds about 14% to the p99 of finality. */
const severalCores = ['--heap-growing-percent=150']

/** V8 marks the heap on four threads, however few cores there are. They leave the main thread a fifth of a single core for
 *  100 ms, which then decides p99. The first flag limits each phase of a collection to one thread. Together, these flags
 *  lower both p99 and memory, but only on a single core.
 *  Two alternatives give a lower p99, but fail under load. `--no-concurrent-marking` stretches marking over half a second,
 *  in which a flooded node grows by up to 400 MiB. With a lower priority for the threads, the main thread waits for them. */
const singleCore = ['--optimize-gc-for-battery', '--heap-growing-percent=120']

/** V8 flags change between versions, and an unknown flag prints an error. This is the V8 version of Node 26. */
const testedVersion = '14.6.'

/** The flags for a V8 version and a number of cores, except those that the operator has passed to Node in any spelling. */
export function heapFlagsFor(version: string, nodeArguments: readonly string[], cores: number): string[] {
  if (!version.startsWith(testedVersion)) return []
  const nameOf = (flag: string) => flag.replaceAll('_', '-').replace(/^--(no-?)?|=.*$/g, '')
  const flags = [countBuffers, noPretenuring, ...(cores === 1 ? singleCore : severalCores)]
  return flags.filter((flag) => !nodeArguments.map(nameOf).includes(nameOf(flag)))
}

export function applyHeapSettings(): void {
  const flags = heapFlagsFor(process.versions.v8, process.execArgv, availableParallelism())
  for (const flag of flags) setFlagsFromString(flag)
}
