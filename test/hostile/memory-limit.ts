// Limits the memory of one node with a cgroup below this process's own, which can only add a limit. Version 2 of cgroups
// allows no limit below a cgroup that has processes, so there, and without root, only the node's heap is limited.
import { randomUUID } from 'node:crypto'
import { mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { waitFor } from '../support/wait.ts'

export interface MemoryLimit {
  /** A command that runs the command after it under the limit; empty if only the heap is limited. */
  readonly launcher: readonly string[]
  readonly nodeOptions: readonly string[]
  /** Call when the node has ended. */
  remove(): Promise<void>
}

export function limitMemory(mebibytes: number): MemoryLimit {
  const cgroup = makeCgroup()
  if (cgroup === undefined) {
    // Under a limit, Node gives about half of it to the heap.
    return { launcher: [], nodeOptions: [`--max-old-space-size=${mebibytes / 2}`], remove: async () => {} }
  }
  writeFileSync(join(cgroup, 'memory.limit_in_bytes'), String(mebibytes * 2 ** 20))
  return {
    launcher: ['sh', '-c', 'echo $$ > "$0/cgroup.procs" && exec "$@"', cgroup],
    nodeOptions: [],
    async remove() {
      const isEmpty = () => readFileSync(join(cgroup, 'cgroup.procs'), 'utf8') === ''
      await waitFor("the node's children have ended too", isEmpty, { timeoutMs: 10_000 })
      rmdirSync(cgroup)
    },
  }
}

function makeCgroup(): string | undefined {
  const own = /^\d+:memory:(.*)$/m.exec(readFileSync('/proc/self/cgroup', 'utf8'))?.[1]
  if (own === undefined) return undefined
  const path = join('/sys/fs/cgroup/memory', own, `diseq-hostile-${randomUUID()}`)
  try {
    mkdirSync(path)
    return path
  } catch {
    return undefined
  }
}
