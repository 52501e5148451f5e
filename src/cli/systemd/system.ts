// The machine that a service is installed on: where its files go, and how its programs are run.
import { spawn } from 'node:child_process'
import { accessSync, constants, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, isAbsolute, join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Writable } from 'node:stream'

export type Variables = Readonly<Record<string, string | undefined>>

interface Outcome {
  /** Null if the program could not be started, or was killed. */
  readonly code: number | null
  readonly out: string
  readonly err: string
}

interface RunOptions {
  /** Receives stdout line by line. If set, stdout is not buffered, because file lists can be huge. */
  readonly onLine?: ((line: string) => void) | undefined
  readonly onErrorLine?: (line: string) => void
  /** Receives stdout as bytes. */
  readonly pipeTo?: Writable | undefined
}

export interface System {
  /** `/`, except in tests. */
  readonly root: string
  /** @param variables replace this process's environment, except for HOME. Their PATH comes before its own. */
  run(command: readonly string[], variables?: Variables, options?: RunOptions): Promise<Outcome>
  /** The path of a program that `run` would start. */
  find(program: string): string | undefined
}

/** The message is one sentence for the operator. */
export class ServiceError extends Error {
  override readonly name = 'ServiceError'
  readonly code = 'service'
}

/** Where systemd looks for a unit's programs. */
export const systemdPath = ['/usr/local/sbin', '/usr/local/bin', '/usr/sbin', '/usr/bin', '/sbin', '/bin']
const outputCharactersMax = 32 * 1024 * 1024
const [firstReportMs, laterReportMs] = [10_000, 60_000]

export function systemOf(env: Variables, root = '/'): System {
  // `su` without a login leaves out the sbin directories, and `find -execdir` refuses relative ones.
  const folders = ({ PATH }: Variables) => [
    ...new Set([PATH, env.PATH].flatMap((path = '') => path.split(delimiter).filter(isAbsolute))),
    ...systemdPath,
  ]
  return {
    root,
    run: (command, variables = env, options = {}) =>
      run(command, { HOME: env.HOME, ...variables, PATH: folders(variables).join(delimiter) }, options),
    find: (program) => findIn(folders(env), program),
  }
}

export function findIn(folders: readonly string[], program: string): string | undefined {
  return folders
    .map((folder) => join(folder, program))
    .find((path) => {
      try {
        accessSync(path, constants.X_OK)
        return true
      } catch {
        return false
      }
    })
}

function run(
  [program = '', ...args]: readonly string[],
  env: Variables,
  { onLine, onErrorLine, pipeTo }: RunOptions,
): Promise<Outcome> {
  const child = spawn(program, args, { env, stdio: ['ignore', 'pipe', 'pipe'] })
  const output = { out: '', err: '' }
  const collect = (name: keyof typeof output) => (text: string) => {
    if (output[name].length < outputCharactersMax) output[name] += text
  }
  // If the receiver fails, closing the pipe ends the program.
  if (pipeTo) child.stdout.pipe(pipeTo).on('error', () => child.stdout.destroy())
  else if (onLine) createInterface(child.stdout).on('line', onLine)
  else child.stdout.setEncoding('utf8').on('data', collect('out'))
  child.stderr.setEncoding('utf8').on('data', collect('err'))
  if (onErrorLine) createInterface(child.stderr).on('line', onErrorLine)
  // restic before 0.17 removes its lock only on SIGINT. A lock that stays can block backups for half an hour.
  const stop = () => {
    child.prependOnceListener('close', () => process.kill(process.pid, 'SIGTERM'))
    child.kill('SIGINT')
  }
  process.once('SIGTERM', stop)
  child.once('close', () => process.off('SIGTERM', stop))
  return new Promise((resolve) => {
    child.once('error', ({ message }) => {
      const err = message.includes('ENOENT') ? `${program} is not installed` : message
      resolve({ code: null, out: '', err })
    })
    child.once('close', (code) => resolve({ code, ...output }))
  })
}

/** @param what names the command in the error, because its arguments may hold a password. @throws ServiceError */
export function outputOf({ code, out, err }: Outcome, what: string): string {
  if (code === 0) return out
  const lines = err.split('\n').filter((line) => line.trim() !== '')
  throw new ServiceError(`${what} failed: ${lines.slice(-3).join('; ').trim() || `exit code ${code}`}`)
}

/** Reports what is being waited for after ten seconds, and then every minute. */
export async function reportingWait<T>(
  work: Promise<T>,
  subject: () => string,
  note: (text: string) => void,
): Promise<T> {
  const report = () => {
    note(`Still waiting for ${subject()}`)
    timer = setTimeout(report, laterReportMs)
  }
  let timer = setTimeout(report, firstReportMs)
  try {
    return await work
  } finally {
    clearTimeout(timer)
  }
}

/** Runs an action with a temporary directory that only this user can enter. */
export async function inPrivateDirectory<T>(action: (directory: string) => Promise<T>): Promise<T> {
  const directory = mkdtempSync(join(tmpdir(), 'diseq-'))
  try {
    return await action(directory)
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}
