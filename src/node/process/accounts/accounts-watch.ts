// Loads the accounts file, and reloads it while the node runs.
import { rm } from 'node:fs/promises'
import {
  type Accounts,
  type AccountsFile,
  homeAccount,
  loopholesOf,
  newToken,
  tokenHashOf,
} from '../../../state/accounts/index.ts'
import type { WarningView } from '../../api/index.ts'
import { requireAnonymousEntries } from '../../../state/home/access-checks.ts'
import {
  accountsOfHome,
  awaitsAccounts,
  newAccountsText,
  readAccountsFile,
} from '../../../state/home/accounts-file.ts'
import { refusesAnonymousWrites, effectiveAccounts } from '../../../state/home/closed.ts'
import { accountsPathOf, reloadSettings, sourceOf } from '../../../state/home/config.ts'
import { recordAccounts, recordGuards } from '../../../state/home/guards.ts'
import { heldCredentials } from '../../../state/home/held-access.ts'
import { isThere, readTextFile } from '../../../state/home/text.ts'
import { requestsNamespace } from '../../../state/membership/board.ts'
import type { Network } from '../../network/index.ts'
import { replaceFile, replaceFileSync } from '../../../state/storage/whole-file.ts'
import type { OpenHome } from '../open-home.ts'
import { FileWatch } from '../settings/file-watch.ts'
import { shortList } from '../health/permissions-view.ts'

export class AccountsWatch {
  /** Resolves when the latest write of the token has ended. */
  tokenWritten: Promise<void> = Promise.resolve()
  readonly #home: OpenHome
  readonly #accounts: Accounts
  readonly #network: Network
  readonly #watch: FileWatch
  readonly #token = newToken()
  /** The file allows anonymous writes, and this node is closed. */
  #isOverruled = false

  /** Runs until the node stops. @throws HomeError if the file is invalid, or is required and missing;
   *  the system error if the guards cannot be recorded. */
  constructor(home: OpenHome, accounts: Accounts, network: Network) {
    this.#home = home
    this.#accounts = accounts
    this.#network = network
    accounts.homeTokenHash = tokenHashOf(this.#token)
    const { paths, config, settings, parts, log } = home
    const path = accountsPathOf(home.home, config)
    parts.add(() => this.tokenWritten.then(() => rm(paths.token, { force: true })))
    const loadHeld = () => {
      accounts.held = heldCredentials(paths.heldAccess)
    }
    parts.add(new FileWatch(paths.heldAccess, loadHeld).start())
    loadHeld()
    // Read again: the node may have had the file since this process read its settings.
    if (!isThere(path) && awaitsAccounts(reloadSettings(home.home, settings.layers))) {
      replaceFileSync(path, newAccountsText)
      log.warn({ path }, 'this node is closed and has no accounts yet; add one with "diseq accounts add"')
    }
    this.#watch = new FileWatch(path, () => {
      const changed = readAccountsFile(readTextFile(path), path)
      requireAnonymousEntries(changed, path, config)
      this.#apply(changed)
      log.info({ path }, 'reloaded the access rules')
    })
    parts.add(this.#watch.start())
    // `diseq accounts` may have turned the option on since: a node restarts within its process after a repair or state sync.
    const file =
      accountsOfHome(home.home, settings) ??
      accountsOfHome(home.home, reloadSettings(home.home, settings.layers))
    if (file === undefined) {
      this.#recordGuards(false)
      this.#writeToken()
      return
    }
    this.#apply(file)
  }

  warnings(): WarningView[] {
    const { file } = this.#accounts
    const { isPermissioned } = this.#network.guards
    const isTrusted = this.#network.access.isTrusted.bind(this.#network.access)
    // Anyone may write to the home's namespace, where only validators' signatures count.
    const { [homeAccount]: _, ...accounts } = file?.accounts ?? {}
    const loopholes =
      file === undefined ? [] : loopholesOf({ ...file, accounts }, { isPermissioned, isTrusted })
    const reason = `accounts can be bypassed: ${loopholes.join('; ')}`
    const overruled =
      'this node is closed, so it takes no anonymous writes, although its accounts file allows them'
    return [
      ...this.#watch.warnings(),
      ...(this.#isOverruled ? [{ code: 'setting-ignored', reason: overruled } as const] : []),
      ...(loopholes.length === 0 ? [] : [{ code: 'accounts-bypassed', reason } as const]),
      ...(this.#home.config.closed === 'on' ? oldTokenWarnings(accounts) : []),
    ]
  }

  #apply(written: AccountsFile): void {
    this.#recordGuards(true)
    const { config } = this.#home
    const file = effectiveAccounts(written, config)
    const anonymous = [written.anonymousClients, written.anonymousPeers]
    this.#isOverruled =
      refusesAnonymousWrites(config) && anonymous.some((terms) => terms && terms.bytesPerDay !== 0)
    const own = {
      owner: 'self',
      tokens: [tokenHashOf(this.#token)],
      namespaces: [requestsNamespace],
      read: 'all',
    } as const
    this.#accounts.replace({ ...file, accounts: { ...file.accounts, [homeAccount]: own } })
    this.#writeToken()
  }

  /** Written at every load, which tells `diseq accounts` that its change applies. */
  #writeToken(): void {
    const { paths, log } = this.#home
    this.tokenWritten = replaceFile(paths.token, Buffer.from(`${this.#token}\n`), 0o600).catch(
      (error: unknown) => log.warn({ error }, 'cannot write the token for commands that use this home'),
    )
  }

  /** No accounts apply without this record, or the loss of their file would open the node. @throws the system error */
  #recordGuards(hasAccounts: boolean): void {
    const { home, config, settings } = this.#home
    // A chain id needs no record, and earlier releases refuse a file with this option.
    const closed = sourceOf(settings, 'closed') === undefined ? 'off' : config.closed
    recordAccounts(home, hasAccounts ? config.accountsFile : undefined)
    if (config.keepGuards === 'on')
      recordGuards(home, { ...config, closed, requireAccounts: hasAccounts ? 'on' : 'off' })
  }
}

/** An unfinished rotation leaves a leaked token valid, and the application works either way. */
function oldTokenWarnings(accounts: NonNullable<AccountsFile['accounts']>): WarningView[] {
  const names = Object.entries(accounts).flatMap(([name, { tokens = [] }]) => (tokens.length > 1 ? name : []))
  const name = names.length === 1 ? names[0] : 'NAME'
  const reason = `old tokens of ${shortList(names)} are still valid; "diseq accounts rotate ${name} --finish" revokes all but the newest`
  return names.length === 0 ? [] : [{ code: 'old-tokens-valid', reason }]
}
