// A stand-in for restic that keeps its snapshots in memory. test/full/disk/restic.test.ts runs the real one.
import { lstatSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { type System, systemOf } from '../../src/cli/systemd/system.ts'

interface Snapshot {
  readonly id: string
  readonly time: string
  readonly hostname: string
  readonly tags: readonly string[]
  readonly paths: readonly string[]
  readonly files: Map<string, Buffer>
}

export class FakeRestic {
  readonly calls: string[] = []
  readonly snapshots: Snapshot[] = []
  #added = 0
  locks: { id: string; time: number; isExclusive: boolean }[] = []
  /** Runs before each command. It fails the command by returning its error output. */
  before: (subcommand: string) => string | undefined = () => undefined
  /** Answers the job's questions about its units. */
  systemctl = (_line: string): string => ''
  /** How many of the oldest snapshots `forget` reports as removed, and whether it really deletes them. */
  expired = { count: 0, isDeletable: true }

  add(tags: readonly string[], files = new Map<string, Buffer>(), paths: readonly string[] = []): void {
    const id = String(this.#added++).padStart(8, 'a')
    this.snapshots.push({ id, time: new Date().toISOString(), hostname: 'debian', tags, paths, files })
  }

  readonly system: System = {
    root: '/',
    find: () => undefined,
    run: async (command, _variables, listeners) => {
      const [program, subcommand = '', ...args] = command
      if (program === 'find') return systemOf(process.env).run(command)
      if (program === 'systemctl') return { code: 0, out: this.systemctl(command.join(' ')), err: '' }
      this.calls.push([subcommand, ...args].join(' '))
      const failure = this.before(subcommand)
      const isLocked = this.locks.some(
        ({ isExclusive }) =>
          ['forget', 'prune'].includes(subcommand) || (isExclusive && subcommand === 'backup'),
      )
      const err = failure ?? (isLocked ? 'repository is already locked by PID 7\n' : undefined)
      if (err !== undefined) return { code: 1, out: '', err }
      const lines = this.#answer(subcommand, args)
      for (const line of lines) listeners?.onLine?.(line)
      return { code: 0, out: lines.join('\n'), err: '' }
    },
  }

  #answer(subcommand: string, args: readonly string[]): string[] {
    const argumentOf = (flag: string) => args[args.indexOf(flag) + 1] ?? ''
    const files = [...(this.snapshots.find(({ id }) => args.includes(id))?.files ?? [])]
    if (subcommand === 'snapshots') return [JSON.stringify(this.snapshots)]
    if (subcommand === 'list') return this.snapshots.map(({ id }) => id)
    if (subcommand === 'ls')
      return files.map(([path, { length }]) =>
        args.includes('--json') ? JSON.stringify({ type: 'file', path, size: length }) : path,
      )
    if (subcommand === 'dump')
      return files.filter(([path]) => args.includes(path)).map(([, bytes]) => String(bytes))
    if (subcommand === 'forget') {
      const { count, isDeletable } = this.expired
      const [remove, keep] = [this.snapshots.slice(0, count), this.snapshots.slice(count)]
      if (isDeletable) this.snapshots.splice(0, count)
      return [JSON.stringify([{ keep, remove: count > 0 ? remove : null }])]
    }
    if (subcommand === 'unlock')
      this.locks = this.locks.filter(({ time }) => args.length === 0 && Date.now() - time < 30 * 60_000)
    const paths = args.slice(args.indexOf('--') + 1)
    if (subcommand === 'backup')
      this.add(argumentOf('--tag').split(','), new Map(paths.flatMap(filesAt)), paths)
    if (subcommand === 'restore')
      for (const [path, bytes] of files) {
        mkdirSync(dirname(join(argumentOf('--target'), path)), { recursive: true })
        writeFileSync(join(argumentOf('--target'), path), bytes)
      }
    return []
  }
}

/** Like restic, it follows no symlink. */
function filesAt(path: string): [string, Buffer][] {
  const stats = lstatSync(path)
  if (stats.isDirectory()) return readdirSync(path).flatMap((name) => filesAt(join(path, name)))
  return stats.isFile() ? [[path, readFileSync(path)]] : []
}
