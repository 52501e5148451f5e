// Fork handling: two final blocks at one height (protocol X1). In the synchronous model this happens if messages took
// longer than D or too many validators are Byzantine. A node cannot know which block the others will follow, so it
// stores both proofs, reports who signed both, and halts until its operator chooses.
import { mark } from '../../../util/marks.ts'
import type { Fork } from '../../../state/storage/index.ts'
import type { BlockId, Finalization, Height, Statement, ValidatorIndex } from '../../../core/types/index.ts'
import type { EvidenceReports } from '../pool/evidence-reports.ts'
import type { Log } from '../ports.ts'

/** Persists forks. */
export interface ForkStore {
  /** Forks known at startup, oldest first. */
  readonly known: readonly Fork[]
  /** Durable when it resolves. */
  save(forks: readonly Fork[]): Promise<void>
}

export interface ForksOptions {
  readonly store: ForkStore
  readonly evidence: Pick<EvidenceReports, 'report'>
  readonly log: Log
  /** Called once, on the first unresolved fork. The node must stop following the chain. */
  readonly onFork: () => void
  readonly onFatal: (error: unknown) => void
}

export class Forks {
  readonly #options: ForksOptions
  /** The forks that are on disk, or whose write has failed. */
  #forks: readonly Fork[]
  #isSaving = false

  constructor(options: ForksOptions) {
    this.#options = options
    this.#forks = options.store.known
  }

  /** The unresolved fork, for which an operator must choose a block. */
  get open(): Fork | undefined {
    return this.#forks.find(({ followed }) => followed === undefined)
  }

  /** Whether the node has halted for a fork, which may not be on disk yet. */
  get isHalted(): boolean {
    return this.#isSaving || this.open !== undefined
  }

  /** Whether an operator chose another block of this height. */
  isLeft(height: Height, blockId: BlockId): boolean {
    const fork = this.#forks.find((known) => known.height === height)
    return fork?.followed !== undefined && fork.followed !== blockId
  }

  /** Reports two verified finalizations of one height for different blocks. The node halts at once, but announces the
   *  fork only when it is on disk, so that a restart after the announcement cannot lose it. */
  report(first: Finalization, second: Finalization): void {
    const { store, onFork, onFatal } = this.#options
    const { height } = first
    if (this.isHalted || this.#forks.some((known) => known.height === height)) return
    const forks = [...this.#forks, { height, finalizations: [first, second] } as const]
    this.#isSaving = true
    mark('a node met two final blocks of one height')
    onFork()
    store
      .save(forks)
      .finally(() => {
        this.#forks = forks
        this.#isSaving = false
        this.#announce(first, second)
      })
      .catch(onFatal)
  }

  #announce(first: Finalization, second: Finalization): void {
    const { log, evidence } = this.#options
    const signedBoth = signersOfBoth(first, second)
    log.error(
      { height: first.height, blocks: [first.blockId, second.blockId], signedBoth },
      'fork detected: two blocks are final at one height, so this node has stopped signing and following the chain. Run "diseq fork" on its home',
    )
    for (const validator of signedBoth) evidence.report([voteOf(first, validator), voteOf(second, validator)])
  }
}

/** Validators that signed both finalizations, ascending. */
export function signersOfBoth(first: Finalization, second: Finalization): ValidatorIndex[] {
  const signers = new Set(second.signatures.map(({ validator }) => validator))
  return first.signatures.map(({ validator }) => validator).filter((validator) => signers.has(validator))
}

function voteOf({ height, view, blockId, signatures }: Finalization, validator: ValidatorIndex): Statement {
  const signed = signatures.find((each) => each.validator === validator)
  if (signed === undefined) throw new Error('a validator that did not sign')
  return { kind: 'vote', vote: { kind: 'finalize', height, view, blockId, ...signed } }
}
