// Delays every synced write of a process and all that it starts, as a network volume does.
import { spawnSync } from 'node:child_process'
import { Failure } from '../../src/cli/errors.ts'

/** Nodes inherit it, and refuse an unknown variable with their own prefix. */
const marker = 'BENCH_WRITES_DELAYED'

export function areWritesDelayed(): boolean {
  return process.env[marker] !== undefined
}

/** Flags with which `strace` sees every synced write of a node as a call of fsync or fdatasync. */
export function explicitSyncFlags(): string[] {
  const preload = new URL('./explicit-syncs.mjs', import.meta.url)
  return ['-E', `NODE_OPTIONS=${process.env.NODE_OPTIONS ?? ''} --import=${preload}`]
}

/** Flags with which `strace` delays each sync, and stops its program for no other system call. */
export function writeDelayFlags(delayMs: number): string[] {
  const calls = 'fsync,fdatasync'
  const inject = ['-e', `trace=${calls}`, '-e', `inject=${calls}:delay_exit=${1_000 * delayMs}`]
  return ['-f', '-qq', '-o', '/dev/null', '--seccomp-bpf', ...explicitSyncFlags(), ...inject]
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
