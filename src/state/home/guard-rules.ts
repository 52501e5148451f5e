// Decides which guards a node has, and which it may adopt from its peers. A guard is an option that keeps outsiders
// out: `closed`, `permissioned` or `requireAccounts`. docs/reference/access.md has these rules as a table.
import { type NodeConfig, optionOf } from './options.ts'

export type Guard = 'closed' | 'permissioned' | 'requireAccounts'

export interface GuardSources {
  /** What the operator has set, in config.yaml, variables or flags. */
  readonly chosen: Partial<NodeConfig>
  /** What the node remembers from earlier runs: guards.yaml, and `requireAccounts` if it has had accounts. */
  readonly kept: Partial<NodeConfig>
}

/** Resolves the guard options. A value that the operator has set always wins. Otherwise an option is on if it was kept
 *  from an earlier run, or if the chain id or another option implies it. */
export function guardOptions(
  { chosen, kept }: GuardSources,
  isClosedChain: boolean,
): Pick<NodeConfig, Guard | 'keepGuards'> {
  const decide = (key: Guard | 'keepGuards', isImplied: boolean): 'on' | 'off' =>
    chosen[key] ?? (isImplied || kept[key] === 'on' ? 'on' : 'off')
  const closed = decide('closed', isClosedChain)
  // A custom accounts path makes that file required. Otherwise a typo or an unmounted disk would start the node without
  // accounts.
  const path = chosen.accountsFile ?? kept.accountsFile
  const isElsewhere = path !== undefined && path !== optionOf('accountsFile').default
  return {
    closed,
    permissioned: decide('permissioned', closed === 'on'),
    requireAccounts: decide('requireAccounts', closed === 'on' || isElsewhere),
    keepGuards: decide('keepGuards', closed === 'on' || isElsewhere),
  }
}

/** Whether the node is permissioned. `by-accounts` means that the option is not set, so the node is permissioned
 *  whenever its accounts restrict reading. */
export function permissioningOf({
  config,
  chosen,
}: Pick<GuardSources, 'chosen'> & { readonly config: NodeConfig }): 'on' | 'off' | 'by-accounts' {
  return config.permissioned === 'on' ? 'on' : (chosen.permissioned ?? 'by-accounts')
}

/** Whether the node may become permissioned because a validator or one of its bootstrap or persistent peers is
 *  (protocol C14). It may not if the operator has set `permissioned`, or has opened it on purpose by turning off
 *  `closed` or `keepGuards`. */
export function mayInheritPermissioning(settings: Parameters<typeof permissioningOf>[0]): boolean {
  const { closed, keepGuards } = settings.chosen
  return permissioningOf(settings) === 'by-accounts' && closed !== 'off' && keepGuards !== 'off'
}

/** The guards that a node lacks and would adopt if its network has them. Those that the operator has turned off are
 *  left out. */
export function lackingGuards(
  { config, chosen, kept }: GuardSources & { readonly config: NodeConfig },
  { hasAccounts, isRestored }: { readonly hasAccounts: boolean; readonly isRestored: boolean },
): Guard[] {
  const given = { ...kept, ...chosen }
  if (given.keepGuards === 'off' && config.keepGuards === 'off') return []
  const sought: readonly Guard[] =
    config.keepGuards === 'on' || isRestored ? ['closed', 'permissioned', 'requireAccounts'] : ['closed']
  return sought.filter(
    (guard) => !(guard in given) && (guard === 'requireAccounts' ? !hasAccounts : config[guard] === 'off'),
  )
}
