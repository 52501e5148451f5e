// Watches the home's settings while the node runs. It applies the allowlist and denylist, and reports every other change.
import { existsSync, readFileSync } from 'node:fs'
import { basename } from 'node:path'
import type { Accounts } from '../../../state/accounts/index.ts'
import type { WarningView } from '../../api/index.ts'
import { unreadFiles } from '../../../state/home/access-checks.ts'
import { reloadSettings, type Settings } from '../../../state/home/config.ts'
import { readDenials } from '../../../state/home/denials-file.ts'
import { isThere, readTextFile } from '../../../state/home/text.ts'
import type { Network } from '../../network/index.ts'
import type { OpenHome } from '../open-home.ts'
import { FileWatch } from './file-watch.ts'
import { awaitingRestart, idleOptions, overriddenOptions } from './unapplied.ts'

export class ConfigWatch {
  readonly #home: OpenHome
  readonly #accounts: Accounts
  readonly #config: FileWatch
  /** The settings with which the node would start now. */
  #latest: Settings
  /** Files that only a start reads, and that differ from what it read. */
  readonly #changedFiles = new Set<string>()
  /** Files that look like settings, but are not read. */
  readonly #strays: readonly string[]

  /** Runs until the node stops. */
  constructor(home: OpenHome, accounts: Accounts, network: Pick<Network, 'updateAccess' | 'guards'>) {
    const { paths, settings, parts, log } = home
    this.#home = home
    this.#accounts = accounts
    this.#latest = settings
    if (settings.config.allowlist.length > 0 && !network.guards.isPermissioned)
      log.warn({}, 'the allowlist keeps nobody out, because permissioned is off')
    this.#config = new FileWatch(paths.config, () => {
      // A lost file must not stand for the defaults.
      readTextFile(paths.config)
      const before = this.#latest.config
      this.#latest = reloadSettings(home.home, settings.layers)
      const { allowlist, denylist } = this.#latest.config
      network.updateAccess(allowlist, denylist, readDenials(paths.denials))
      if (allowlist.join() !== before.allowlist.join() || denylist.join() !== before.denylist.join())
        log.info({ path: paths.config }, 'reloaded the access rules')
    })
    // `settings` may be old: a node restarts within its process after a repair or state sync.
    if (isThere(paths.config)) this.#config.reload()
    const others = [paths.genesis, paths.checkpoint].map((path) => this.#watchForChange(path))
    const denials = new FileWatch(paths.denials, () => this.#config.reload())
    for (const watch of [this.#config, denials, ...others]) parts.add(watch.start())
    this.#strays = unreadFiles(home.home, home.config)
  }

  warnings(): WarningView[] {
    const { settings, sets } = this.#home
    const warningOf = (
      code: WarningView['code'],
      what: string,
      list: readonly string[],
      separator: string,
    ) => (list.length === 0 ? [] : [{ code, reason: `${what}: ${list.join(separator)}` }])
    const hasAccounts = this.#accounts.file !== undefined
    const changed = [...awaitingRestart(settings, this.#latest, hasAccounts), ...this.#changedFiles]
    const ignored = [
      ...overriddenOptions(settings, this.#latest),
      ...idleOptions(settings, sets.newest.set),
      ...this.#strays
        .filter((path) => existsSync(path))
        .map((path) => `${basename(path)} in the home is not read`),
    ]
    return [
      ...this.#config.warnings(),
      ...warningOf('restart-required', 'changes that apply only after a restart', changed, ', '),
      ...warningOf('setting-ignored', 'settings without effect', ignored, '; '),
    ]
  }

  #watchForChange(path: string): FileWatch {
    const contentOf = () => (existsSync(path) ? readFileSync(path, 'latin1') : undefined)
    const atStart = contentOf()
    return new FileWatch(path, () => {
      if (contentOf() === atStart) this.#changedFiles.delete(basename(path))
      else this.#changedFiles.add(basename(path))
    })
  }
}
