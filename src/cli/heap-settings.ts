// Garbage collector settings of a node. Unlike those of node-process.ts they work from inside the process.
import { setFlagsFromString } from 'node:v8'

/** Batches live in buffers outside the heap. By default V8 runs a full collection for every 64 MiB of them, which is a third
 *  of the CPU time with large messages. The first flag counts them as part of the heap instead. Memory could then grow to
 *  four times the live data between collections, so the second flag bounds that. */
const flags = ['--external-memory-accounted-in-global-limit', '--heap-growing-percent=150']

/** V8's flags come and go, and it prints an error for an unknown one. This is the version of Node 26. */
const testedVersion = '14.6.'

/** The flags for a version of V8, except those that the operator has given to Node in any form. */
export function heapFlagsFor(version: string, nodeArguments: readonly string[]): string[] {
  if (!version.startsWith(testedVersion)) return []
  const nameOf = (flag: string) => flag.replaceAll('_', '-').replace(/^--(no-?)?|=.*$/g, '')
  return flags.filter((flag) => !nodeArguments.map(nameOf).includes(nameOf(flag)))
}

export function applyHeapSettings(): void {
  for (const flag of heapFlagsFor(process.versions.v8, process.execArgv)) setFlagsFromString(flag)
}
