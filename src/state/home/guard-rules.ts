// Decides which guards a node has, and which it may adopt from its peers. docs/reference/access.md has the same table.
import { type NodeConfig, optionOf } from './options.ts'

export type Guard = 'closed' | 'permissioned' | 'requireAccounts'

export interface GuardSources {
  /** What the operator has set, in config.yaml, variables or flags. */
  readonly chosen: Partial<NodeConfig>
  /** From guards.yaml, and `requireAccounts` if the node has had accounts. */
  readonly kept: Partial<NodeConfig>
}

/** An option has the value that the operator chose. Otherwise it is on if it is implied or kept. */
export function guardOptions(
  { chosen, kept }: GuardSources,
  isClosedChain: boolean,
): Pick<NodeConfig, Guard | 'keepGuards'> {
  const decide = (key: Guard | 'keepGuards', isImplied: boolean): 'on' | 'off' =>
    chosen[key] ?? (isImplied || kept[key] === 'on' ? 'on' : 'off')
  const closed = decide('closed', isClosedChain)
  // A path with a typo, or on a disk that is not mounted, must not open the node.
  const path = chosen.accountsFile ?? kept.accountsFile
  const isElsewhere = path !== undefined && path !== optionOf('accountsFile').default
  return {
    closed,
    permissioned: decide('permissioned', closed === 'on'),
    requireAccounts: decide('requireAccounts', closed === 'on' || isElsewhere),
    keepGuards: decide('keepGuards', closed === 'on' || isElsewhere),
  }
}

/** `by-accounts`: nothing has decided the option, so the node is permissioned while its accounts restrict reading. */
export function permissioningOf({
  config,
  chosen,
}: Pick<GuardSources, 'chosen'> & { readonly config: NodeConfig }): 'on' | 'off' | 'by-accounts' {
  return config.permissioned === 'on' ? 'on' : (chosen.permissioned ?? 'by-accounts')
}

/** Whether the node is permissioned while its host is. Each of these options, if off, opens a node on purpose. */
export function mayInheritPermissioning(settings: Parameters<typeof permissioningOf>[0]): boolean {
  const { closed, keepGuards } = settings.chosen
  return permissioningOf(settings) === 'by-accounts' && closed !== 'off' && keepGuards !== 'off'
}

/** The guards that a node is without and would adopt, because its operator has not turned them off. */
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
