// One faulty validator, the same for every system: the first, which then gets no messages from the load generator.
import type { MeasuredProcess } from '../../src/cli/load/index.ts'
import { writeDelayFlags } from './slow-disk.ts'

export type Fault = { readonly kind: 'dead' } | { readonly kind: 'slow'; readonly writeDelayMs: number }

/** The command under which a validator's program runs. With `-D`, the program keeps the process that was spawned. */
export function launcherOf(fault: Fault | undefined, index: number): readonly string[] {
  return fault?.kind === 'slow' && index === 0 ? ['strace', '-D', ...writeDelayFlags(fault.writeDelayMs)] : []
}

/** Call once all validators are ready. Kills the dead one, and returns the addresses and processes of the healthy. */
export function applyFault(
  fault: Fault | undefined,
  all: { readonly nodes: readonly string[]; readonly processes: readonly MeasuredProcess[] },
): typeof all {
  const [first, ...processes] = all.processes
  if (fault === undefined || first === undefined) return all
  if (fault.kind === 'dead') process.kill(first.pid, 'SIGKILL')
  return { nodes: all.nodes.slice(1), processes }
}
