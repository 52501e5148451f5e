// Limits how many versions of each statement are forwarded at the
// current heights. A Byzantine validator can sign any number of versions. Anyone can also rebuild a certificate with
// other signers, or a proposal with other certificates. Honest nodes would verify and forward every version. So only a
// few versions of each statement are accepted, enough to prove equivocation. The node can still request a statement
// that was dropped here (protocol §4). This file never judges validity or penalizes a peer, because a forwarder may
// have seen another version first.
import { type Frame, heightOf } from '../../../core/codec/index.ts'
import type { Height, ValidatorIndex } from '../../../core/types/index.ts'
import type { HeightWindow, SynchronousWindow } from '../ports.ts'

export type Uselessness =
  /** Enough versions of the statement have already been accepted. */
  | 'repeated'
  /** A statement for a view that consensus does not process yet. */
  | 'far-view'
  /** A proposal by a validator that does not lead the view. */
  | 'not-leader'

/** Two conflicting versions are evidence; a third adds nothing. */
const versionsMax = { 'pool-commitment': 2, vote: 2, proposal: 4, certificate: 1, evidence: 2 } as const
/** Synchronous fault model: maximum distinct blocks in one leader's proposals for a view. */
const blocksMax = 2
/** Highest view that consensus buffers for a height that has not started yet (core/consensus/state.ts). */
const nextHeightViewMax = 1

type LimitedFrame = Exclude<Frame, { kind: 'batch' | 'block' }>

export class Statements {
  /** Version counts by height and statement. Each height has at most views × kinds × validators entries; certificates
   *  are bounded because each requires a quorum. Two heights are tracked. The synchronous model instead tracks the
   *  heights of this node's window and, if the chain is far ahead, the same number of heights at its tip. */
  readonly #byHeight = new Map<Height, Map<string, number>>()
  /** Evidence count per validator, across all heights, because one piece is enough to convict. */
  readonly #evidence = new Map<ValidatorIndex, number>()

  /** Why a frame is useless; undefined if it is useful or cannot be judged here. */
  uselessnessOf(frame: Frame, window: HeightWindow): Uselessness | undefined {
    if (frame.kind === 'batch' || frame.kind === 'block') return undefined
    const view = viewOf(frame)
    if (view !== undefined && frame.kind !== 'certificate') {
      const isUnderWay = heightOf(frame) === window.final + 1
      const laterMax = window.synchronous?.viewMaxOf(heightOf(frame) ?? 0) ?? nextHeightViewMax
      const viewMax = isUnderWay ? window.viewMax : laterMax
      if (window.viewMax !== undefined && viewMax !== undefined && view > viewMax) return 'far-view'
      if (frame.kind === 'proposal' && isUnderWay) {
        const leader = window.leaderOf?.(view)
        if (leader !== undefined && leader !== frame.proposal.leader) return 'not-leader'
      }
    }
    const isRepeated =
      this.#countOf(frame, window) >= versionsMax[frame.kind] || this.#isThirdBlock(frame, window)
    return isRepeated ? 'repeated' : undefined
  }

  /** Call when a verified frame was accepted. */
  note(frame: Frame, window: HeightWindow): void {
    const { final, synchronous } = window
    if (frame.kind === 'batch' || frame.kind === 'block') return
    if (frame.kind === 'evidence') {
      this.#evidence.set(frame.evidence.validator, this.#countOf(frame, window) + 1)
      return
    }
    const height = heightOf(frame)
    for (const known of this.#byHeight.keys())
      if (known <= final || isPassedBy(known, { height, window })) this.#byHeight.delete(known)
    const said = this.#byHeight.get(height) ?? new Map<string, number>()
    this.#byHeight.set(height, said)
    const key = keyOf(frame, synchronous)
    const count = said.get(key) ?? 0
    said.set(key, count + 1)
    if (synchronous !== undefined && frame.kind === 'proposal' && count === 0) {
      const blocks = blocksKeyOf(frame)
      said.set(blocks, (said.get(blocks) ?? 0) + 1)
    }
  }

  /** Whether a version of this statement was accepted. */
  has(frame: LimitedFrame, window: HeightWindow): boolean {
    return this.#countOf(frame, window) > 0
  }

  /** Number of heights with tracked statements. */
  get heightCount(): number {
    return this.#byHeight.size
  }

  #countOf(frame: LimitedFrame, { synchronous }: HeightWindow): number {
    if (frame.kind === 'evidence') return this.#evidence.get(frame.evidence.validator) ?? 0
    return this.#byHeight.get(heightOf(frame))?.get(keyOf(frame, synchronous)) ?? 0
  }

  /** V8s: only the first two blocks that a leader proposes in a view count, in any number of versions. */
  #isThirdBlock(frame: LimitedFrame, window: HeightWindow): boolean {
    if (window.synchronous === undefined || frame.kind !== 'proposal') return false
    const blocks = this.#byHeight.get(heightOf(frame))?.get(blocksKeyOf(frame)) ?? 0
    return blocks >= blocksMax && this.#countOf(frame, window) === 0
  }
}

/** Synchronous model: during block sync a node receives certificates for every height that the other nodes pass
 *  through. Returns true for a height between this node's window and the other nodes' current heights, where
 *  certificates add no information. */
function isPassedBy(
  known: Height,
  { height, window: { final, synchronous } }: { readonly height: Height; readonly window: HeightWindow },
): boolean {
  return (
    synchronous !== undefined &&
    known > final + synchronous.heightsAhead &&
    known < height - synchronous.heightsAhead
  )
}

function blocksKeyOf({ proposal }: Extract<Frame, { kind: 'proposal' }>): string {
  return `blocks/${proposal.view}/${proposal.leader}`
}

/** Key shared by all versions of a statement. */
function keyOf(
  frame: Exclude<LimitedFrame, { kind: 'evidence' }>,
  synchronous: SynchronousWindow | undefined,
): string {
  switch (frame.kind) {
    case 'pool-commitment':
      return `commitment/${frame.commitment.validator}`
    case 'vote':
      return `${frame.vote.kind}/${frame.vote.view}/${frame.vote.validator}`
    case 'proposal':
      return `proposal/${frame.proposal.view}/${frame.proposal.leader}${synchronous === undefined ? '' : `/${frame.proposal.blockId}`}`
    case 'certificate': {
      const { certificate } = frame
      const block = certificate.kind === 'nullification' ? '' : certificate.blockId
      return `${certificate.kind}/${certificate.view}/${block}${synchronous?.isStrong(certificate) ? '/strong' : ''}`
    }
  }
}

function viewOf(frame: LimitedFrame): number | undefined {
  switch (frame.kind) {
    case 'vote':
      return frame.vote.view
    case 'proposal':
      return frame.proposal.view
    case 'certificate':
      return frame.certificate.view
    default:
      return undefined
  }
}
