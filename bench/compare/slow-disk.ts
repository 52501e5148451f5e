// Delays every synced write of a process and all that it starts, as a network volume does.
import { spawnSync } from 'node:child_process'
import { Failure } from '../../src/cli/errors.ts'

/** Nodes inherit it, and refuse an unknown variable with their own prefix. */
const marker = 'BENCH_WRITES_DELAYED'

export function areWritesDelayed(): boolean {
  return process.env[marker] !== undefined
}

/** Flags with which `strace` delays each sync, and stops its program for no other system call. */
export function writeDelayFlags(delayMs: number): string[] {
  const calls = 'fsync,fdatasync'
  const inject = ['-e', `trace=${calls}`, '-e', `inject=${calls}:delay_exit=${1_000 * delayMs}`]
  return ['-f', '-qq', '-o', '/dev/null', '--seccomp-bpf', ...inject]
}

/** Runs this program again under `strace`. @returns its exit code. */
export function rerunWithWriteDelay(delayMs: number): number {
  const args = [...writeDelayFlags(delayMs), ...process.argv]
  const { status, error } = spawnSync('strace', args, {
    stdio: 'inherit',
    env: { ...process.env, [marker]: 'yes' },
  })
  if (error !== undefined) throw new Failure('--write-delay needs the program "strace" (on Linux)')
  return status ?? 1
}
