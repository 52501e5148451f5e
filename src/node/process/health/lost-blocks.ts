// Whether the node lacks blocks that it, or another node of its validator, has had: its database is being rebuilt or
// has lost its latest writes, or it is a standby that missed them. Clients may have been told that the messages in those
// blocks are final, so until the blocks arrive the node is not ready, and never reports something as absent.
import type { SubmitRefusal } from '../../api/index.ts'
import { type AnySigning, areQuorum, type ChainReplica } from '../../replica/index.ts'
import type { OldDatabase } from '../../../state/storage/index.ts'
import type { Height } from '../../../core/types/index.ts'

interface LostBlocksSources {
  readonly replica: Pick<ChainReplica, 'head' | 'sets' | 'validator' | 'bestKnownHeight'>
  readonly old: Pick<OldDatabase, 'tip'> | undefined
  readonly signing:
    | Pick<AnySigning, 'entries' | 'gap' | 'halted' | 'votedHeight' | 'unseenBlockHeight' | 'isRecordOld'>
    | undefined
  /** The `signerHeight` that this node last saved, and the function that saves it. */
  readonly saved?: { readonly height: Height; readonly save: (height: Height) => void } | undefined
  /** Monotonic time. */
  readonly elapsedMs: () => number
}

/** A standby hears of a block from the signer shortly before the block arrives, so it may lack one for this long. */
const signerLeadMaxMs = 2_000

export class LostBlocks {
  /** The last block that the node may have had before this start. */
  readonly heightAtStart: Height
  readonly #sources: LostBlocksSources
  /** The lowest height that the signer has reported and the node has not reached, and when it was first noticed. */
  #awaited: { readonly height: Height; readonly sinceMs: number } | undefined
  #savedHeight: Height

  constructor(sources: LostBlocksSources) {
    this.#sources = sources
    this.#savedHeight = sources.saved?.height ?? 0
    if (this.#savedHeight > 0)
      this.#awaited = { height: this.#savedHeight, sinceMs: Number.NEGATIVE_INFINITY }
    // A validator votes only on top of a final block, and its own finalize vote may have completed a quorum.
    const voted = (sources.signing?.entries() ?? []).map(({ subject: { kind, height } }) =>
      kind === 'finalize' ? height : kind === 'pool-commitment' ? 0 : height - 1,
    )
    this.heightAtStart = Math.max(sources.old?.tip.height ?? 0, ...voted)
  }

  /** The last block that the node should have. */
  get height(): Height {
    return Math.max(this.heightAtStart, this.signerHeight)
  }

  /** The last block that the remote signer has shown to be decided, if the node lacks it; otherwise 0. A restored signer
   *  has forgotten its votes, so what it said before counts until its recovery has ended, across restarts too. Read it
   *  about once per second, as the operator log does. */
  get signerHeight(): Height {
    const { replica, signing, saved } = this.#sources
    const overdue = this.#overdueHeight()
    if (signing?.isRecordOld === true || (signing?.halted ?? signing?.gap) !== undefined)
      return Math.max(overdue, this.#savedHeight > replica.head.state.height ? this.#savedHeight : 0)
    if (overdue !== this.#savedHeight) saved?.save(overdue)
    this.#savedHeight = overdue
    return overdue
  }

  /** The last block that the signer's latest reply shows to be decided, if the node has lagged for too long; otherwise 0. */
  #overdueHeight(): Height {
    const { replica, elapsedMs } = this.#sources
    const [{ height }, decided, nowMs] = [replica.head.state, this.#decidedAtSigner, elapsedMs()]
    if (this.#awaited !== undefined && Math.min(this.#awaited.height, decided) <= height)
      this.#awaited = undefined
    if (decided <= height) return 0
    this.#awaited ??= { height: decided, sinceMs: nowMs }
    return nowMs - this.#awaited.sinceMs >= signerLeadMaxMs ? decided : 0
  }

  /** A vote at height h proves that h - 1 is final. If the validator is a quorum by itself, its vote for a block decides
   *  h too, except during a recovery, which may complete that block from the node's own database. */
  get #decidedAtSigner(): Height {
    const { replica, signing } = this.#sources
    const { votedHeight = 0, unseenBlockHeight = 0, gap } = signing ?? {}
    if (unseenBlockHeight === 0 || gap !== undefined) return votedHeight - 1
    const { sets, validator } = replica
    const isQuorum = validator !== undefined && areQuorum([sets.next, sets.newest], [validator])
    return Math.max(votedHeight - 1, isQuorum ? unseenBlockHeight : 0)
  }

  /** Defined while the signer has signed blocks that no peer is known to have. The node could not sequence a message, or
   *  tell whether it is final already. */
  get refusal(): SubmitRefusal | undefined {
    const { signerHeight } = this
    if (signerHeight === 0 || signerHeight <= this.#sources.replica.bestKnownHeight) return undefined
    const reason = `this node lacks block ${signerHeight}, which its validator has signed; send to another node`
    return { kind: 'refused', code: 'no-validator', reasonCode: 'catching-up', reason }
  }

  isRebuilding(): boolean {
    const { replica, old } = this.#sources
    return replica.head.state.height < (old?.tip.height ?? 0)
  }

  /** Why the node is not ready; undefined once it has the blocks. */
  reason(): string | undefined {
    const [own, wanted] = [this.#sources.replica.head.state.height, this.height]
    if (own >= wanted) return undefined
    const cause = this.isRebuilding() ? 'rebuilding its database' : 'catching up with its own votes'
    return `${cause}: it has ${own} of ${wanted} blocks`
  }
}
