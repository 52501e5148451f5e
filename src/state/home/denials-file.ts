// Reads denials.json, which release 0.9.0 wrote beside the denylist, and announced-denials.json, which has the same form.
import { readAllowed } from '../storage/owner-reads.ts'

/** A lost or damaged file counts as empty, because it must not keep the denylist from being applied or edited. */
export function readDenials<Key = string>(path: string): Record<string, readonly Key[]> {
  try {
    const entries = Object.entries<Key[]>(JSON.parse(readAllowed(path).toString()))
    return Object.fromEntries(entries.filter(([, keys]) => Array.isArray(keys)))
  } catch {
    return {}
  }
}
