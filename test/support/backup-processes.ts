// Steps that the tests of backups with real nodes share.
import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { commandFile } from './command.ts'
import type { NodeProcess } from './processes.ts'
import type { TestScope } from './scope.ts'
import { importShortEras } from './short-eras.ts'
import { childEnvironment, runProgram } from './spawn.ts'

/** Runs a program, or `diseq` with short eras allowed, in a process of its own. @returns its output. */
export async function runToSuccess(
  t: TestScope,
  [program = '', ...args]: readonly string[],
  variables = {},
): Promise<string> {
  const options = { env: { ...childEnvironment, ...variables } }
  const { code, out, err } = await (program === 'diseq'
    ? runProgram(t, process.execPath, [importShortEras, commandFile, ...args], options)
    : runProgram(t, program, args, options))
  assert.equal(code, 0, out + err)
  return out
}

export async function loseDisk(node: NodeProcess): Promise<void> {
  await node.kill()
  rmSync(node.home, { recursive: true })
}
