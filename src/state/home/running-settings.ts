// The settings that a running node has started with. `diseq service install` compares them with the node's files.
import { replaceFileSync } from '../storage/whole-file.ts'
import { isJson } from '../../util/json.ts'
import {
  accountsPathOf,
  loadSettings,
  type OptionKey,
  optionKeys,
  reloadSettings,
  type Settings,
} from './config.ts'
import { homePaths } from './home-paths.ts'
import { isThere, readTextFile } from './text.ts'

interface RunningSettings extends Pick<Settings, 'config' | 'layers'> {
  readonly hasConfigFile?: boolean
}

/** A running node reloads these from config.yaml, so only their variables and flags need a restart. */
const reloaded: readonly OptionKey[] = ['allowlist', 'denylist']

export function writeRunningSettings(home: string, { config, layers }: Settings): void {
  const paths = homePaths(home)
  const text = JSON.stringify({ config, layers, hasConfigFile: isThere(paths.config) })
  replaceFileSync(paths.runningSettings, `${text}\n`, { mode: 0o600 })
}

/** Undefined if the node is stopped, or has not finished starting. */
function readRunningSettings(home: string): RunningSettings | undefined {
  const path = homePaths(home).runningSettings
  const text = isThere(path) ? readTextFile(path) : ''
  return isJson(text) ? JSON.parse(text) : undefined
}

/** Whether the running node started with a config.yaml that has since disappeared. The node still applies that file's
 *  allowlist and denylist. */
export function isConfigFileLost(home: string): boolean {
  return !isThere(homePaths(home).config) && readRunningSettings(home)?.hasConfigFile === true
}

/** The options that would change if the node restarted with these variables and its present flags. Undefined if it has
 *  not finished starting. @throws HomeError if the settings are invalid. */
export function unappliedOptions(
  home: string,
  env: Readonly<Record<string, string>>,
): OptionKey[] | undefined {
  const running = readRunningSettings(home)
  if (running === undefined) return undefined
  const { environment } = loadSettings({ home, env }).layers
  const next = reloadSettings(home, { environment, flags: running.layers.flags })
  const textOf = ({ config, layers }: Pick<Settings, 'config' | 'layers'>, key: OptionKey) =>
    JSON.stringify((reloaded.includes(key) ? layers.environment : config)[key])
  // A change of `requireAccounts` needs no restart if the node already has accounts: it satisfies the option, and
  // records it in guards.yaml by itself.
  const isApplied = (key: OptionKey) =>
    key === 'requireAccounts' && isThere(accountsPathOf(home, running.config))
  return optionKeys.filter((key) => !isApplied(key) && textOf(running, key) !== textOf(next, key))
}
