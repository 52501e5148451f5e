// Command-line flags for config options, generated from the option table.
import { type Command, InvalidArgumentError, Option } from 'commander'
import {
  environmentNameOf,
  type Flags,
  flagNameOf,
  type OptionKey,
  optionKeys,
  optionOf,
} from '../state/home/config.ts'
import { type HostPort, hostPort } from '../state/home/option-types.ts'

/** Adds a flag for each of these options. Values stay strings, because the config loader validates them. */
export function addConfigFlags(command: Command, keys: readonly OptionKey[] = optionKeys): void {
  for (const key of keys) {
    const { type, description, default: value, group } = optionOf(key)
    const form = type.isList === true ? `<${type.form.toLowerCase()}...>` : `<${type.form.toLowerCase()}>`
    const shown = [type.toYaml(value)].flat().join(', ') || 'none'
    // The flag has no default, because that would override the config file.
    const option = new Option(`${flagNameOf(key)} ${form}`, `${description} (default: ${shown})`)
    command.addOption(option.helpGroup(`${group}:`))
  }
}

/** Options that all nodes on one machine can share. `logFormat` is excluded because their logs go to files as JSON. */
export const sharedKeys = optionKeys.filter((key) => optionOf(key).isPerNode !== true && key !== 'logFormat')

/** Converts flags to environment variables for child nodes. */
export function environmentOf(flags: Flags): Readonly<Record<string, string>> {
  return Object.fromEntries(
    optionKeys.flatMap((key) => {
      const text = flags[key]
      return text === undefined ? [] : [[environmentNameOf(key), text]]
    }),
  )
}

/** Extracts the config flags from a command's options. */
export function flagsGiven(options: object): Flags {
  const values = options as Record<string, unknown>
  const flags: Flags = {}
  for (const key of optionKeys) {
    const value = values[attributeNameOf(key)]
    if (Array.isArray(value)) flags[key] = value.join(',')
    else if (typeof value === 'string') flags[key] = value
  }
  return flags
}

/** Parses HOST:PORT like the config loader, for servers other than the node. */
export function listenAddress(text: string): HostPort {
  const read = hostPort.fromText(text)
  if ('value' in read) return read.value
  throw new InvalidArgumentError(`${read.needed}.`)
}

/** Name under which commander stores a flag. */
function attributeNameOf(key: OptionKey): string {
  return new Option(flagNameOf(key)).attributeName()
}
