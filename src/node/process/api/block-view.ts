// Implements the API's ports for final blocks and their messages.
import type { ApiPorts, BlockView, MessageState, NamespacePort, UsagePort } from '../../api/index.ts'
import type { ChainReplica } from '../../replica/index.ts'
import { oldestThatCounts } from '../../../core/sequencing/index.ts'
import type { ChainStore, NamespaceIndex } from '../../../state/storage/index.ts'
import type { BlockId, Genesis, Height, MessageId } from '../../../core/types/index.ts'
import { type Pace, unpaced } from '../../../util/steps.ts'
import type { HeightLog } from '../health/height-log.ts'
import type { LostBlocks } from '../health/lost-blocks.ts'
import { namespacePorts, usagePorts } from './namespace-view.ts'
import type { ProofMaker } from '../proofs/proof-maker.ts'

interface BlockOptions {
  readonly genesis: Genesis
  readonly replica: ChainReplica
  readonly store: ChainStore
  readonly namespaces: NamespaceIndex
  readonly heights: HeightLog
  readonly proofs: Pick<ProofMaker, 'blocks'>
  readonly lost?: Pick<LostBlocks, 'height'>
}
type BlockPorts = Pick<
  ApiPorts,
  | keyof NamespacePort
  | keyof UsagePort
  | 'messageStates'
  | 'onFinalBlock'
  | 'isPending'
  | 'tip'
  | 'tipHeight'
  | 'firstHeight'
  | 'bestKnownHeight'
  | 'heightOfBlock'
  | 'block'
  | 'blockOrder'
  | 'blockTime'
  | 'messageAt'
  | 'messagePositions'
  | 'heightSummaries'
>

/** The latest block is cached only up to this many messages, about 4 MB (see `chargeOf` in the mempool). */
const latestMessagesMax = 10_000

export function blockPorts(options: BlockOptions): BlockPorts {
  const { genesis, replica, store, heights } = options
  // Stream clients request each block as soon as it is final, so caching it saves a read.
  let latest: (BlockView & { readonly kind: 'final' }) | undefined
  replica.onFinal(({ final: { block, finalization }, messages }) => {
    const isSmall = messages.length <= latestMessagesMax
    latest = isSmall ? { kind: 'final', block, finalization, messages } : undefined
  })
  const tipHeight = () => Math.max(replica.head.state.height, options.lost?.height ?? 0)
  const indexed = { store, index: options.namespaces, tipHeight }
  return {
    ...namespacePorts(indexed),
    ...usagePorts(indexed),
    messageStates: (ids) => messageStates(options, ids),
    onFinalBlock: (listener) =>
      replica.onFinal(({ height, messageIds, expired, refused }) => {
        const dropped = [
          ...expired.map((id) => ({ id, state: 'expired' as const })),
          ...refused.map(({ id, reason }) => ({ id, state: 'refused' as const, reason })),
        ]
        listener({ height, messageIds, dropped })
      }),
    isPending: (id) => replica.mempool.hasMessage(id),
    tip: () => store.tip,
    tipHeight: () => replica.head.state.height,
    firstHeight: () => store.firstHeight,
    bestKnownHeight: () => replica.bestKnownHeight,
    heightOfBlock: (id) => (id === (genesis.hash as string) ? 0 : store.heightOfBlock(id)),
    block: async (height, pace = unpaced) =>
      latest?.block.header.height === height ? latest : await blockView(options, height, pace),
    blockTime: async (height) => (await store.readHeader(height))?.header.time,
    messageAt: (position) => store.checkedMessageAt(position),
    messagePositions: (ids, height) => store.messagePositions(ids, height),
    blockOrder: async (height, pace = unpaced) => options.proofs.blocks.content(height, pace),
    heightSummaries: (range, pace = unpaced) => heights.summaries(store, range, pace),
  }
}

async function blockView(
  { genesis, proofs }: BlockOptions,
  height: Height,
  pace: Pace,
): Promise<BlockView | undefined> {
  if (height === 0) return { kind: 'genesis', id: genesis.hash as BlockId, time: genesis.time }
  const content = await proofs.blocks.content(height, pace)
  return content && { kind: 'final', ...content }
}

async function messageStates(options: BlockOptions, ids: readonly MessageId[]): Promise<MessageState[]> {
  const { store, replica } = options
  const searched = store.tip.height
  const positions = await store.messagePositions(ids, searched)
  const { set, height } = replica.head.state
  const oldest = oldestThatCounts(set, height + 1)
  const states = ids.map((id, at): MessageState => {
    const position = positions[at]
    // With eras, deduplication is limited, so a message that became final long ago may be pending again.
    const isAgain = position !== undefined && position.height < oldest && replica.mempool.hasMessage(id)
    if (position !== undefined && !isAgain) return { state: 'final', ...position }
    if (replica.mempool.hasMessage(id)) return { state: 'pending' }
    const refusal = store.refusalOf(id)
    return refusal === undefined ? { state: 'unknown' } : { state: refusal.state, reason: refusal.reason }
  })
  if (store.tip.height === searched) return states
  // A block that became final during the lookup has taken its messages out of the pool.
  const missed = ids.filter((_, at) => states[at]?.state !== 'final' && states[at]?.state !== 'pending')
  const later = missed.length === 0 ? [] : await store.messagePositions(missed, store.tip.height)
  const found = new Map(missed.map((id, at) => [id, later[at]]))
  return states.map((state, at) => {
    const position = found.get(ids[at] as MessageId)
    return position === undefined ? state : { state: 'final', ...position }
  })
}
