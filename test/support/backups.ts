// Runs `diseq backup` and `diseq restore` in this process, and compares directories.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { diseq } from './operators.ts'
import { defer, type TestScope, tempDir } from './scope.ts'

async function run(args: readonly string[]): Promise<{ code: number | null; output: string }> {
  const { code, out, err } = await diseq(args)
  return { code, output: `${out}\n${err}` }
}

export async function succeeds(...args: string[]): Promise<string> {
  const { code, output } = await run(args)
  assert.equal(code, 0, output)
  return output
}

export async function refuses(reason: RegExp, ...args: string[]): Promise<void> {
  const { code, output } = await run(args)
  assert.notEqual(code, 0, output)
  assert.match(output, reason)
}

/** The hash of each file, by its relative path. */
export function hashesIn(directory: string): Record<string, string> {
  const hashOf = (name: string) =>
    createHash('sha1')
      .update(readFileSync(join(directory, name)))
      .digest('hex')
  const names = readdirSync(directory, { recursive: true, encoding: 'utf8' })
  return Object.fromEntries(
    names.filter((name) => statSync(join(directory, name)).isFile()).map((name) => [name, hashOf(name)]),
  )
}

/** A directory on another file system than `tempDir`'s, if the machine has one. */
export function distantDir(scope: TestScope): string {
  if (!existsSync('/dev/shm')) return tempDir(scope)
  const directory = mkdtempSync('/dev/shm/diseq-test-')
  defer(scope, () => rmSync(directory, { recursive: true, force: true }))
  return directory
}
