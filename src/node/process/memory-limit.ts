// Reads the node's memory limit and use, and fits the default budgets to a limit below the 1 GB that they are made for.
import { readFileSync } from 'node:fs'
import { totalmem } from 'node:os'
import type { MemoryView } from '../api/index.ts'
import { type NodeConfig, type Settings, sourceOf } from '../../state/home/config.ts'
import { cgroupMemoryBytes } from './process-limits.ts'

const MiB = 1024 * 1024
const fullBytes = 1e9
/** What a busy node takes besides its budgets: code, caches and the database's buffers. */
const fixedBytes = 256 * MiB
const leastBytes = 500e6
/** A validator needs this much for the largest batches of the others. */
const poolMinBytes = 128 * MiB

let limitBytes: number | undefined

/** The lowest limit of the process's cgroups at startup, or else the machine's memory. Node reads only the innermost. */
export function memoryLimitBytes(): number {
  limitBytes ??= Math.min(
    process.constrainedMemory() || Number.POSITIVE_INFINITY,
    cgroupMemoryBytes(),
    totalmem(),
  )
  return limitBytes
}

export function memoryView(): MemoryView {
  return { usedBytes: anonymousBytes() ?? process.memoryUsage.rss(), limitBytes: memoryLimitBytes() }
}

/** Resident memory without mapped files, such as LevelDB's tables, which the kernel can drop. Only Linux reports it. */
function anonymousBytes(): number | undefined {
  try {
    const kiB = /^RssAnon:\s+(\d+)/m.exec(readFileSync('/proc/self/status', 'latin1'))?.[1]
    return kiB === undefined ? undefined : Number(kiB) * 1024
  } catch {
    return undefined
  }
}

/** The factor for the default budgets of the pool, of request bodies and of unsent responses. */
export function budgetShare(limit = memoryLimitBytes()): number {
  return Math.min(1, Math.max(1 / 4, (limit - fixedBytes) / (fullBytes - fixedBytes)))
}

/** The configuration, with a pool that fits unless the operator has set its size. */
export function fittedConfig(settings: Settings, limit = memoryLimitBytes()): NodeConfig {
  const { config } = settings
  if (sourceOf(settings, 'poolMaxBytes') !== undefined) return config
  const fitted = Math.max(poolMinBytes, Math.floor(config.poolMaxBytes * budgetShare(limit)))
  return { ...config, poolMaxBytes: Math.min(config.poolMaxBytes, fitted) }
}

/** Why the node may run out of memory under load; undefined if its settings fit. */
export function memoryProblem(
  { poolMaxBytes, maxBodyBytes }: Pick<NodeConfig, 'poolMaxBytes' | 'maxBodyBytes'>,
  limit = memoryLimitBytes(),
): string | undefined {
  // A body is held as bytes, as text and as messages. V8 lets the heap grow to twice its live data.
  const neededBytes = 2 * (poolMaxBytes + 3 * maxBodyBytes)
  if (limit >= Math.max(leastBytes, neededBytes)) return undefined
  const need =
    neededBytes > leastBytes
      ? `poolMaxBytes and maxBodyBytes need ${Math.ceil(neededBytes / MiB)} MiB; lower them or raise the limit`
      : 'a node needs 512 MiB; raise the limit'
  return `the node may run out of memory under load: its limit is ${Math.floor(limit / MiB)} MiB, but ${need}`
}
