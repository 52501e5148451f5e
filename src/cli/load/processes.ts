// Reads processes' resource usage from /proc. On systems without it, all values are undefined.
import { readFileSync } from 'node:fs'

export interface Usage {
  /** User and system CPU time of all threads, in seconds. */
  readonly cpuSeconds: number
  readonly residentBytes: number
  /** Bytes that the process has written to disk, as the kernel counts them. */
  readonly diskBytes: number
}

/** /proc reports times in units of 1/100 s on every platform that runs Node. */
const ticksPerSecond = 100

export function usageOf(pid: number): Usage | undefined {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'latin1')
    // The command name in parentheses may contain spaces; the fields after it do not.
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
    const ticks = Number(fields[11]) + Number(fields[12])
    const status = readFileSync(`/proc/${pid}/status`, 'latin1')
    const residentKb = Number(/VmRSS:\s+(\d+)/.exec(status)?.[1] ?? 0)
    const io = readFileSync(`/proc/${pid}/io`, 'latin1')
    const diskBytes = Number(/^write_bytes: (\d+)/m.exec(io)?.[1] ?? 0)
    return { cpuSeconds: ticks / ticksPerSecond, residentBytes: 1024 * residentKb, diskBytes }
  } catch {
    // The process has exited, or there is no /proc.
    return undefined
  }
}

/** Ticks of all cores since boot. */
export interface MachineTime {
  readonly total: number
  /** Ticks in which a core had work, but the hypervisor ran another machine. */
  readonly stolen: number
}

export function machineTime(): MachineTime | undefined {
  try {
    // The eighth field is the steal time, and the later ones are contained in the first two.
    const ticks = readFileSync('/proc/stat', 'latin1').split(/\s+/, 9).slice(1).map(Number)
    return { total: ticks.reduce((sum, each) => sum + each, 0), stolen: ticks[7] ?? 0 }
  } catch {
    return undefined
  }
}

/** The share of the time between two readings that was stolen. A few percent can double a median latency. */
export function stealShareOf(
  start: MachineTime | undefined,
  end: MachineTime | undefined,
): number | undefined {
  return start && end && (end.stolen - start.stolen) / Math.max(1, end.total - start.total)
}

/** Total bytes sent over loopback since boot. */
export function loopbackBytes(): number | undefined {
  try {
    const line = readFileSync('/proc/net/dev', 'latin1')
      .split('\n')
      .find((text) => text.trimStart().startsWith('lo:'))
    return line === undefined ? undefined : Number(line.trim().split(/[\s:]+/)[1])
  } catch {
    return undefined
  }
}
