// When and from where each peer and account was last seen. The record is only for the operator, so a file that is lost
// or cannot be written stops nothing.
import type { SightingView } from '../../api/index.ts'
import type { Log } from '../../replica/ports.ts'
import { readIfThere, replaceFile } from '../../../state/storage/whole-file.ts'
import type { TimeMs } from '../../../core/types/index.ts'

type Subject = `${'peer' | 'account'} ${string}`

/** More than one, or a busy owner would hide a thief. */
const hostsMax = 4
const subjectsMax = 20_000

export class LastSeen {
  readonly #path: string
  readonly #log: Pick<Log, 'warn'>
  /** The subject that was seen last comes last. */
  #sightings = new Map<string, readonly SightingView[]>()
  #isChanged = false
  #hasFailed = false
  #saving: Promise<void> = Promise.resolve()

  constructor(path: string, log: Pick<Log, 'warn'>) {
    this.#path = path
    this.#log = log
  }

  /** The newest first, each address once. */
  of(subject: Subject): readonly SightingView[] {
    return this.#sightings.get(subject) ?? []
  }

  /** Returns whether the address is new. */
  note(subject: Subject, host: string, time: TimeMs): boolean {
    const before = this.of(subject)
    const others = before.filter((each) => each.host !== host)
    this.#sightings.delete(subject)
    this.#sightings.set(subject, [{ host, time }, ...others].slice(0, hostsMax))
    if (this.#sightings.size > subjectsMax) this.#sightings.delete(this.#sightings.keys().next().value ?? '')
    this.#isChanged = true
    return others.length === before.length
  }

  async load(): Promise<void> {
    try {
      const text = (await readIfThere(this.#path))?.toString() ?? '{}'
      const entries = Object.entries(JSON.parse(text) as Record<string, SightingView[]>)
      const isValid = ({ host, time }: SightingView) => typeof host === 'string' && Number.isSafeInteger(time)
      this.#sightings = new Map(entries.map(([subject, sightings]) => [subject, sightings.filter(isValid)]))
    } catch (error) {
      this.#log.warn({ error, path: this.#path }, 'cannot read when peers and tokens were last seen')
    }
  }

  /** Never rejects. */
  save(): Promise<void> {
    this.#saving = this.#saving.then(() => (this.#isChanged ? this.#write() : undefined))
    return this.#saving
  }

  async #write(): Promise<void> {
    this.#isChanged = false
    try {
      await replaceFile(
        this.#path,
        Buffer.from(`${JSON.stringify(Object.fromEntries(this.#sightings))}\n`),
        0o600,
      )
      this.#hasFailed = false
    } catch (error) {
      if (!this.#hasFailed) this.#log.warn({ error }, 'cannot save when peers and tokens were last seen')
      this.#hasFailed = true
      this.#isChanged = true
    }
  }
}
