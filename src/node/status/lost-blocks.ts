// Whether the node lacks blocks that it has had, because its database is being rebuilt or lost its latest writes. It
// may have told clients that their messages are final, so until the blocks are back it is not ready, and never reports
// something as absent.
import type { AnySigning, Replica } from '../../replica/index.ts'
import type { OldDatabase } from '../../storage/index.ts'
import type { Height } from '../../types/index.ts'

export interface LostBlocks {
  /** The last block that the node may have had before this start. */
  readonly height: Height
  isRebuilding(): boolean
  /** Undefined once the node has that block. */
  reason(): string | undefined
}

export function lostBlocksOf({
  replica: { head },
  old,
  signing,
}: {
  readonly replica: Pick<Replica, 'head'>
  readonly old: Pick<OldDatabase, 'tip'> | undefined
  readonly signing: Pick<AnySigning, 'entries'> | undefined
}): LostBlocks {
  const rebuilt = old?.tip.height ?? 0
  // A validator votes only on top of a final block, and its own finalize vote may have completed a quorum.
  const voted = (signing?.entries() ?? []).map(({ subject: { kind, height } }) =>
    kind === 'finalize' ? height : kind === 'pool-commitment' ? 0 : height - 1,
  )
  const height = Math.max(rebuilt, ...voted)
  const isRebuilding = () => head.state.height < rebuilt
  return {
    height,
    isRebuilding,
    reason: () => {
      if (head.state.height >= height) return undefined
      const cause = isRebuilding() ? 'rebuilding its database' : 'catching up with its own votes'
      return `${cause}: it has ${head.state.height} of ${height} blocks`
    },
  }
}
