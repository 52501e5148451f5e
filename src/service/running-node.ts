// Asks the kernel which database the service's node has open. A unit can name the home in more ways than its text shows.
import { readlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { homePaths } from '../home/home-paths.ts'
import { units } from './layout.ts'
import { ifThere, namesIn, statsOf } from './optional-files.ts'
import type { System } from './system.ts'

/** 0 if the service is not running. */
export async function mainProcessOf(system: System): Promise<number> {
  return Number((await system.run(['systemctl', 'show', '--property=MainPID', '--value', units.node])).out)
}

/** The database that a process has open instead of this home's. Undefined if it has opened none yet. */
export function otherDatabaseOf({ root }: System, processId: number, home: string): string | undefined {
  const directory = join(root, 'proc', String(processId), 'fd')
  // The signing record has a LOCK file too.
  const locks = namesIn(directory).flatMap((name) => {
    const [path, stats] = [ifThere(() => readlinkSync(join(directory, name))), statsOf(join(directory, name))]
    return path !== undefined && stats !== undefined && path.endsWith('/database/LOCK')
      ? [{ path, stats }]
      : []
  })
  const own = statsOf(join(homePaths(home).database, 'LOCK'))
  const [first] = locks
  if (first === undefined || locks.some(({ stats }) => stats.ino === own?.ino && stats.dev === own.dev))
    return undefined
  return dirname(first.path)
}
