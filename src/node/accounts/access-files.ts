// Loads accounts.yaml and the allowlist of config.yaml, and reloads them while the node runs. A file that is damaged or
// lost changes nothing, and raises a warning.
import { rmSync, statSync } from 'node:fs'
import { type Accounts, loopholesOf, newToken, tokenHashOf } from '../../accounts/index.ts'
import type { WarningView } from '../../api/index.ts'
import { readAccountsFile } from '../../home/accounts-file.ts'
import { HomeError } from '../../home/home-error.ts'
import { isThere, readTextFile } from '../../home/text.ts'
import type { Network } from '../../network/index.ts'
import { replaceFileSync } from '../../storage/whole-file.ts'
import type { OpenHome } from '../open-home.ts'

/** A file is read once it has not changed for this long, so that a half-written one is not applied. */
const pollMs = 200
/** The account of commands that use this home. No account in the file can have this name. */
const homeAccount = '(home)'

export class AccessFiles {
  readonly #home: OpenHome
  readonly #accounts: Accounts
  readonly #network: Network
  readonly #token = newToken()
  /** Why a file could not be reloaded, by path. */
  readonly #failures = new Map<string, string>()

  /** Runs until the node stops. @throws HomeError if accounts.yaml is invalid, or is required and missing. */
  constructor(home: OpenHome, accounts: Accounts, network: Network) {
    this.#home = home
    this.#accounts = accounts
    this.#network = network
    const { paths, config, currentConfig, parts, log } = home
    parts.add(() => rmSync(paths.token, { force: true }))
    this.#watch(paths.accounts, () => this.#loadAccounts())
    if (isThere(paths.accounts)) this.#loadAccounts()
    // `config` may be old: a node restarts within its process after a repair or state sync.
    else if ((currentConfig?.() ?? config).requireAccounts === 'on')
      throw new HomeError(
        'missing',
        `${paths.accounts}: not found; restore it, or set requireAccounts to off`,
      )
    if (accounts.file !== undefined && config.requireAccounts === 'off')
      log.warn({}, 'without accounts.yaml this node would start open; set requireAccounts to on')
    if (currentConfig === undefined) return
    const loadAllowlist = () => {
      // A lost file must not stand for the defaults.
      readTextFile(paths.config)
      network.updateAccess(currentConfig().allowlist)
    }
    this.#watch(paths.config, loadAllowlist)
    if (isThere(paths.config)) this.#reload(paths.config, loadAllowlist)
  }

  warnings(): WarningView[] {
    const { file } = this.#accounts
    const isPermissioned = this.#home.config.permissioned === 'on'
    const isTrusted = this.#network.isTrusted.bind(this.#network)
    const loopholes = file === undefined ? [] : loopholesOf(file, { isPermissioned, isTrusted })
    const warningOf = (code: WarningView['code'], what: string, causes: readonly string[]) =>
      causes.length === 0 ? [] : [{ code, reason: `${what}: ${causes.join('; ')}` }]
    return [
      ...warningOf('reload-failed', 'the previous settings still apply', [...this.#failures.values()]),
      ...warningOf('accounts-bypassed', 'accounts can be bypassed', loopholes),
    ]
  }

  #loadAccounts(): void {
    const { paths, log } = this.#home
    const file = readAccountsFile(readTextFile(paths.accounts), paths.accounts)
    const own = { tokens: [tokenHashOf(this.#token)], bytesPerDay: 0, read: 'all' } as const
    this.#accounts.replace({ ...file, accounts: { ...file.accounts, [homeAccount]: own } })
    try {
      // Written at every load, which tells `diseq accounts` that its change applies.
      replaceFileSync(paths.token, `${this.#token}\n`, { mode: 0o600 })
    } catch (error) {
      log.warn({ error }, 'cannot write the token for commands that use this home')
    }
  }

  /** Polls, because change events get lost on network file systems and behind replaced symlinks. */
  #watch(path: string, load: () => void): void {
    const { log, parts } = this.#home
    let seen = versionOf(path)
    let loaded = seen
    const timer = setInterval(() => {
      const before = seen
      seen = versionOf(path)
      if (seen !== before || (seen === loaded && !this.#failures.has(path))) return
      loaded = seen
      if (this.#reload(path, load)) log.info({ path }, 'reloaded the access rules')
    }, pollMs).unref()
    parts.add(() => clearInterval(timer))
  }

  #reload(path: string, load: () => void): boolean {
    this.#failures.delete(path)
    try {
      load()
    } catch (error) {
      this.#failures.set(path, (error as Error).message)
    }
    return !this.#failures.has(path)
  }
}

function versionOf(path: string): string {
  try {
    const { ino, size, mtimeMs, ctimeMs } = statSync(path)
    return [ino, size, mtimeMs, ctimeMs].join()
  } catch {
    return 'missing'
  }
}
