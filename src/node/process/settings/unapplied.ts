// Finds the options that do not have the effect that the operator asked for.
import { isDeepStrictEqual } from 'node:util'
import { type OptionKey, optionKeys, optionOf, type Settings, sourceOf } from '../../../state/home/config.ts'
import type { ValidatorSet } from '../../../core/types/index.ts'

/** Options that a restart would change. @param latest the settings with which the node would start now. */
export function awaitingRestart(running: Settings, latest: Settings, hasAccounts: boolean): OptionKey[] {
  // Both lists are reloaded, and a node that has accounts does all that `requireAccounts` asks.
  const isApplied = (key: OptionKey) =>
    key === 'allowlist' || key === 'denylist' || (key === 'requireAccounts' && hasAccounts)
  // Not the options whose default merely follows another.
  const isSet = (key: OptionKey) => (sourceOf(running, key) ?? sourceOf(latest, key)) !== undefined
  return optionKeys.filter(
    (key) => isSet(key) && !isApplied(key) && !isDeepStrictEqual(running.config[key], latest.config[key]),
  )
}

/** What config.yaml asks for and not even a restart would apply, each with its cause. */
export function overriddenOptions(running: Settings, latest: Settings): string[] {
  return optionKeys.flatMap((key) => {
    if (key === 'denylist') return []
    const [before, asked] = [running.layers.file[key], latest.layers.file[key]]
    const isEdited = !isDeepStrictEqual(before, asked)
    const source = sourceOf(latest, key)
    if (!(key in latest.layers.file))
      return isEdited && source === 'guards.yaml'
        ? `${key} was removed from config.yaml, but ${source} keeps it`
        : []
    // Containers and scripts routinely override the addresses in a generated home.
    if (optionOf(key).isPerNode && !isEdited) return []
    return isDeepStrictEqual(asked, latest.config[key]) ? [] : `${source} overrides ${key} of config.yaml`
  })
}

/** Options that are set to no effect, because of another option or a parameter of the chain. */
export function idleOptions(
  { config }: Settings,
  chain: Pick<ValidatorSet, 'eraBlocks' | 'limits'>,
): string[] {
  const causes: Partial<Record<OptionKey, string | false>> = {
    announce: config.pex === 'off' && 'pex is off',
    rateLimitBurst: config.rateLimitPerSecond === 0 && 'rateLimitPerSecond is 0',
    viewTimeoutMinMs: config.viewTimeoutMinMs > config.viewTimeoutMs && 'it exceeds viewTimeoutMs',
    batchMaxBytes: config.batchMaxBytes > chain.limits.maxBatchBytes && "it exceeds the chain's limit",
    history: chain.eraBlocks === 0 && 'the chain has no eras yet',
  }
  return optionKeys
    .filter((key) => causes[key] && !isDeepStrictEqual(config[key], optionOf(key).default))
    .map((key) => `${key}, because ${causes[key]}`)
}
