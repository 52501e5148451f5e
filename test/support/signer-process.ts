// A signer as a child process. It can be stopped, killed and restarted.
import { homePaths } from '../../src/state/home/home.ts'
import { commandFile } from './command.ts'
import type { TestScope } from './scope.ts'
import { type Child, childEnvironment, spawn } from './spawn.ts'

export class SignerProcess {
  readonly home: string
  /** Value of the option `signer` for nodes on this machine. */
  readonly socket: string
  /** The `diseq` command that `start` runs. */
  program = commandFile
  /** A command that runs the command after it. */
  launcher: readonly string[] = []
  readonly #scope: TestScope
  #child: Child | undefined

  constructor(scope: TestScope, home: string) {
    this.#scope = scope
    this.home = home
    this.socket = homePaths(home).signerSocket
  }

  /** Resolves with its output once it serves. */
  async start(args: readonly string[] = [], environment: NodeJS.ProcessEnv = {}): Promise<string> {
    const [command = '', ...before] = [...this.launcher, process.execPath]
    const child = spawn(
      this.#scope,
      command,
      [...before, this.program, 'signer', '--home', this.home, ...args],
      {
        stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
        env: { ...childEnvironment, ...environment },
      },
    )
    this.#child = child
    await child.waitForOutput(/Running/)
    return child.out
  }

  signal(name: NodeJS.Signals): void {
    this.#child?.process.kill(name)
  }

  async end(signal?: NodeJS.Signals): Promise<void> {
    await this.#child?.stop(signal)
  }
}
