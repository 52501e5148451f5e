// Asks the kernel which home the service's node runs. A unit can name the home in more ways than its text shows.
import { readFileSync, readlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { homePaths } from '../home/home-paths.ts'
import { quietly } from '../home/root-access.ts'
import { units } from './layout.ts'
import { ifThere, namesIn, statsOf } from './optional-files.ts'
import type { System } from './system.ts'

/** 0 if the service is not running. */
export async function mainProcessOf(system: System): Promise<number> {
  return Number((await system.run(['systemctl', 'show', '--property=MainPID', '--value', units.node])).out)
}

/** Whether a process belongs to the service, whose main process may be a wrapper script. */
export function isOfService({ root }: System, main: number, processId: number): boolean {
  const groupOf = (id: number) =>
    quietly(() => readFileSync(join(root, 'proc', String(id), 'cgroup'), 'utf8'))
  return processId === main || (groupOf(main) !== undefined && groupOf(processId) === groupOf(main))
}

/** Whether a process has this home's database open. */
export function hasDatabaseOpen(system: System, processId: number, home: string): boolean {
  const own = statsOf(join(homePaths(home).database, 'LOCK'))
  return descriptorsOf(system, processId).some((path) => {
    const stats = statsOf(path)
    return own !== undefined && stats?.ino === own.ino && stats.dev === own.dev
  })
}

/** The database that a process has open instead of this home's, if its directory has the usual name. */
export function otherDatabaseOf(system: System, processId: number, home: string): string | undefined {
  const lock = descriptorsOf(system, processId)
    .map((path) => ifThere(() => readlinkSync(path)))
    .find((path) => path?.endsWith('/database/LOCK'))
  return lock === undefined || hasDatabaseOpen(system, processId, home) ? undefined : dirname(lock)
}

function descriptorsOf({ root }: System, processId: number): string[] {
  const directory = join(root, 'proc', String(processId), 'fd')
  return namesIn(directory).map((name) => join(directory, name))
}
