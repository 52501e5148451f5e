// The headline that `diseq status`, the explorer and the log give a node.

/** The network's health, unless that would call a node healthy while it has raised an alarm. */
export function verdictOf<State extends string>(
  health: { readonly state: State; readonly sentence: string },
  alarms: readonly { readonly name: string }[] = [],
): { readonly state: State | 'alarm'; readonly sentence: string } {
  if (health.state !== 'well' || alarms.length === 0) return health
  const count = alarms.length === 1 ? 'an alarm' : `${alarms.length} alarms`
  return { state: 'alarm', sentence: `The chain is running, but this node has raised ${count}.` }
}
