// Runs and records the repairs of a node's data. A read that finds damage asks for the repair of the part that it
// belongs to, and waits for it. A part that cannot be repaired yet is listed, for the alarm and for later attempts.
import { BoundedMap } from '../../util/bounded-map.ts'
import { isDamage } from './errors.ts'

/** The units of repair. `leveldb` is a file or record that is restored from its checksum or its copy. */
const partKinds = ['block', 'summary', 'message-index', 'namespace-index', 'trie', 'pool', 'leveldb'] as const
type PartKind = (typeof partKinds)[number]

interface Damage {
  readonly kind: PartKind
  /** Identifies the part, such as `block 7`. */
  readonly part: string
  readonly reason: string
}

/** Returns whether the part is intact now. It may wait for repairs of other kinds, but never of its own. */
type Remedy = () => Promise<boolean>

/** The scrub finds any others again. */
const unrepairedMax = 1_000

interface RepairOptions {
  /** Called after each repair, and after the first failure to repair a part. */
  readonly onOutcome?: (damage: Damage, isRepaired: boolean) => void
  /** Awaited between the steps of a long repair or computation, so that other work can run. */
  readonly pause?: () => Promise<unknown>
}

export class Repairs {
  /** Files whose last read failed. They are not repaired, because they may be intact. */
  readonly unreadable = new Set<string>()
  readonly #options: RepairOptions
  readonly #counts = new Map<PartKind, number>(partKinds.map((kind) => [kind, 0]))
  readonly #underWay = new Map<string, Promise<boolean>>()
  /** The latest repair of each kind. They run one at a time, which bounds their memory and their requests to peers. */
  readonly #latest = new Map<PartKind, Promise<unknown>>()
  readonly #unrepaired = new BoundedMap<string, readonly [Damage, Remedy]>(unrepairedMax)

  constructor(options: RepairOptions = {}) {
    this.#options = options
  }

  async pause(): Promise<void> {
    await this.#options.pause?.()
  }

  /** Completed repairs. */
  get counts(): ReadonlyMap<PartKind, number> {
    return this.#counts
  }

  /** Parts whose last repair failed. */
  get unrepaired(): string[] {
    return [...this.#unrepaired.keys()]
  }

  /** Repairs a part, or joins its repair in progress. @throws the remedy's errors, other than damage. */
  run(damage: Damage, remedy: Remedy): Promise<boolean> {
    const known = this.#underWay.get(damage.part)
    if (known !== undefined) return known
    const running = (this.#latest.get(damage.kind) ?? Promise.resolve())
      .then(() => this.#attempt(damage, remedy))
      .finally(() => this.#underWay.delete(damage.part))
    this.#underWay.set(damage.part, running)
    this.#latest.set(damage.kind, Promise.allSettled([running]))
    return running
  }

  /** Records a repair that is complete. */
  note(damage: Damage): void {
    this.#unrepaired.delete(damage.part)
    this.#counts.set(damage.kind, (this.#counts.get(damage.kind) ?? 0) + 1)
    this.#options.onOutcome?.(damage, true)
  }

  /** Attempts the failed repairs again, until one fails. That one is last in the next round. */
  async retry(): Promise<void> {
    for (const [damage, remedy] of [...this.#unrepaired.values()])
      if (!(await this.run(damage, remedy))) return
  }

  async #attempt(damage: Damage, remedy: Remedy): Promise<boolean> {
    const isRepaired = await remedy().catch((error: unknown) =>
      isDamage(error) ? false : Promise.reject(error),
    )
    if (isRepaired) this.note(damage)
    else {
      if (!this.#unrepaired.has(damage.part)) this.#options.onOutcome?.(damage, false)
      this.#unrepaired.set(damage.part, [damage, remedy])
    }
    return isRepaired
  }
}
