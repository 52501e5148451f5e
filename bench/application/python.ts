// Runs the programs of programs.py, each in a process of its own.
import { execFileSync, spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'

export interface PythonResult {
  readonly count: number
  readonly seconds: number
  readonly cpuSeconds: number
  readonly medianMs?: number
  readonly note: string
}

const script = fileURLToPath(new URL('programs.py', import.meta.url))

export function pythonPrograms(python: string): string[] {
  return JSON.parse(execFileSync(python, ['-B', script], { encoding: 'utf8' }))
}

/** @param args the program's name, a namespace, the duration, the genesis file's text, and the nodes. */
export async function runPython(
  python: string,
  args: readonly string[],
  begin: () => void,
): Promise<PythonResult> {
  const { stdout } = spawn(python, ['-B', script, ...args], { stdio: ['ignore', 'pipe', 'inherit'] })
  for await (const line of createInterface(stdout)) {
    if (line !== '{}') return JSON.parse(line)
    begin()
  }
  throw new Error(`${args[0]} failed`)
}
