// Runs programs asynchronously, so that the rest of the test continues.
import { spawn } from 'node:child_process'
import type { TestScope } from '../processes.ts'

/** Runs a program to its end, and kills it if the test ends first. @throws if it cannot be started. */
export function runProgram(
  test: TestScope,
  command: string,
  args: readonly string[],
  options: { readonly cwd?: string; readonly env?: NodeJS.ProcessEnv } = {},
): Promise<{ readonly code: number | null; readonly out: string; readonly err: string }> {
  return new Promise((resolve, reject) => {
    const child = spawn(command, args, { ...options, stdio: ['ignore', 'pipe', 'pipe'] })
    test.after(async () => void child.kill())
    const said = { out: '', err: '' }
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      said.out += text
    })
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      said.err += text
    })
    child.once('error', reject)
    child.once('close', (code) => resolve({ code, ...said }))
  })
}
