// Runs restic, version 0.12 or newer, and keeps the secrets in a repository's address out of its messages.
import { createHash } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Writable } from 'node:stream'
import { isJson } from '../../util/json.ts'
import { ifThere, namesIn } from './optional-files.ts'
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
}

const warningsMax = 10
const encodingAdvice = 'percent-encode any special characters in its password'

export class RepositoryLocked extends ServiceError {}
class WrongPassword extends ServiceError {}

/** Masks the parts of a URL that can hold a secret: the password, up to the line's last `@` because it may contain any
 *  character, and the query, such as Azure's SAS token. restic's reason for rejecting a URL is replaced, because it quotes
 *  parts of the password. */
function withoutUrlSecrets(text: string): string {
  return text
    .replace(/parse \\?"\w+:\/\/.*/g, `invalid URL; ${encodingAdvice}`)
    .replace(/(\/\/[^/:\n]*):.*@/g, '$1:***@')
    .replace(/(\/\/[^\s"?]*\?)[^\s"]*/g, '$1***')
}

/** Masks a repository's address, or a message about that repository. An rclone connection string loses the values of all
 *  parameters, as in `:webdav,user=anna,pass=secret:diseq`, because each backend has other names for its secrets. */
export function withoutPassword(text: string, address = text): string {
  const parameters = /(,\w+=)(?:'[^'\n]*'|"[^"\n]*"|[^,:\n])+/g
  return withoutUrlSecrets(address.trim().startsWith('rclone:') ? text.replace(parameters, '$1***') : text)
}

/** The repository's address, which may contain a password. */
function addressOf({ RESTIC_REPOSITORY: address, RESTIC_REPOSITORY_FILE: file }: Variables): string {
  return (address || ((file && ifThere(() => readFileSync(file, 'utf8'))) ?? '')).trim()
}

/** The repository's directory; undefined unless its address is a path on this machine. */
export function directoryOf(variables: Variables): string | undefined {
  const path = addressOf(variables).replace(/^local:/, '')
  return path.startsWith('/') ? path : undefined
}

/** Stands for a repository's address in the record of backups, which the node's user can read. */
export function repositoryIdOf({ RESTIC_REPOSITORY, RESTIC_REPOSITORY_FILE = '' }: Variables): string {
  const address = withoutUrlSecrets(RESTIC_REPOSITORY || RESTIC_REPOSITORY_FILE).replace(/\/+$/, '')
  return createHash('sha256').update(address).digest('hex').slice(0, 16)
}

/** Returns a function that masks an address's password in restic's messages. If the password has an unencoded `/`, `?` or
 *  `#`, as in `a@b/c` or `12/c`, restic may take a part of it for the host or the port, and name that on its own. */
function passwordMaskFor(address: string): (text: string) => string {
  const [, password = ''] = /\/\/[^/:]*:(.*)@/s.exec(address) ?? []
  const parts = /[/?#]/.test(password) ? password.match(/[\p{L}\p{N}]+/gu) : null
  if (parts === null) return (text) => withoutPassword(text, address)
  const anyPart = new RegExp(`(?<![\\p{L}\\p{N}])(${parts.join('|')})(?![\\p{L}\\p{N}])`, 'giu')
  return (text) => withoutPassword(text, address).replace(anyPart, '***')
}

export class Repository {
  readonly #options: Options

  constructor(options: Options) {
    this.#options = options
  }

  /** Runs a command that only reads. It takes no lock, because a lost server may have left an exclusive one.
   *  @param onLine receives stdout, which is then not returned. @throws ServiceError */
  read([command = '', ...args]: readonly string[], onLine?: (line: string) => void): Promise<string> {
    return this.#run([command, '--no-lock', ...args], { onLine })
  }

  /** Writes a directory of a snapshot as a tar archive. @throws ServiceError */
  async dump(id: string, directory: string, pipeTo: Writable): Promise<void> {
    await this.#run(['dump', '--no-lock', id, directory], { pipeTo })
  }

  /** Lists the snapshots' files without reading them, so it includes damaged ones. @throws ServiceError */
  async snapshotIds(): Promise<string[]> {
    return ((await this.read(['list', 'snapshots'])).match(/^[0-9a-f]{64}$/gm) ?? []).sort()
  }

  /** Runs a command that takes a lock. If another is in the way, restic removes those that it knows to be stale.
   *  @throws RepositoryLocked or another ServiceError */
  async write(args: readonly string[]): Promise<string> {
    try {
      return await this.#run(args)
    } catch (error) {
      if (!(error instanceof RepositoryLocked)) throw error
      await this.#run(['unlock'])
      return this.#run(args)
    }
  }

  /** Opens the repository that the backups use. If its share is not mounted, a new one would take them on the wrong disk.
   *  @throws ServiceError */
  async open(): Promise<void> {
    await this.read(['cat', 'config']).catch((error: Error) => {
      if (error instanceof WrongPassword) throw error
      throw new ServiceError(
        `${error.message}; this repository has been in use, so check that its disk is mounted, or start again with "restic init"`,
      )
    })
  }

  /** Opens the repository, and runs `restic init` after any failure but a wrong password. `init` refuses a
   *  repository that has its `config`, and it reports why one cannot be reached.
   *  @returns whether it was created. @throws ServiceError */
  async openOrCreate(): Promise<boolean> {
    try {
      await this.read(['cat', 'config'])
      return false
    } catch (error) {
      if (error instanceof WrongPassword) throw error
      // restic 0.14 would add a second master key, with which it cannot read the existing data.
      const directory = directoryOf(this.#options.variables)
      const hasKeys = directory !== undefined && namesIn(join(directory, 'keys')).length > 0
      if (hasKeys && !namesIn(directory).includes('config'))
        throw new ServiceError(
          `${directory}: the repository has keys but no file "config"; restore that file, or choose another directory`,
        )
      await this.#run(['init']).catch((ofInit: Error) => {
        throw /already (exists|initialized)/.test(ofInit.message) ? error : ofInit
      })
      return true
    }
  }

  async #run(
    args: readonly string[],
    output: { readonly onLine?: ((line: string) => void) | undefined; readonly pipeTo?: Writable } = {},
  ): Promise<string> {
    const { system, variables, password, note } = this.#options
    const address = withoutPassword(variables.RESTIC_REPOSITORY ?? variables.RESTIC_REPOSITORY_FILE ?? '')
    const mask = passwordMaskFor(addressOf(variables))
    let lastMessage = ''
    const onErrorLine = (line: string) => {
      lastMessage = `: ${mask(line)}`
    }
    // Other commands take RESTIC_HOST as a filter, which would hide earlier snapshots and those of other nodes.
    const host = args[0] === 'backup' ? {} : { RESTIC_HOST: undefined }
    const run = (more: Variables) =>
      system.run(['restic', ...args], { ...variables, ...host, ...more }, { ...output, onErrorLine })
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
    const lines = linesOf(outcome.err).map((line) => withoutPassword(line, addressOf(variables)))
    if (outcome.code === 0) {
      // restic skips some damage with only a warning. The lines of its subprocess are ssh's login banner.
      for (const line of lines.filter((each) => !each.startsWith('subprocess ')).slice(0, warningsMax))
        note(`restic ${args[0]}: ${mask(line)}`)
      return outcome.out
    }
    const cause = causeIn(lines)
    if (/wrong password/.test(cause))
      throw new WrongPassword(
        `${address}: the repository has another password than ${password?.path ?? (variables.RESTIC_PASSWORD_COMMAND ? 'RESTIC_PASSWORD_COMMAND prints' : variables.RESTIC_PASSWORD_FILE)}; name its file with --restic-password-file`,
      )
    const [lock] = /repository is already locked.*|invalid lock file/.exec(outcome.err) ?? []
    if (lock !== undefined)
      throw new RepositoryLocked(
        `restic reports "${lock}"; if no restic is running, run "restic unlock --remove-all"`,
      )
    const isMisread = mask(cause) !== cause && !cause.includes(encodingAdvice)
    return outputOf(
      { ...outcome, err: mask(cause) + (isMisread ? ` (${encodingAdvice})` : '') },
      `restic ${args[0]}`,
    )
  }
}

/** The lines of restic's error output, without Go's stack frames. Since version 0.18, --json applies to errors too. */
function linesOf(errorOutput: string): string[] {
  return errorOutput
    .replace(/^\S+\n\t.*\.(go|s):\d+$/gm, '')
    .split('\n')
    .flatMap((line) =>
      line.startsWith('{') && isJson(line) ? String(JSON.parse(line).message ?? line).split('\n') : line,
    )
    .filter((line) => line.trim() !== '')
}

/** restic's fatal error, and the line before it, which may be ssh's reason. Earlier lines may be a login banner. */
function causeIn(lines: readonly string[]): string {
  const fatal = lines.findIndex((line) => line.startsWith('Fatal: '))
  return (fatal < 0 ? lines : lines.slice(Math.max(0, fatal - 1), fatal + 1)).join('\n')
}
