// Measures for how long this server has seen each of a repository's locks. A lock's own date comes from its holder's
// clock, which may be wrong by any amount. A running restic replaces its lock by one with another id every five minutes.
import { readFileSync } from 'node:fs'
import os from 'node:os'
import { replaceFileSync } from '../storage/whole-file.ts'
import { isJson } from '../util/json.ts'
import { ifThere } from './optional-files.ts'

export class LockAges {
  readonly #path: string | undefined
  /** The machine's uptime in seconds when each id was first seen. No change of the clock affects the uptime, and after a
   *  reboot the difference to it can only be less than the time that has passed. */
  #firstSeen: Record<string, number>

  /** @param path a file that carries the observations to the next job. Only root may be able to change it. */
  constructor(path?: string) {
    const text = (path && ifThere(() => readFileSync(path, 'utf8'))) ?? ''
    this.#path = path
    this.#firstSeen = (isJson(text) && JSON.parse(text)) || {}
  }

  /** Records the locks that the repository has now. @returns a lower bound of the youngest one's age, or 0 without any. */
  observe(ids: readonly string[]): number {
    const now = os.uptime()
    this.#firstSeen = Object.fromEntries(ids.map((id) => [id, Math.min(this.#firstSeen[id] ?? now, now)]))
    if (this.#path !== undefined)
      replaceFileSync(this.#path, `${JSON.stringify(this.#firstSeen)}\n`, { mode: 0o600 })
    return ids.length === 0 ? 0 : (now - Math.max(...Object.values(this.#firstSeen))) * 1_000
  }
}
