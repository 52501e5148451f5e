// Budgets the process's file descriptors, which include sockets. Without a budget, idle client connections could
// starve the database of descriptors and force the node to stop.
import { readFileSync } from 'node:fs'

interface FileShares {
  /** Tables that the database keeps open. */
  readonly database: number
  /** HTTP client connections. */
  readonly http: number
}

/** Reserved for logs, trie pages, the signing record, listening sockets, threads and short-lived files. */
const ownFiles = 100
const databaseMax = 1_000
/** LevelDB's minimum for `maxOpenFiles`. */
const databaseMin = 74
const httpMax = 2_000
const httpMin = 16
const unknownLimit = 1_024

/** Splits `limit` into shares. The database's share does not depend on the number of peers.
 *  @param peers maximum number of peer connections. */
export function sharesOf(limit: number, peers = 0): FileShares {
  const database = Math.min(databaseMax, Math.max(databaseMin, Math.floor(limit / 4)))
  const rest = limit - database - peers - ownFiles
  return { database, http: Math.min(httpMax, Math.max(httpMin, rest)) }
}

/** The process's open file limit. Node.js raises the soft limit to the hard limit at startup. */
export function openFileLimit(read: () => string = () => readFileSync('/proc/self/limits', 'utf8')): number {
  let limit: string | number | undefined
  try {
    limit = /^Max open files\s+(\S+)/m.exec(read())?.[1]
  } catch {
    // This file exists only on Linux; the process report is a slower fallback.
    const report = process.report.getReport() as { userLimits?: { open_files?: { soft?: string | number } } }
    limit = report.userLimits?.open_files?.soft
  }
  if (limit === 'unlimited') return Number.MAX_SAFE_INTEGER
  return Number(limit) > 0 ? Number(limit) : unknownLimit
}
