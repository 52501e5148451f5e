// A machine with Kubernetes or Docker (.ci/cluster), on which an operator types the manual's commands.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { chmodSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { missingLines } from '../manual/output.ts'
import { root, stepsOf } from '../manual/steps.ts'
import { defer, type TestScope, tempDir } from '../scope.ts'
import { type Child, childEnvironment, runProgram, spawn } from '../spawn.ts'
import { waitFor } from '../wait.ts'

const script = join(root, '.ci/cluster')

/** What this machine lacks for a sandbox, as a test's `skip`. */
export function lackForSandbox(): string | false {
  if (process.platform !== 'linux') return 'needs root'
  return spawnSync(script, ['missing'], { encoding: 'utf8' }).stdout.trim() || false
}

/** Runs a program outside the sandbox, and returns its output. */
export async function must(
  scope: TestScope,
  command: string,
  args: readonly string[],
  options = {},
): Promise<string> {
  const { code, out, err } = await runProgram(scope, command, args, options)
  assert.equal(code, 0, `${command} ${args.join(' ')}\n${out}${err}`)
  return out.trim()
}

export class Sandbox {
  /** The operator's working directory. */
  folder: string
  /** The prefix of the operator's global npm packages. */
  prefix = ''
  readonly #scope: TestScope
  readonly #work: string

  static async up(scope: TestScope, kind: 'kubernetes' | 'docker'): Promise<Sandbox> {
    const sandbox = new Sandbox(scope)
    defer(scope, () => sandbox.down())
    await must(scope, script, ['up', sandbox.#work, kind])
    return sandbox
  }

  private constructor(scope: TestScope) {
    this.#scope = scope
    this.#work = tempDir(scope)
    // Root's commands work as the container's user, who must be able to reach its home.
    chmodSync(this.#work, 0o711)
    this.folder = join(this.#work, 'operator')
    mkdirSync(this.folder)
  }

  /** For Docker clients outside, which can reach the package registries. */
  get dockerHost(): string {
    return `unix://${this.#work}/state/docker.sock`
  }

  down(): void {
    const { status, stderr } = spawnSync(script, ['down', this.#work], { encoding: 'utf8' })
    assert.equal(status, 0, stderr)
  }

  /** Starts commands in a shell that stops at the first failure. */
  start(commands: string): Child {
    const env = {
      ...childEnvironment,
      PATH: `${this.prefix}/bin:${process.env.PATH}`,
      npm_config_prefix: this.prefix,
    }
    const args = ['run', this.#work, 'bash', '-eo', 'pipefail', '-c', commands]
    return spawn(this.#scope, script, args, { cwd: this.folder, env })
  }

  async try(
    commands: string,
  ): Promise<{ readonly isOk: boolean; readonly output: string; readonly out: string }> {
    const shell = this.start(commands)
    shell.process.stdin?.end()
    return { isOk: (await shell.ended) === 0, output: shell.output, out: shell.out.trim() }
  }

  /** @returns their standard output. */
  async run(commands: string): Promise<string> {
    const { isOk, output, out } = await this.try(commands)
    assert.ok(isOk, `${commands}\n${output}`)
    return out
  }

  /** Repeats commands until they succeed. */
  async until(commands: string): Promise<void> {
    await waitFor(commands, async () => {
      const { isOk, output } = await this.try(`{ ${commands}; } || { sleep 2; false; }`)
      if (!isOk) throw new Error(output)
      return true
    })
  }

  /** Types the commands below a heading, and compares what they print with the page. @param retell adapts each block. */
  async follow(
    page: string,
    heading: string,
    retell = (text: string, _who: readonly string[]) => text,
  ): Promise<void> {
    const steps = stepsOf(page, heading).filter((step) => step.kind === 'commands')
    assert.ok(steps.length > 0, `${heading} has no commands`)
    for (const { text, who, output: shown, place } of steps) {
      const commands = retell(text, who)
      if (commands === '') continue
      const { isOk, output } = await this.try(commands)
      assert.ok(isOk, `${place}\n${commands}\n${output}`)
      assert.deepEqual(missingLines(shown, output), [], `${place}\n${output}`)
    }
  }
}
