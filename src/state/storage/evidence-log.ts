// Stores equivocation evidence by validator and height. The entries per validator are limited, because a Byzantine
// validator can produce any number. An in-memory index tracks known evidence; the content is read only at startup.
import { decodeEvidence, encodeEvidence } from '../../core/codec/index.ts'
import type { Evidence, Height, ValidatorIndex } from '../../core/types/index.ts'
import { putChecksummed, stripChecksum } from './checksummed.ts'
import { corrupted } from './errors.ts'
import type { KeyValueStore, WriteOperation } from './key-value.ts'
import { allOf, evidenceKey } from './keys.ts'

/** Maximum evidence entries per validator. One is enough to convict; the rest are for operators. */
const evidencePerValidator = 16

export class EvidenceLog {
  readonly #store: KeyValueStore
  readonly #known = new Map<ValidatorIndex, Set<Height>>()

  private constructor(store: KeyValueStore) {
    this.#store = store
  }

  /** @throws StorageError `corrupted`. */
  static async open(store: KeyValueStore): Promise<EvidenceLog> {
    const log = new EvidenceLog(store)
    log.added(await log.load())
    return log
  }

  /** All saved evidence, sorted by validator and height. @throws StorageError `corrupted`. */
  async load(): Promise<Evidence[]> {
    const evidence: Evidence[] = []
    for await (const [key, checksummed] of this.#store.iterate(allOf('evidence'))) {
      const decoded = decodeEvidence(stripChecksum('evidence', key, checksummed))
      if (!decoded.ok) throw corrupted('evidence', decoded.reason)
      evidence.push(decoded.value)
    }
    return evidence
  }

  /** Filters out known evidence and evidence beyond the per-validator limit. */
  fresh(evidence: readonly Evidence[]): Evidence[] {
    const known = new Map([...this.#known].map(([validator, heights]) => [validator, new Set(heights)]))
    return evidence.filter((one) => {
      const heights = known.get(one.validator)
      if (heights?.has(one.height) || (heights?.size ?? 0) >= evidencePerValidator) return false
      note(known, one)
      return true
    })
  }

  /** Operations that save the result of `fresh`. Call `added` once the write is on disk. */
  operationsFor(fresh: readonly Evidence[]): WriteOperation[] {
    return fresh.map((one) => putChecksummed(evidenceKey(one.validator, one.height), encodeEvidence(one)))
  }

  added(fresh: readonly Evidence[]): void {
    for (const one of fresh) note(this.#known, one)
  }
}

function note(known: Map<ValidatorIndex, Set<Height>>, { validator, height }: Evidence): void {
  const heights = known.get(validator) ?? new Set<Height>()
  heights.add(height)
  known.set(validator, heights)
}
