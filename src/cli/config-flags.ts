// Flags for config options, made from the table of options.
import { type Command, InvalidArgumentError, Option } from 'commander'
import {
  environmentNameOf,
  type Flags,
  flagNameOf,
  type OptionKey,
  optionKeys,
  optionOf,
} from '../home/config.ts'
import { type HostPort, hostPort } from '../home/option-types.ts'

/** Adds a flag for each of these options. Values stay text, because the config checks them. */
export function addConfigFlags(command: Command, keys: readonly OptionKey[] = optionKeys): void {
  for (const key of keys) {
    const { type, description, default: value, group } = optionOf(key)
    const form = type.isList === true ? `<${type.form.toLowerCase()}...>` : `<${type.form.toLowerCase()}>`
    const shown = [type.toYaml(value)].flat().join(', ') || 'none'
    // The flag has no default of its own, because the config file must win over options that nobody gave.
    const option = new Option(`${flagNameOf(key)} ${form}`, `${description} (default: ${shown})`)
    command.addOption(option.helpGroup(`${group}:`))
  }
}

/** Options that all nodes of one machine may share. Their logs go into files, in JSON. */
export const sharedKeys = optionKeys.filter((key) => optionOf(key).isPerNode !== true && key !== 'logFormat')

/** The same options as environment variables, for the nodes that the command starts. */
export function environmentOf(flags: Flags): Readonly<Record<string, string>> {
  return Object.fromEntries(
    optionKeys.flatMap((key) => {
      const text = flags[key]
      return text === undefined ? [] : [[environmentNameOf(key), text]]
    }),
  )
}

/** Config flags among a command's options. */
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

/** Reads HOST:PORT as the config does, for commands that listen without being a node. */
export function listenAddress(text: string): HostPort {
  const read = hostPort.fromText(text)
  if ('value' in read) return read.value
  throw new InvalidArgumentError(`${read.needed}.`)
}

/** Name under which commander stores a flag. */
function attributeNameOf(key: OptionKey): string {
  return new Option(flagNameOf(key)).attributeName()
}
