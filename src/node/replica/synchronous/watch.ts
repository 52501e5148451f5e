// Facade for the components specific to the synchronous model: offline detection (protocol A1) and forks (X1, X2).
import type { PeerStatus, VerifiedFrame } from '../../../core/codec/index.ts'
import { isQuorum, powerOf } from '../../../core/quorum/index.ts'
import type { Fork } from '../../../state/storage/index.ts'
import type {
  BlockId,
  Finalization,
  Height,
  Notarization,
  PeerId,
  ValidatorIndex,
} from '../../../core/types/index.ts'
import type { PeerHeights } from '../peers/peer-heights.ts'
import type { Log } from '../ports.ts'
import type { ValidatorSets } from '../validator-sets.ts'
import type { Unsigned } from '../signing/own-statements.ts'
import { Away, type AwayOptions, type CoreAwayReason } from './away.ts'
import { ForkSearch, type ForkSearchOptions } from './fork-search.ts'
import { type ForkStore, Forks, type ForksOptions } from './forks.ts'

export interface SynchronyOptions
  extends Pick<AwayOptions, 'clock' | 'inputs' | 'log' | 'onFatal' | 'deltaMs'>,
    Omit<ForkSearchOptions, 'onFork' | 'clock'>,
    Pick<ForksOptions, 'evidence' | 'onFork'> {
  readonly sets: Pick<ValidatorSets, 'next'>
  readonly heights: Pick<PeerHeights, 'knownFinal'>
  /** This node's index at a height; undefined if it signs nothing there. */
  readonly selfAt: (height: Height) => ValidatorIndex | undefined
  /** Undefined if the node signs nothing at any height. */
  readonly signing: object | undefined
  readonly gossipRepair: { askAll(): Promise<void> }
  /** By default, forks are kept in memory only. */
  readonly forks?: ForkStore | undefined
  /** Whether this validator can reach a quorum. Defaults to counting the connected validators. */
  readonly reachesQuorum?: (() => boolean) | undefined
}

export class Synchrony {
  readonly #log: Log
  readonly #away: Away | undefined
  readonly #forks: Forks
  readonly #search: ForkSearch
  #brokenAt: Height | undefined

  constructor(options: SynchronyOptions) {
    const { sets, heights, selfAt, signing, head, transport, gossipRepair, log } = options
    const isConnectedToQuorum = () => {
      const { powers, thresholds } = sets.next
      const reached = transport.peers().flatMap(({ validator }) => validator ?? [])
      const self = selfAt(head.state.height + 1) ?? []
      return isQuorum(thresholds, powerOf(powers, reached.concat(self)))
    }
    const { reachesQuorum = isConnectedToQuorum } = options
    this.#log = log
    const askAll = () => gossipRepair.askAll()
    const mayVote = () =>
      selfAt(head.state.height + 1) !== undefined && heights.knownFinal <= head.state.height
    this.#away = signing === undefined ? undefined : new Away({ ...options, reachesQuorum, mayVote, askAll })
    this.#forks = new Forks({
      ...options,
      store: options.forks ?? { known: [], save: async () => undefined },
    })
    this.#search = new ForkSearch({ ...options, onFork: (own, other) => this.#forks.report(own, other) })
  }

  /** Undefined on a node that signs nothing. */
  get away(): Pick<Away, 'reason' | 'isCutOff' | 'timesAway' | 'takeLongestPause'> | undefined {
    return this.#away
  }

  /** The unresolved fork, if any. */
  get fork(): Fork | undefined {
    return this.#forks.open
  }

  /** The last height at which the model was seen to be violated: messages took longer than D, or too many validators
   *  are Byzantine. */
  get brokenAt(): Height | undefined {
    return this.#brokenAt
  }

  start(): void {
    this.#away?.start()
  }

  stop(): void {
    this.#away?.stop()
  }

  isLeft(height: Height, blockId: BlockId): boolean {
    return this.#forks.isLeft(height, blockId)
  }

  onForeignBlock(): void {
    this.#search.onForeignBlock()
  }

  /** Whether a frame would finalize a block that the operator has rejected. */
  isOfLeft(frame: VerifiedFrame): boolean {
    if (frame.kind === 'certificate' && frame.certificate.kind === 'finalization')
      return this.isLeft(frame.certificate.height, frame.certificate.blockId)
    return frame.kind === 'vote' && frame.vote.kind === 'finalize'
      ? this.isLeft(frame.vote.height, frame.vote.blockId)
      : false
  }

  onStatus(peer: PeerId, status: PeerStatus): void {
    this.#search.onStatus(peer, status)
  }

  /** Returns the statements that may be signed now: A1 is checked before each signature. */
  allowed<T extends Unsigned>(wanted: readonly T[]): readonly T[] {
    if (this.#forks.isHalted) return []
    return this.#away?.allowed(wanted) ?? wanted
  }

  /** A1: the core signs no votes until it gets `back`. */
  onAway(reason: CoreAwayReason): void {
    this.#away?.onAway(reason)
  }

  /** X1: two blocks of a height are final. */
  onFork([first, second]: readonly [Finalization, Finalization]): void {
    this.#forks.report(first, second)
  }

  /** X2: these certificates cannot coexist while the model holds. */
  onImpossible(finalization: Finalization, notarization: Notarization): void {
    const { height } = finalization
    this.#brokenAt = height
    const seen = [finalization, notarization].map(({ kind, view, blockId, signatures }) => ({
      kind,
      view,
      blockId,
      signers: signatures.map(({ validator }) => validator),
    }))
    this.#log.error(
      { height, seen },
      'a block is final, but a conflicting one was notarized: the delay bound was exceeded, or too many validators are Byzantine',
    )
  }
}
