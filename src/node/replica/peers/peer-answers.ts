// Handlers for peer requests (protocol §4): this node's status, missing frames of the current height, batches, and
// final blocks. They only read the core, the chain and the disk. The network and the simulator call them with decoded
// requests; gossip-repair.ts is the requesting side.
import {
  type Answers,
  type AttestRequest,
  type BatchesRequest,
  type BlocksRequest,
  encodeFrame,
  type IdsRequest,
  type KeptListsRequest,
  maxAnsweredBatches,
  maxIdsReplyBytes,
  maxRequestedHeaders,
  type PeerStatus,
  type SetsReply,
  type ViewRequest,
} from '../../../core/codec/index.ts'
import type { CoreState } from '../../../core/consensus/index.ts'
import { mark } from '../../../util/marks.ts'
import type { ChainStore } from '../../../state/storage/index.ts'
import type { Genesis, Height, PeerId } from '../../../core/types/index.ts'
import type { Attesting } from '../attesting/attesting.ts'
import type { HeldBatches } from '../blocks/held-batches.ts'
import type { ChainHead } from '../blocks/chain-head.ts'
import { isUnsigned } from '../blocks/unsigned.ts'
import type { ValidatorSets } from '../validator-sets.ts'
import { framesLacking, framesOfLater, framesSignedBy, holdingOf } from './height-view.ts'

export interface PeerAnswersOptions {
  readonly genesis: Pick<Genesis, 'hash'>
  readonly core: CoreState
  readonly head: Pick<ChainHead, 'state' | 'lastBlock'>
  readonly store: Pick<
    ChainStore,
    | 'firstHeight'
    | 'readBatches'
    | 'readFinalBytes'
    | 'readFinalization'
    | 'readHeadersDown'
    | 'readHeaderWithIds'
    | 'readSetLinks'
  >
  readonly batches: Pick<HeldBatches, 'get'>
  readonly sets: Pick<ValidatorSets, 'members'>
  readonly signingGate: { reportedHeight(core: CoreState, head: PeerAnswersOptions['head']): Height }
  /** Until the stored blocks are tied to the anchor, none of them is served. */
  readonly anchor: { readonly isTied: boolean }
  readonly attesting: Pick<Attesting, 'answer' | 'lists'>
}

/** Maximum size of a reply with batches. The rest can be requested separately. */
const batchesReplyMaxBytes = 3 * 1024 * 1024

export type PeerAnswers = ReturnType<typeof createPeerAnswers>

export function createPeerAnswers(options: PeerAnswersOptions) {
  const { genesis, core, head, store, batches, sets, signingGate, anchor, attesting } = options
  return {
    status: (): PeerStatus => {
      const { height, blockId } = head.state
      return {
        genesisHash: genesis.hash,
        finalHeight: height,
        finalBlockId: blockId,
        holding: { ...holdingOf(core), height: signingGate.reportedHeight(core, head) },
      }
    },

    /** The frames that the requester lacks, plus the block that it asks for. */
    view: ({ holding, wantedBlock }: ViewRequest, from: PeerId): Uint8Array[] => {
      const isBehind = holding.height < core.context.height
      if (core.synchrony !== undefined && isBehind)
        return framesOfLater(core, store.readFinalization(head.state.height))
      const frames = framesLacking(core, holding).concat(
        framesSignedBy(core, sets.members.get(from), holding),
      )
      if (wantedBlock === undefined) return frames
      // If a leader left the requester out, the others have often finalized the block by the time that they are asked.
      const block = wantedBlock === head.lastBlock?.id ? head.lastBlock : core.blocks.get(wantedBlock)?.block
      return block === undefined || isUnsigned(block)
        ? frames
        : [encodeFrame({ kind: 'block', block }), ...frames]
    },

    /** Batches from the pool, a proposed block or the chain, as many as fit in one reply. */
    batches: async ({ wanted }: BatchesRequest): Promise<Uint8Array[]> => {
      const frames: Uint8Array[] = []
      let sizeBytes = 0
      for (const id of wanted.slice(0, maxAnsweredBatches)) {
        // Read one at a time, because only a few large batches fit.
        const batch = batches.get(id) ?? (await store.readBatches([id]))[0]
        if (batch === undefined) continue
        sizeBytes += batch.bytes.length
        if (sizeBytes > batchesReplyMaxBytes && frames.length > 0) break
        frames.push(encodeFrame({ kind: 'batch', batch }))
      }
      return frames
    },

    /** Links to the validator sets that follow blocks above `after`. */
    sets: async (after: Height): Promise<SetsReply> => ({
      firstBlock: store.firstHeight,
      links: anchor.isTied ? await store.readSetLinks(after) : [],
    }),

    /** Signatures for contracts on Ethereum. */
    attest: (request: AttestRequest, from: PeerId) => attesting.answer(request, from),

    range: (request: AttestRequest, from: PeerId) => attesting.answer(request, from),

    attesters: (request: KeptListsRequest, from: PeerId) => attesting.lists.answer(request, from),

    headers: ({ from, count }: IdsRequest) =>
      anchor.isTied ? store.readHeadersDown(from, Math.min(count, maxRequestedHeaders)) : [],

    /** Stored headers and ids, backwards from a height, as many as fit in one reply. */
    *ids({ from, count }: IdsRequest): Generator<Uint8Array, void> {
      if (!anchor.isTied) return
      let sizeBytes = 0
      for (let height = from; height > from - count && sizeBytes < maxIdsReplyBytes; height--) {
        const bytes = store.readHeaderWithIds(height)
        if (bytes === undefined) return
        sizeBytes += bytes.length
        yield bytes
      }
    },

    /** Final blocks in their stored encoding. Stops at the first block that is missing or pruned. */
    async *blocks({ from, count }: BlocksRequest): AsyncGenerator<Uint8Array, void> {
      if (!anchor.isTied) return
      for (let height = from; height < from + count; height++) {
        if (height < store.firstHeight) mark('a pruned block was asked for')
        const bytes = await store.readFinalBytes(height)
        if (bytes === undefined) return
        yield bytes
      }
    },
  } satisfies Answers
}
