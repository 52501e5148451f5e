// Detects when the process that launched a command goes away: npm or npx with a shell in between, or a terminal that
// hangs up. When npm is terminated, it terminates only its shell, and a process is not notified when its parent is
// killed.
import { spawnSync } from 'node:child_process'
import { readFileSync, readlinkSync } from 'node:fs'
import { isatty } from 'node:tty'

const pollIntervalMs = 500
/** How many ancestors to search for the package runner: npm, its shell and the `npm start` script, plus headroom for
 *  nested scripts. */
const depthMax = 8
const packageRunner =
  /^(\S*\/)?(node\s+\S*\/)?(npm|npx|pnpm|pnpx|yarn|yarnpkg|bun|bunx)(-cli)?(\.[cm]?js)?(\s|$)/

type Environment = Readonly<Record<string, string | undefined>>

interface ProcessView {
  readonly parent: number
  readonly command: string
}

/** Resolves when the supervising process exits: a parent with an IPC channel, npm, or a process between npm and this
 *  one. Never resolves if there is none, because a shell may exit and leave its jobs in the background. */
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
      // If the terminal hangs up under nohup, only npm exits. If npm is terminated, it also terminates its shell, or
      // this process if there is no shell in between.
      const isHangup = hasHungUp || starters.length === 1 || isAlive(parent)
      if (!(isKept && isHangup)) resolve(gone)
    }, pollIntervalMs)
    timer.unref()
  })
}

/** Resolves when the program that runs this command exits, whether it runs it directly or through a package runner. */
export function untilCallerExits(): Promise<void> {
  const starters = startersOf(process.ppid, viewOf)
  const runner = starters.at(-1)
  const callers = runner === undefined ? [process.ppid] : [...starters, viewOf(runner)?.parent ?? runner]
  return new Promise((resolve) => {
    const timer = setInterval(() => {
      // A caller outside this process's PID namespace has the id 0.
      if (callers.every((id) => id === 0 || isAlive(id))) return
      clearInterval(timer)
      resolve()
    }, pollIntervalMs).unref()
  })
}

/** Whether the package runner that started this process exited before it could be watched, for example because `npm
 *  start` was stopped during installation. */
export function isAbandoned(env: Environment): boolean {
  const isStarted = env.npm_lifecycle_event !== undefined && !outlivesTerminal(env)
  // Without /proc or ps, as on Windows, no process is visible.
  return isStarted && startersOf(process.ppid, viewOf).length === 0 && viewOf(process.pid) !== undefined
}

/** Pids from the parent up to the nearest package runner; empty if no ancestor is one. */
export function startersOf(parent: number, view: (id: number) => ProcessView | undefined): number[] {
  const ids: number[] = []
  for (let id = parent; id > 1 && ids.length < depthMax;) {
    const found = view(id)
    if (found === undefined) return []
    ids.push(id)
    if (packageRunner.test(found.command)) return ids
    id = found.parent
  }
  return []
}

/** Whether this process should outlive its terminal. Node resets the ignored SIGHUP that `nohup` sets up, so this looks
 *  for other signs: the command name that bash and zsh put in `_`, standard input that nohup made unreadable, or a
 *  controlling terminal with none of the standard streams attached. */
export function outlivesTerminal(env: Environment): boolean {
  if (/(^|\/)nohup$/.test(env._ ?? '')) return true
  if (process.platform !== 'linux') return isDetached()
  const flags = /^flags:\s*(\d+)/m.exec(textOf('/proc/self/fdinfo/0'))?.[1] ?? '0'
  const isWriteOnly = (Number.parseInt(flags, 8) & 3) === 1
  return (isWriteOnly && linkOf('/proc/self/fd/0') === '/dev/null') || (hasTerminal() && isDetached())
}

/** Whether this process has a controlling terminal, so that SIGHUP may mean a hangup. */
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
  // A zombie stays in the process table until its parent reaps it.
  if (process.platform === 'linux') return /^[^ZX]$/.test(statOf(id)[0] ?? 'X')
  try {
    return process.kill(id, 0)
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM'
  }
}

/** The fields of /proc/PID/stat from the state on (state, ppid, pgrp, session, tty …); empty if the process is gone. */
function statOf(id: number): string[] {
  const text = textOf(`/proc/${id}/stat`)
  // The command name before these fields may contain spaces and parentheses.
  return text === '' ? [] : text.slice(text.lastIndexOf(')') + 2).split(' ')
}

function textOf(path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    // The process has exited.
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
