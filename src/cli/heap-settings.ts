// Garbage collector settings for a node. Unlike those in node-process.ts, they can be set from inside the process.
import { setFlagsFromString } from 'node:v8'

/** Batches live in buffers outside the heap. By default V8 runs a full collection for every 64 MiB of them, which is a third
 *  of the CPU time with large messages. The first flag counts them as part of the heap instead. Memory could then grow to
 *  four times the live data between collections, so the second flag bounds that. */
const flags = ['--external-memory-accounted-in-global-limit', '--heap-growing-percent=150']

/** V8 flags change between versions, and an unknown flag prints an error. This is the V8 version of Node 26. */
const testedVersion = '14.6.'

/** The flags for a V8 version, except those that the operator has passed to Node in any spelling. */
export function heapFlagsFor(version: string, nodeArguments: readonly string[]): string[] {
  if (!version.startsWith(testedVersion)) return []
  const nameOf = (flag: string) => flag.replaceAll('_', '-').replace(/^--(no-?)?|=.*$/g, '')
  return flags.filter((flag) => !nodeArguments.map(nameOf).includes(nameOf(flag)))
}

export function applyHeapSettings(): void {
  for (const flag of heapFlagsFor(process.versions.v8, process.execArgv)) setFlagsFromString(flag)
}
