// Reads the limits that Linux sets for this process. A cgroup's limit also binds every cgroup below it, as a systemd slice
// does its services, and a pod its containers.
import { readFileSync } from 'node:fs'

/** A file's text; empty if it cannot be read. */
type Read = (path: string) => string

const mount = '/sys/fs/cgroup'

/** Infinity if there is no limit. */
export function cgroupMemoryBytes(read: Read = textOf): number {
  return lowest(
    cgroupFolders('memory', read).flatMap((folder) => [
      ...['max', 'high', 'limit_in_bytes'].map((name) => read(`${folder}/memory.${name}`)),
      // Version 1 also reports the limit of parents that a container cannot see.
      /^hierarchical_memory_limit (\d+)/m.exec(read(`${folder}/memory.stat`))?.[1],
    ]),
  )
}

/** How many processes and threads the cgroup or the user may have; Infinity if there is no limit. */
export function tasksMax(read: Read = textOf): number {
  return lowest([
    ...cgroupFolders('pids', read).map((folder) => read(`${folder}/pids.max`)),
    /^Max processes +(\d+)/m.exec(read('/proc/self/limits'))?.[1],
  ])
}

/** The process's cgroup and all above it, in both versions. A container may have its own mounted as the root. */
function cgroupFolders(controller: string, read: Read): string[] {
  return [...read('/proc/self/cgroup').matchAll(/^\d+:([^:]*):(.*)$/gm)].flatMap(
    ([, names = '', path = '']) => {
      if (names !== '' && !names.split(',').includes(controller)) return []
      const parts = [names === '' ? mount : `${mount}/${controller}`, ...path.split('/').filter(Boolean)]
      return parts.map((_, at) => parts.slice(0, at + 1).join('/'))
    },
  )
}

function lowest(texts: readonly (string | undefined)[]): number {
  return Math.min(...texts.map(Number).filter((limit) => limit > 0))
}

function textOf(path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    return ''
  }
}
