// Finds the processes on which a command depends: npm or npx with a shell between them, and a terminal that may hang
// up. When npm is told to end, it ends only its shell. Nobody tells a program that its starter was killed.
import { spawnSync } from 'node:child_process'
import { readFileSync, readlinkSync } from 'node:fs'
import { isatty } from 'node:tty'

const lookIntervalMs = 500
/** Most processes up to the package runner: npm, its shell and `npm start`'s own script, with room for a script that
 *  calls another. */
const depthMax = 8
const packageRunner =
  /^(\S*\/)?(node\s+\S*\/)?(npm|npx|pnpm|pnpx|yarn|yarnpkg|bun|bunx)(-cli)?(\.[cm]?js)?(\s|$)/

type Environment = Readonly<Record<string, string | undefined>>

interface ProcessView {
  readonly parent: number
  readonly command: string
}

/** Resolves when the parent process that should outlive this one has ended: a program with a channel to it, npm, or a
 *  process between them. Never resolves if there is none: a
 *  shell may end and leave its programs in the background. */
export function untilAbandoned(env: Environment): Promise<string> {
  const gone = 'the parent process exited'
  return new Promise((resolve) => {
    if (process.send !== undefined) {
      if (!process.connected) return resolve(gone)
      process.once('disconnect', () => resolve(gone))
      // The open channel must not keep the process alive once the work is done.
      process.channel?.unref()
      return
    }
    const starters = startersOf(process.ppid, viewOf)
    const [parent] = starters
    if (parent === undefined) return
    const isKept = outlivesTerminal(env)
    let hasHungUp = false
    if (isKept)
      process.once('SIGHUP', () => {
        hasHungUp = true
      })
    const timer = setInterval(() => {
      if (starters.every(isAlive)) return
      clearInterval(timer)
      // If the terminal hangs up under nohup, only npm ends. If npm is told to end, it also ends its shell, or this
      // process if there is no shell between them.
      const isHangup = hasHungUp || starters.length === 1 || isAlive(parent)
      if (!(isKept && isHangup)) resolve(gone)
    }, lookIntervalMs)
    timer.unref()
  })
}

/** Whether a package runner that started this process ended before this process could watch it, for example if someone
 *  stops `npm start` during the installation. */
export function isAbandoned(env: Environment): boolean {
  const isStarted = env.npm_lifecycle_event !== undefined && !outlivesTerminal(env)
  return isStarted && startersOf(process.ppid, viewOf).length === 0
}

/** Ids of the processes from the parent up to the nearest package runner; empty if there is no runner above. */
export function startersOf(parent: number, view: (id: number) => ProcessView | undefined): number[] {
  const ids: number[] = []
  for (let id = parent; id > 1 && ids.length < depthMax; ) {
    const found = view(id)
    if (found === undefined) return []
    ids.push(id)
    if (packageRunner.test(found.command)) return ids
    id = found.parent
  }
  return []
}

/** Whether this process should outlive its terminal. Node forgets that `nohup` had SIGHUP ignored, so this looks for
 *  other traces: the name that bash and zsh write in `_`, standard input that nohup made unreadable, or a terminal to
 *  which none of the streams leads. */
export function outlivesTerminal(env: Environment): boolean {
  if (/(^|\/)nohup$/.test(env._ ?? '')) return true
  if (process.platform !== 'linux') return isDetached()
  const flags = /^flags:\s*(\d+)/m.exec(textOf('/proc/self/fdinfo/0'))?.[1] ?? '0'
  const isWriteOnly = (Number.parseInt(flags, 8) & 3) === 1
  return (isWriteOnly && linkOf('/proc/self/fd/0') === '/dev/null') || (hasTerminal() && isDetached())
}

/** Whether a terminal controls this process, so that SIGHUP may mean its end. */
export function hasTerminal(): boolean {
  return process.platform === 'linux' ? Number(statOf(process.pid)[4] ?? 0) !== 0 : !isDetached()
}

function isDetached(): boolean {
  return ![0, 1, 2].some(isatty)
}

function viewOf(id: number): ProcessView | undefined {
  if (process.platform === 'linux') {
    const parent = Number(statOf(id)[1])
    const command = textOf(`/proc/${id}/cmdline`).replaceAll('\0', ' ')
    return Number.isSafeInteger(parent) ? { parent, command } : undefined
  }
  const { stdout } = spawnSync('ps', ['-o', 'ppid=,command=', '-p', String(id)], { encoding: 'utf8' })
  const [, parent, command = ''] = /^\s*(\d+)\s+(.*)/.exec(stdout ?? '') ?? []
  return parent === undefined ? undefined : { parent: Number(parent), command }
}

function isAlive(id: number): boolean {
  // An ended process stays in the list until its parent asks for its exit code.
  if (process.platform === 'linux') return /^[^ZX]$/.test(statOf(id)[0] ?? 'X')
  try {
    return process.kill(id, 0)
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM'
  }
}

/** State, parent, group, session, terminal … of a process; empty if the process is gone. */
function statOf(id: number): string[] {
  const text = textOf(`/proc/${id}/stat`)
  // The name before these fields may contain blanks and brackets.
  return text === '' ? [] : text.slice(text.lastIndexOf(')') + 2).split(' ')
}

function textOf(path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    // The process ended.
    return ''
  }
}

function linkOf(path: string): string {
  try {
    return readlinkSync(path)
  } catch {
    // The stream is closed.
    return ''
  }
}
