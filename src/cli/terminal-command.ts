// A commander `Command` that reads option variables from the `Terminal`, like all other input, instead of
// `process.env`.
import { EventEmitter } from 'node:events'
import { Command } from 'commander'
import type { Terminal } from './terminal.ts'

export class TerminalCommand extends Command {
  readonly #env: Terminal['env']

  constructor(name: string | undefined, env: Terminal['env']) {
    super(name)
    this.#env = env
  }

  override createCommand(name?: string): Command {
    return new TerminalCommand(name, this.#env)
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
