// Commander reads an option's variable from `process.env`. Our commands read it from their terminal, like all other input.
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

  /** Replaces commander's method of this name. An empty variable is unset, as it is for a node's options. */
  _parseOptionsEnv(): void {
    for (const option of this.options) {
      const text = option.envVar === undefined ? undefined : this.#env[option.envVar]
      if (text && this.getOptionValueSource(option.attributeName()) !== 'cli')
        EventEmitter.prototype.emit.call(this, `optionEnv:${option.name()}`, text)
    }
  }
}
