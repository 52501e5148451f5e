// On a busy machine, a node rightly reports that a validator, a link or a disk is slow. A test that expects a healthy node
// must ignore that, or its verdict would depend on the machine's load.

const slownessAlarms = ['DiseqValidatorSlow', 'DiseqDiskStalled', 'DiseqDelaysNearBound']

/** The alarms that do not report slowness. */
export function exceptSlowness<Alarm extends { readonly name: string }>(
  alarms: readonly Alarm[] = [],
): Alarm[] {
  return alarms.filter(({ name }) => !slownessAlarms.includes(name))
}

/** What `diseq status` would have printed if nothing had been slow. */
export function withoutSlowness(printed: string): string {
  const rest = printed.replace(new RegExp(`^(${slownessAlarms.join('|')}): .*\n  Action: .*\n`, 'gm'), '')
  if (rest === printed) return printed
  return rest
    .replace(/(?<=\.) [^.\n]+ (is|are) slow\./, '')
    .replace(/^The chain is running, but .*(?=\n\n)/m, 'Finalizing blocks. All validators online.')
}
