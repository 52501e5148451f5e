// Reloads a file when it changes. A file that is invalid or lost changes nothing. It raises a warning, as a stale one does.
import { readFileSync, realpathSync, type Stats, statSync } from 'node:fs'
import type { WarningView } from '../../api/index.ts'
import { HomeError } from '../../../state/home/home-error.ts'
import { quietly } from '../../../util/quietly.ts'

/** A file is read once it has not changed for this long, so that a half-written one is not applied. */
const pollMs = 200

export class FileWatch {
  readonly #path: string
  readonly #load: () => void
  readonly #mountedFrom: string | undefined
  #seen: string
  /** The last version that was applied or found invalid. */
  #judged: string | undefined
  /** Of the content that was last applied. */
  #applied: string
  #failure: string | undefined

  /** The caller applies the file's present content, after this call. @param load applies the file, or throws. */
  constructor(path: string, load: () => void) {
    this.#path = path
    this.#load = load
    this.#mountedFrom = mountSourceOf(path)
    this.#seen = versionOf(path)
    this.#judged = this.#seen
    this.#applied = stampOf(path)
    this.#failure = this.#staleness()
  }

  /** Polls, because change events get lost on network file systems and behind replaced symlinks. Returns the function
   *  that stops it. */
  start(): () => void {
    const timer = setInterval(() => this.poll(), pollMs).unref()
    return () => clearInterval(timer)
  }

  poll(): void {
    const before = this.#seen
    this.#seen = versionOf(this.#path)
    if (this.#seen === before && this.#seen !== this.#judged) this.reload()
  }

  reload(): void {
    this.#judged = this.#seen
    this.#failure = this.#staleness()
    const stamp = stampOf(this.#path)
    // An edit of a stale file still applies: it may revoke a token.
    if (this.#failure !== undefined && stamp === this.#applied) return
    try {
      this.#load()
      this.#applied = stamp
    } catch (error) {
      this.#failure = (error as Error).message
      // A read may succeed later, whereas invalid content stays invalid.
      if (!(error instanceof HomeError)) this.#judged = undefined
    }
  }

  warnings(): WarningView[] {
    if (this.#failure === undefined) return []
    return [{ code: 'reload-failed', reason: `the previous settings still apply: ${this.#failure}` }]
  }

  /** A mount of a single file keeps showing the old file after another was renamed into its place. The old one is then
   *  unlinked, or has another name. */
  #staleness(): string | undefined {
    const source = mountSourceOf(this.#path)
    const isRenamed = source !== undefined && source !== (this.#mountedFrom ?? source)
    if (!isRenamed && statsOf(this.#path)?.nlink !== 0) return undefined
    return `${this.#path}: a stale mount of a single file that has been replaced`
  }
}

/** Where a file that is a mount point is in its own file system; undefined for other files, and outside Linux. */
function mountSourceOf(path: string): string | undefined {
  try {
    const point = realpathSync(path).replace(
      /[ \t\n\\]/g,
      (char) => `\\${char.charCodeAt(0).toString(8).padStart(3, '0')}`,
    )
    const mounts = readFileSync('/proc/self/mountinfo', 'utf8').split('\n')
    return mounts.map((line) => line.split(' ')).findLast((fields) => fields[4] === point)?.[3]
  } catch {
    return undefined
  }
}

/** Differs after each change of the file. */
function versionOf(path: string): string {
  const stats = statsOf(path)
  return stats === undefined
    ? 'missing'
    : [stats.ino, stats.nlink, stats.size, stats.mtimeMs, stats.ctimeMs].join()
}

/** Unlike the version, it stays the same when the file is renamed or unlinked. */
function stampOf(path: string): string {
  const stats = statsOf(path)
  return [stats?.ino, stats?.size, stats?.mtimeMs].join()
}

function statsOf(path: string): Stats | undefined {
  return quietly(() => statSync(path))
}
