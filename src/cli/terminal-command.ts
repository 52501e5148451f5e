// A commander `Command` that reads option variables from the `Terminal`, like all other input, instead of
// `process.env`.
import { EventEmitter } from 'node:events'
import { Command, type Help, type Option } from 'commander'
import { TerminalHelp } from './help.ts'
import type { Terminal } from './terminal.ts'

export class TerminalCommand extends Command {
  /** The flags of the options whose last value has replaced an earlier one. */
  readonly overridden = new Set<string>()
  readonly #env: Terminal['env']

  constructor(name: string | undefined, env: Terminal['env']) {
    super(name)
    this.#env = env
  }

  override createCommand(name?: string): Command {
    return new TerminalCommand(name, this.#env)
  }

  override createHelp(): Help {
    return new TerminalHelp()
  }

  override addOption(option: Option): this {
    super.addOption(option)
    let last: { readonly text: string; readonly values: readonly unknown[] } | undefined
    // This listener runs after commander's own, which has stored the value, or added it to a list.
    EventEmitter.prototype.on.call(this, `option:${option.name()}`, (text: string) => {
      const values = [this.getOptionValue(option.attributeName())].flat()
      if (last !== undefined && last.text !== text && !last.values.every((value) => values.includes(value)))
        this.overridden.add(option.long ?? option.flags)
      last = { text, values }
    })
    return this
  }

  /** Overrides commander's private method. An empty variable counts as unset, as it does for a node's options. */
  _parseOptionsEnv(): void {
    for (const option of this.options) {
      const text = option.envVar === undefined ? undefined : this.#env[option.envVar]
      if (text && this.getOptionValueSource(option.attributeName()) !== 'cli')
        EventEmitter.prototype.emit.call(this, `optionEnv:${option.name()}`, text)
    }
  }
}
