// Announces final blocks to followers (protocol §4). Validators vote over direct streams, so followers cannot infer
// finality from gossip. The leader sends its block, and every other validator periodically sends a finalization. These
// finalizations serve a follower that is connected to a single validator, which rarely leads. They also keep a leader
// from withholding the last block before an idle period.
import type { SentFrame } from '../network/index.ts'
import type { ChainReplica, ValidatorSets } from '../replica/index.ts'
import type { Clock } from '../replica/ports.ts'
import type { Block, PublicKey } from '../../core/types/index.ts'

interface AnnouncementOptions {
  readonly network: { notifyFollowers(frames: readonly SentFrame[]): void }
  readonly replica: Pick<ChainReplica, 'onFinal' | 'bestKnownHeight'> & {
    readonly sets: Pick<ValidatorSets, 'voterAt'>
  }
  /** Identifies this node in validator sets, if it is a member. */
  readonly votingKey: PublicKey
  readonly clock: Pick<Clock, 'schedule' | 'elapsedMs'>
}

/** Minimum delay before announcing the finalization of another leader's block. If the finalization arrived before the
 *  leader's own announcement, a follower would have to fetch the block. */
const ageMs = 60
/** Minimum interval between such announcements. */
const intervalMs = 300

/** Starts announcing final blocks to followers. Returns a function that stops the announcements. */
export function notifyFollowers({ network, replica, votingKey, clock }: AnnouncementOptions): () => void {
  let unannounced: SentFrame | undefined
  let cancel: (() => void) | undefined
  let announcedMs = Number.NEGATIVE_INFINITY
  const reportLater = () => {
    const end = unannounced
    unannounced = undefined
    const delayMs = Math.max(ageMs, announcedMs + intervalMs - clock.elapsedMs())
    cancel =
      end &&
      clock.schedule(delayMs, () => {
        announcedMs = clock.elapsedMs()
        network.notifyFollowers([end])
        reportLater()
      })
  }
  const forget = replica.onFinal(({ height, final: { block, finalization } }) => {
    const self = replica.sets.voterAt(height, votingKey)
    // Blocks obtained while catching up are not announced.
    if (self === undefined || height < replica.bestKnownHeight) return
    const end = { kind: 'certificate', certificate: finalization } as const
    if (block.header.leader === self) {
      unannounced = undefined
      network.notifyFollowers([proposalOf(block), end])
      return
    }
    unannounced = end
    if (cancel === undefined) reportLater()
  })
  return () => {
    forget()
    cancel?.()
  }
}

/** Rebuilds a block's first proposal. A block's signature is the signature of its first proposal. */
function proposalOf(block: Block): SentFrame {
  const { id, header, signature } = block
  const { height, view, leader } = header
  return {
    kind: 'proposal',
    proposal: { height, view, blockId: id, leader, signature, block, justification: [] },
  }
}
