// The machine that a service is installed on: where its files go, and how its programs are run.
import { spawn } from 'node:child_process'
import { accessSync, constants } from 'node:fs'
import { delimiter, isAbsolute, join } from 'node:path'

export type Variables = Readonly<Record<string, string | undefined>>

interface Outcome {
  /** Null if the program could not be started, or was killed. */
  readonly code: number | null
  readonly out: string
  readonly err: string
}

export interface System {
  /** `/`, except in tests. */
  readonly root: string
  /** @param variables replace this process's environment, except for PATH and HOME. */
  run(command: readonly string[], variables?: Variables): Promise<Outcome>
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

export function systemOf(env: Variables, root = '/'): System {
  // `su` without a login leaves out the sbin directories, and `find -execdir` refuses relative ones.
  const folders = () => [...(env.PATH ?? '').split(delimiter).filter(isAbsolute), ...systemdPath]
  return {
    root,
    run: (command, variables = env) =>
      run(command, { HOME: env.HOME, ...variables, PATH: folders().join(delimiter) }),
    find: (program) => findIn(folders(), program),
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

function run([program = '', ...args]: readonly string[], env: Variables): Promise<Outcome> {
  const child = spawn(program, args, { env, stdio: ['ignore', 'pipe', 'pipe'] })
  const output = { out: '', err: '' }
  const collect = (name: keyof typeof output) => (text: string) => {
    if (output[name].length < outputCharactersMax) output[name] += text
  }
  child.stdout.setEncoding('utf8').on('data', collect('out'))
  child.stderr.setEncoding('utf8').on('data', collect('err'))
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
  throw new ServiceError(`${what} failed: ${lines.slice(0, 3).join('; ').trim() || `exit code ${code}`}`)
}
