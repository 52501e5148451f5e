// Brings final blocks to nodes without a vote (protocol §4). Validators reach each other by direct streams, so gossip
// has no votes from which a follower could see that a block is final. The validator that made the block sends it. All
// others send a finalization now and then: a follower may reach one validator only, which seldom leads, and nobody can
// hide the last block before a pause.
import type { SentFrame } from '../network/index.ts'
import type { Replica, ValidatorSets } from '../replica/index.ts'
import type { Clock } from '../replica/ports.ts'
import type { Block, PublicKey } from '../types/index.ts'

interface FollowerNewsOptions {
  readonly network: { tellFollowers(frames: readonly SentFrame[]): void }
  readonly replica: Pick<Replica, 'onFinal' | 'bestKnownHeight'> & {
    readonly sets: Pick<ValidatorSets, 'voterAt'>
  }
  /** Names this node in validator sets, if it is in any. */
  readonly votingKey: PublicKey
  readonly clock: Pick<Clock, 'schedule' | 'elapsedMs'>
}

/** Least age of a finalization of somebody else's block. A follower that got one before its block would have to ask for
 *  the block. */
const ageMs = 60
/** Least time between two of them. */
const intervalMs = 300

/** Tells followers of every final block from now on. The returned function ends that. */
export function tellFollowers({ network, replica, votingKey, clock }: FollowerNewsOptions): () => void {
  let untold: SentFrame | undefined
  let cancel: (() => void) | undefined
  let toldMs = Number.NEGATIVE_INFINITY
  const tellLater = () => {
    const end = untold
    untold = undefined
    const delayMs = Math.max(ageMs, toldMs + intervalMs - clock.elapsedMs())
    cancel =
      end &&
      clock.schedule(delayMs, () => {
        toldMs = clock.elapsedMs()
        network.tellFollowers([end])
        tellLater()
      })
  }
  const forget = replica.onFinal(({ height, final: { block, finalization } }) => {
    const self = replica.sets.voterAt(height, votingKey)
    // Nobody needs news of old blocks, which this node fetches itself.
    if (self === undefined || height < replica.bestKnownHeight) return
    const end = { kind: 'certificate', certificate: finalization } as const
    if (block.header.leader === self) {
      untold = undefined
      network.tellFollowers([proposalOf(block), end])
      return
    }
    untold = end
    if (cancel === undefined) tellLater()
  })
  return () => {
    forget()
    cancel?.()
  }
}

/** The block's own signature is that of its first proposal. */
function proposalOf(block: Block): SentFrame {
  const { id, header, signature } = block
  const { height, view, leader } = header
  return {
    kind: 'proposal',
    proposal: { height, view, blockId: id, leader, signature, block, justification: [] },
  }
}
