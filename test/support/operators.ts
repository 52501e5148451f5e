// Operators of a test network who change its validators with the commands that people use.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { runCli } from '../../src/cli/program.ts'
import type { NodeProcess } from './processes.ts'
import { tempDir, type TestScope } from './scope.ts'

export interface CommandResult {
  readonly code: number | null
  readonly out: string
  readonly err: string
}

/** Runs `diseq` in this process, because starting one takes longer than most commands. */
export async function diseq(
  args: readonly string[],
  { input = '', env = {}, isInteractive = false } = {},
): Promise<CommandResult> {
  const [out, err]: [string[], string[]] = [[], []]
  const code = await runCli(args, {
    env,
    isInteractive,
    print: (line) => out.push(line),
    note: (line) => err.push(line),
    progress: () => undefined,
    async *input() {
      yield new TextEncoder().encode(input)
    },
    untilStopped: () => ({ signal: new Promise(() => undefined), forced: new Promise(() => undefined) }),
  })
  return { code, out: `${out.join('\n')}\n`, err: err.join('\n') }
}

export class Operators {
  readonly #folder: string

  constructor(test: TestScope) {
    this.#folder = tempDir(test)
  }

  /** A path in the folder of their files. */
  path(name: string): string {
    return join(this.#folder, name)
  }

  /** The path of a file with this text. */
  file(name: string, text: string): string {
    const path = this.path(name)
    writeFileSync(path, text)
    return path
  }

  /** The public record of a node's keys. */
  async recordOf(node: NodeProcess): Promise<string> {
    const { out } = await diseq(['keys', '--home', node.home, '--name', node.name])
    return this.file(`${node.name}.json`, out)
  }

  /** Makes a request at a node. `args`: as for `diseq validators propose`. */
  async propose(at: NodeProcess, ...args: readonly string[]): Promise<string> {
    const { code, out, err } = await diseq(['validators', 'propose', '--node', at.url, ...args])
    assert.equal(code, 0, err)
    return this.file('change.json', out)
  }

  /** Approvals of these validators' operators, each of whom answers yes. */
  async sign(request: string, by: readonly NodeProcess[]): Promise<string[]> {
    const results = await Promise.all(
      by.map((node) =>
        diseq(['validators', 'sign', request, '--home', node.home, '--node', node.url], {
          input: 'yes\nyes\nyes\n',
        }),
      ),
    )
    return results.map(({ code, out, err }, index) => {
      assert.equal(code, 0, err)
      return this.file(`approval-${by[index]?.name}.json`, out)
    })
  }

  submit(request: string, files: readonly string[], at: NodeProcess): Promise<CommandResult> {
    return diseq(['validators', 'submit', request, ...files, '--home', at.home, '--node', at.url])
  }
}
