// Writes guards.yaml, which config.ts reads. It records the guards that a node has had, such as `permissioned`, so that
// losing a flag, a variable or config.yaml does not open the node at its next start (docs/run/permissioned.md).
import { existsSync, readFileSync, rmSync } from 'node:fs'
import { stringify } from 'yaml'
import { replaceFileSync } from '../storage/whole-file.ts'
import { homePaths } from './home-paths.ts'
import { type NodeConfig, optionOf } from './options.ts'

const keys = ['closed', 'permissioned', 'requireAccounts', 'accountsFile'] as const
const introduction =
  '# Written by the node: the guards that it or its network has had. config.yaml, variables and flags override them.\n'

/** Writes those of the guard options that differ from their defaults to guards.yaml. @throws the system error */
export function recordGuards(home: string, config: Pick<NodeConfig, (typeof keys)[number]>): void {
  const path = homePaths(home).guards
  const lines = keys
    .filter((key) => config[key] !== optionOf(key).default)
    .map((key) => stringify({ [key]: config[key] }, { lineWidth: 0 }))
  const text = [introduction, ...lines].join('')
  if (!existsSync(path) || readFileSync(path, 'utf8') !== text) replaceFileSync(path, text)
}

/** Records the path of the node's accounts file in `had-accounts`. Unlike guards.yaml, this does not depend on
 *  `keepGuards`.
 *  @param accountsFile undefined if the node has none. @throws the system error */
export function recordAccounts(home: string, accountsFile: string | undefined): void {
  const path = homePaths(home).hadAccounts
  if (accountsFile === undefined) rmSync(path, { force: true })
  else if (!existsSync(path) || readFileSync(path, 'utf8') !== accountsFile)
    replaceFileSync(path, accountsFile)
}

/** Turns `keepGuards` on for a stopped node, by creating guards.yaml. A file is used because an older release ignores
 *  it after a rollback, whereas it would refuse to start with an unknown environment variable.
 *  @param accountsFile the path to record. One that is already recorded is replaced only if `isReplacing`.
 *  @throws the system error */
export function keepGuards(
  home: string,
  accountsFile: string | undefined,
  { isReplacing = false } = {},
): void {
  const path = homePaths(home).guards
  const before = existsSync(path) ? readFileSync(path, 'utf8') : undefined
  const recorded = /^accountsFile:.*\n?/m
  const isDue = accountsFile !== undefined && (isReplacing || !recorded.test(before ?? ''))
  if (before !== undefined && !isDue) return
  const line = isDue ? stringify({ accountsFile }, { lineWidth: 0 }) : ''
  replaceFileSync(path, `${(before?.replace(recorded, '') || introduction).trimEnd()}\n${line}`)
}
