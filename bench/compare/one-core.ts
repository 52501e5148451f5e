// Keeps this process and all that it starts on one core, where CPU time alone decides how fast a system is.
import { spawnSync } from 'node:child_process'
import { Failure } from '../../src/cli/errors.ts'

/** Uses the first core that this process may use. Later children are kept there too.
 *  @param program takes the arguments of `taskset` (util-linux).
 *  @throws Failure if that cannot be done. */
export function keepToOneCore(program = 'taskset'): void {
  const asked = run(program, ['-c', '-p', String(process.pid)])
  const core = /: (\d+)/.exec(asked)?.[1]
  if (core === undefined) throw new Failure(`--one-core cannot read which cores there are: ${asked.trim()}`)
  // `-a`: the threads that already run, too.
  run(program, ['-a', '-c', '-p', core, String(process.pid)])
}

/** The command under which the validator with this index gets a core to itself. */
export function onOwnCore(index: number): string[] {
  return ['taskset', '-c', String(index)]
}

function run(program: string, args: readonly string[]): string {
  const { status, stdout, stderr, error } = spawnSync(program, args, { encoding: 'utf8' })
  if (error !== undefined)
    throw new Failure(`--one-core needs the program "${program}" (util-linux, on Linux)`)
  if (status !== 0) throw new Failure(`--one-core: ${program} failed: ${stderr.trim()}`)
  return stdout
}
