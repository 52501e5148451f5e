// Finds the accounts file that a command means, changes it, and waits until a running node confirms the change.
import { rmSync, statSync } from 'node:fs'
import { resolve } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import type { Document } from 'yaml'
import type { AccountsFile } from '../../../state/accounts/index.ts'
import {
  accountsDocument,
  accountsText,
  missingAccounts,
  newAccountsText,
  readAccountsFile,
} from '../../../state/home/accounts-file.ts'
import {
  accountsPathOf,
  loadSettings,
  readConfigFile,
  type Settings,
  sourceOf,
} from '../../../state/home/config.ts'
import { homePaths } from '../../../state/home/home-paths.ts'
import { quietly } from '../../../util/quietly.ts'
import { isThere, plainValue, readTextFile, withHomeFolder } from '../../../state/home/text.ts'
import { behindLinks } from '../../../state/storage/whole-file.ts'
import { dropRoot, prepareAccountsEdit } from '../../drop-root.ts'
import { Failure, UsageError } from '../../errors.ts'
import { rewrite, until, whileLocked } from '../../file-edits.ts'
import { isHome, requireHome } from '../../home-folder.ts'
import { isNodeRunning } from '../../node-liveness.ts'
import type { Terminal } from '../../terminal.ts'

/** The file that a command works on. */
export type Target =
  /** The home's node uses it. */
  | { readonly kind: 'of-home'; readonly path: string; readonly home: string; readonly settings: Settings }
  /** Such as the source of a Kubernetes Secret. With a home, it may be the host's path of a container's file. */
  | { readonly kind: 'apart'; readonly path: string; readonly home?: string }

/** Returns a check of the changed file, which throws to leave the file as it was. */
export type Change = (document: Document, file: AccountsFile) => (changed: AccountsFile) => void

export interface EditOptions {
  /** Create the file even if the node may have lost it. */
  readonly newFile?: true | undefined
  /** Undo the change unless the node confirms it. For a new token, which a failed command does not print. */
  readonly isGrant?: boolean
}

/** A node reloads within a second, unless it is overloaded. */
const reloadWaitMs = 10_000
const wording = { subject: 'the accounts', remedy: 'change its source with --accounts-file' }

export function targetOf(
  { home, accountsFile = '' }: { readonly home?: string; readonly accountsFile?: string },
  terminal: Pick<Terminal, 'note'>,
): Target {
  const given = withHomeFolder(plainValue(accountsFile))
  if (given !== '' && (home === undefined || !isHome(home))) return { kind: 'apart', path: given }
  if (home === undefined) throw new UsageError('no accounts file is named: pass --home or --accounts-file')
  requireHome(home)
  // Not this shell's variables: a node runs with those of its service, and records its accounts file in guards.yaml.
  const settings = loadSettings({ home, env: {} })
  const path = accountsPathOf(home, settings.config)
  if (given === '' || resolve(behindLinks(given)) === resolve(behindLinks(path)))
    return { kind: 'of-home', path, home, settings }
  terminal.note(`The accountsFile of ${home} is ${path}, not ${given}.`)
  return { kind: 'apart', path: given, home }
}

/** @throws Failure if the home's node is running, and does not confirm that it has loaded the file. */
export async function edit(
  target: Target,
  terminal: Pick<Terminal, 'note'>,
  change: Change,
  { newFile, isGrant }: EditOptions = {},
): Promise<void> {
  const { home } = target
  const path = await prepareAccountsEdit(target.path)
  const write = () => {
    const loadedAt = home === undefined ? undefined : loadTimeOf(home)
    const before = textOf(path)
    // A lost file must not be replaced by one without its accounts.
    if (before === undefined && target.kind === 'of-home' && isRequiredBySetting(target.settings) && !newFile)
      throw missingAccounts(path, target.settings)
    const after = changedText(before ?? newAccountsText, path, change)
    rewrite(path, after)
    return { loadedAt, before, after }
  }
  const { loadedAt, before, after } = await whileLocked(path, write, wording)
  if (home === undefined) return
  if (await isReloadedOrStopped(home, loadedAt)) {
    if (target.kind !== 'of-home') return
    await dropRoot()
    await whileLocked(homePaths(home).config, () => requireAccounts(target, terminal), wording)
    // This restriction does not come from an earlier release, so it needs no upgrade step.
    if (before === undefined) rewrite(homePaths(home).upgraded, '')
    return
  }
  const isUndone = isGrant === true && (await whileLocked(path, () => undo(path, before, after), wording))
  const outcome = isUndone
    ? `nothing was changed, because the node of ${home} has not loaded ${path}`
    : `${path} is changed, but the node of ${home} has not loaded it, and still applies its old accounts`
  throw new Failure(`${outcome}; "diseq status" says why, or else the node has stalled or reads another file`)
}

function isRequiredBySetting(settings: Settings): boolean {
  return settings.config.requireAccounts === 'on' && sourceOf(settings, 'requireAccounts') !== undefined
}

function textOf(path: string): string | undefined {
  return isThere(path) ? readTextFile(path) : undefined
}

/** A node rewrites its token whenever it has loaded its accounts. */
function loadTimeOf(home: string): number | undefined {
  return statSync(homePaths(home).token, { throwIfNoEntry: false })?.mtimeMs
}

async function isReloadedOrStopped(home: string, loadedAt: number | undefined): Promise<boolean> {
  return until(async () => loadTimeOf(home) !== loadedAt || !(await isNodeRunning(home)), reloadWaitMs)
}

/** Returns false if another command has changed the file since. */
function undo(path: string, before: string | undefined, after: string): boolean {
  if (textOf(path) !== after) return false
  if (before === undefined) rmSync(behindLinks(path))
  else rewrite(path, before)
  return true
}

/** @throws unless the file is valid, before and after the change. */
function changedText(text: string, path: string, change: Change): string {
  const document = accountsDocument(text)
  const check = change(document, readAccountsFile(text, path))
  const changed = accountsText(document)
  let file: AccountsFile
  try {
    file = readAccountsFile(changed, path)
  } catch (error) {
    throw new UsageError((error as Error).message.slice(path.length).replace(/^, line \d+: /, ''))
  }
  check(file)
  return changed
}

/** Sets `requireAccounts` in config.yaml, so that it also holds before the node's next start, and after a restore. */
function requireAccounts(
  { home, settings }: Extract<Target, { kind: 'of-home' }>,
  terminal: Pick<Terminal, 'note'>,
): void {
  // An operator who has turned the option off allows anonymous writes on purpose.
  if (settings.config.requireAccounts === 'on' || settings.layers.file.requireAccounts !== undefined) return
  const { config: path } = homePaths(home)
  const text = textOf(path) ?? ''
  const line = [/^requireAccounts *:.*$/m, /^#requireAccounts: off$/m].find((form) => form.test(text))
  const setting = 'requireAccounts: on'
  const changed = line === undefined ? `${text.trimEnd()}\n${setting}\n` : text.replace(line, setting)
  const expected = () => ({ ...readConfigFile(text, path), requireAccounts: 'on' })
  if (quietly(() => isDeepStrictEqual(readConfigFile(changed, path), expected()))) rewrite(path, changed)
  else terminal.note(`Set "${setting}" in ${path}, whose layout this command cannot change.`)
}
