// Runs restic, version 0.12 or newer, on a repository that other nodes may share.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { isJson } from '../util/json.ts'
import {
  inPrivateDirectory,
  outputOf,
  reportingWait,
  ServiceError,
  type System,
  type Variables,
} from './system.ts'

/** The content of a password file. restic also reads UTF-16, and accepts any bytes. */
export interface Password {
  /** The file's path, for error messages only. The file may be a pipe, which cannot be read a second time. */
  readonly path: string
  readonly bytes: Uint8Array
}

interface Options {
  readonly system: System
  readonly variables: Variables
  /** Replaces the password that the variables name. */
  readonly password?: Password | undefined
  /** Reports what a long wait is for. */
  readonly note: (text: string) => void
  readonly lockPollMs?: number | undefined
}

/** restic's own limit. A running restic replaces its lock every five minutes. */
const staleLockMs = 30 * 60_000
const lockPollMs = 10_000
const lockPollsMax = staleLockMs / lockPollMs + 1
const warningsMax = 10

export class RepositoryLocked extends ServiceError {}
class WrongPassword extends ServiceError {}

/** Masks up to a line's last `@`, because a password may contain any character. restic's reason for rejecting a URL is
 *  replaced, because it quotes parts of the password. */
export function withoutPassword(text: string): string {
  return text
    .replace(/parse \\?"\w+:\/\/.*/g, 'invalid URL; percent-encode any special characters in its password')
    .replace(/(\/\/[^/:\n]*):.*@/g, '$1:***@')
}

export class Repository {
  readonly #options: Options

  constructor(options: Options) {
    this.#options = options
  }

  /** Runs a command that only reads. It takes no lock, so it neither waits for another node's job nor fails one.
   *  @param onLine gets the output, which is then not returned. @throws ServiceError */
  read([command = '', ...args]: readonly string[], onLine?: (line: string) => void): Promise<string> {
    return this.#run([command, '--no-lock', ...args], onLine)
  }

  /** Lists the files without reading them, so it includes damaged ones. @throws ServiceError */
  async idsOf(kind: 'locks' | 'snapshots'): Promise<string[]> {
    return ((await this.read(['list', kind])).match(/^[0-9a-f]{64}$/gm) ?? []).sort()
  }

  /** Runs a command that takes a lock, unless a running restic holds a conflicting one.
   *  @throws RepositoryLocked or another ServiceError */
  async write(args: readonly string[]): Promise<string> {
    try {
      return await this.#run(args)
    } catch (error) {
      if (!(error instanceof RepositoryLocked && (await this.#removeStaleLocks()))) throw error
      return this.#run(args)
    }
  }

  /** Like `write`, but waits for about half an hour, after which the lock of a killed restic is stale. */
  async writeWhenUnlocked(args: readonly string[]): Promise<string> {
    let firstIds: string | undefined
    for (let polls = 0; polls < lockPollsMax; polls += 1) {
      try {
        return await this.write(args)
      } catch (error) {
        if (!(error instanceof RepositoryLocked)) throw error
        if (polls % 6 === 0) this.#options.note(`Waiting for up to half an hour, because ${error.message}`)
      }
      firstIds ??= (await this.idsOf('locks')).join()
      await pause(this.#options.lockPollMs ?? lockPollMs)
    }
    // A wrong clock may have dated the locks in the future. If none was replaced in all this time, they are stale.
    if (firstIds !== '' && firstIds === (await this.idsOf('locks')).join())
      await this.#run(['unlock', '--remove-all'])
    return this.write(args)
  }

  /** Opens the repository, and runs `restic init` after any failure but a wrong password. That is safe, because `init`
   *  never overwrites a repository, and it reports why one cannot be reached. @throws ServiceError */
  async openOrCreate(): Promise<void> {
    try {
      await this.read(['cat', 'config'])
    } catch (error) {
      if (error instanceof WrongPassword) throw error
      await this.#run(['init']).catch((ofInit: Error) => {
        throw /already (exists|initialized)/.test(ofInit.message) ? error : ofInit
      })
    }
  }

  /** `restic unlock` also removes a fresh lock that has this host's name and no process here, although a server of the
   *  same name may hold it. So it runs only if every lock is old. @returns whether it ran. */
  async #removeStaleLocks(): Promise<boolean> {
    const ids = await this.idsOf('locks')
    for (const id of ids) {
      // A lock that cannot be read has probably just been replaced.
      const text = await this.read(['cat', 'lock', id]).catch(() => '')
      const ageMs = isJson(text) ? Date.now() - Date.parse(JSON.parse(text).time) : 0
      if (!(ageMs > staleLockMs)) return false
    }
    if (ids.length === 0 || ids.join() !== (await this.idsOf('locks')).join()) return false
    await this.#run(['unlock'])
    return true
  }

  async #run(args: readonly string[], onLine?: (line: string) => void): Promise<string> {
    const { system, variables, password, note } = this.#options
    const address = withoutPassword(variables.RESTIC_REPOSITORY ?? variables.RESTIC_REPOSITORY_FILE ?? '')
    let lastMessage = ''
    const onErrorLine = (line: string) => {
      lastMessage = `: ${withoutPassword(line)}`
    }
    const run = (more: Variables) =>
      system.run(['restic', ...args], { ...variables, ...more }, { onLine, onErrorLine })
    // The unit always names a password file, and restic refuses a file together with a command.
    const running =
      password === undefined
        ? run(variables.RESTIC_PASSWORD_COMMAND ? { RESTIC_PASSWORD_FILE: undefined } : {})
        : inPrivateDirectory((directory) => {
            const file = join(directory, 'password')
            writeFileSync(file, password.bytes)
            return run({ RESTIC_PASSWORD_FILE: file, RESTIC_PASSWORD_COMMAND: undefined })
          })
    const outcome = await reportingWait(running, () => `restic ${args[0]} on ${address}${lastMessage}`, note)
    const lines = linesOf(outcome.err)
    if (outcome.code === 0) {
      // restic skips some damage with only a warning. The lines of its subprocess are ssh's login banner.
      for (const line of lines.filter((each) => !each.startsWith('subprocess ')).slice(0, warningsMax))
        note(`restic ${args[0]}: ${line}`)
      return outcome.out
    }
    const cause = causeIn(lines)
    if (/wrong password/.test(cause))
      throw new WrongPassword(
        `${address}: the repository has another password than ${password?.path ?? (variables.RESTIC_PASSWORD_COMMAND ? 'RESTIC_PASSWORD_COMMAND prints' : variables.RESTIC_PASSWORD_FILE)}; name its file with --restic-password-file`,
      )
    const [lock] = /repository is already locked.*/.exec(outcome.err) ?? []
    if (lock !== undefined) throw new RepositoryLocked(`the ${lock}`)
    return outputOf({ ...outcome, err: cause }, `restic ${args[0]}`)
  }
}

/** The lines of restic's error output, without passwords. Since version 0.18, --json applies to errors too. */
function linesOf(errorOutput: string): string[] {
  return errorOutput
    .split('\n')
    .flatMap((line) =>
      line.startsWith('{') && isJson(line) ? String(JSON.parse(line).message ?? line).split('\n') : line,
    )
    .filter((line) => line.trim() !== '')
    .map(withoutPassword)
}

/** restic's fatal error, and the line before it, which may be ssh's reason. Earlier lines may be a login banner. */
function causeIn(lines: readonly string[]): string {
  const fatal = lines.findIndex((line) => line.startsWith('Fatal: '))
  return (fatal < 0 ? lines : lines.slice(Math.max(0, fatal - 1), fatal + 1)).join('\n')
}
