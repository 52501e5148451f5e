// Records a process's writes, syncs and renames with `strace`, and says from when on some bytes would have survived a
// power loss. Each sync is held back, so that a process which does not wait for one is clearly early.
import { spawnSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { explicitSyncFlags } from '../../../bench/compare/slow-disk.ts'
import { type TestScope, tempDir } from '../scope.ts'

const syncDelayMs = 40

/** The reason to skip a test that traces a process; false if there is none. */
export function lacksStrace(): string | false {
  const { status } = spawnSync('strace', ['-D', '-f', '--seccomp-bpf', '-e', 'trace=fsync', 'true'])
  return status === 0 ? false : 'strace is not installed, or may not trace here'
}

/** Times are those of `Date.now`, with fractions. */
interface Call {
  readonly kind: 'write' | 'sync' | 'rename'
  readonly path: string
  /** What was written, or the new name. */
  readonly bytes: Buffer
  readonly startMs: number
  readonly endMs: number
}

export class DiskTrace {
  /** Runs the command after it under the same process id. */
  readonly launcher: readonly string[]
  readonly #folder: string
  readonly #file: string
  /** The file's content before the process started. */
  readonly #inherited: Buffer
  #read: Call[] | undefined

  /** @param file the real path of the file that `durableMs` is about. */
  constructor(scope: TestScope, file: string) {
    this.#file = file
    this.#inherited = existsSync(file) ? readFileSync(file) : Buffer.alloc(0)
    this.#folder = tempDir(scope)
    const syncs = 'fsync,fdatasync'
    this.launcher = [
      ...['strace', '-D', '-ff', '--seccomp-bpf', '-o', join(this.#folder, 'thread')],
      ...explicitSyncFlags(),
      ...['-qq', '-ttt', '-T', '-y', '-xx', '-s', '1000000'],
      ...['-e', `trace=write,pwrite64,/^rename,${syncs}`],
      ...['-e', `inject=${syncs}:delay_enter=${1_000 * syncDelayMs}`],
    ]
  }

  /** The first write that has these bytes, to a file under `folder`. */
  writeOf(folder: string, bytes: Uint8Array): Call | undefined {
    return this.#calls.find(
      (call) =>
        call.kind === 'write' && call.path.startsWith(folder) && call.bytes.includes(Buffer.from(bytes)),
    )
  }

  /** When the first sync of a file or directory that started after `afterMs` ended; infinity if there was none. */
  syncedMs(path: string, afterMs = 0): number {
    const sync = this.#calls.find(
      (call) => call.kind === 'sync' && call.path === path && call.startMs >= afterMs,
    )
    return sync?.endMs ?? Number.POSITIVE_INFINITY
  }

  /** From when on the file had these bytes for good; infinity if never. A process that finds them there
   *  cannot know whether its predecessor lived to sync the file and its name. */
  durableMs(bytes: Buffer): number {
    const [path, folder] = [this.#file, dirname(this.#file)]
    if (this.#inherited.includes(bytes)) return Math.max(this.syncedMs(path), this.syncedMs(folder))
    const write = this.writeOf(folder, bytes)
    if (write === undefined) return Number.POSITIVE_INFINITY
    const contentMs = this.syncedMs(write.path, write.endMs)
    const renames = this.#calls.filter((call) => call.kind === 'rename' && call.bytes.toString() === path)
    if (write.path === path) {
      const namedMs = renames.findLast(({ endMs }) => endMs <= write.startMs)?.endMs
      return Math.max(contentMs, this.syncedMs(folder, namedMs))
    }
    // A rename before the sync could replace the old content with an empty file.
    const rename = renames.find((call) => call.path === write.path && call.startMs >= contentMs)
    return rename === undefined ? Number.POSITIVE_INFINITY : this.syncedMs(folder, rename.endMs)
  }

  /** The successful calls of all threads, in order. The process must have ended. */
  get #calls(): readonly Call[] {
    this.#read ??= readdirSync(this.#folder)
      .flatMap((name) => readFileSync(join(this.#folder, name), 'latin1').split('\n'))
      .flatMap((line) => callOf(line) ?? [])
      .sort((a, b) => a.startMs - b.startMs)
    return this.#read
  }
}

function callOf(line: string): Call | undefined {
  const [, start, name = '', args = '', duration] =
    /^([\d.]+) (\w+)\((.*)\) += \d.*<([\d.]+)>$/.exec(line) ?? []
  if (start === undefined) return undefined
  const kind = name.includes('write') ? 'write' : name.includes('sync') ? 'sync' : 'rename'
  // Strings are in quotes, and the path of a file descriptor is in angle brackets.
  const [path, bytes = Buffer.alloc(0)] = [
    ...args.matchAll(kind === 'rename' ? /"([^"]*)"/g : /[<"]([^>"]*)[>"]/g),
  ].map(([, hex = '']) => Buffer.from(hex.replaceAll('\\x', ''), 'hex'))
  const startMs = 1_000 * Number(start)
  return { kind, path: String(path), bytes, startMs, endMs: startMs + 1_000 * Number(duration) }
}
