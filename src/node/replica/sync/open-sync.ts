// Wires block sync into the replica: where blocks come from, and how they are verified and appended.
import { BlockSync, type SyncPorts } from '../../../core/sync/index.ts'
import type { BlockId, Genesis, Height, ValidatorIndex } from '../../../core/types/index.ts'
import type { BlockWork } from '../blocks/block-work.ts'
import type { ChainHead } from '../blocks/chain-head.ts'
import { logFailure } from '../failed-requests.ts'
import type { Clock, Log, Transport, Verifier } from '../ports.ts'
import { type OldBlocks, oldBlocksSource, withOldBlocks } from './old-blocks.ts'

export interface OpenSyncOptions {
  readonly genesis: Genesis
  readonly transport: Pick<Transport<'blocks'>, 'peers' | 'ask' | 'reportPeer' | 'roundTripMs'>
  readonly verifier: Pick<Verifier, 'verifyFinalBlock'>
  /** Whether a validator has this node's voting key. */
  readonly isSelf: (validator: ValidatorIndex) => boolean
  readonly head: Pick<ChainHead, 'state'>
  readonly work: Pick<BlockWork, 'applySynced'>
  readonly clock: Pick<Clock, 'elapsedMs' | 'schedule'>
  readonly log: Log
  /** Verifies parts of a block ahead of time. If omitted, nothing is pre-verified. */
  readonly verifyAhead?: SyncPorts['verifyAhead'] | undefined
  /** Blocks of a database that is being repaired. */
  readonly oldBlocks?: OldBlocks | undefined
  /** Fork handling, only in the synchronous fault model (protocol X1). */
  readonly forks?: {
    /** Whether an operator resolved a fork by choosing a different block at this height. */
    isLeft(height: Height, blockId: BlockId): boolean
    /** Called for a final block that does not extend the local tip. */
    onForeignBlock(): void
  }
  readonly onFatal: (error: unknown) => void
}

export function openSync(options: OpenSyncOptions): BlockSync {
  const { genesis, transport, verifier, isSelf, head, work, clock, verifyAhead } = options
  const { oldBlocks: old, forks, log, onFatal } = options
  const fromPeer: SyncPorts['downloadBlocks'] = (peer, range, watch) =>
    transport.ask(peer, 'blocks', range, watch)
  return new BlockSync({
    tipHeight: () => head.state.height,
    downloadBlocks: old === undefined ? fromPeer : withOldBlocks({ genesis, old, verifier }, fromPeer),
    onDownloadFailed: (peer, error) => logFailure(log, { peer, error }, 'a peer did not send blocks'),
    applyBlock: async (received) => {
      try {
        // The finalization covers the commitments. Only our own is verified, because it can stop us from signing (D4).
        const verified = verifier.verifyFinalBlock(received, undefined, isSelf)
        if (!verified.ok) return { refused: verified.detail }
        const { header, id } = received.block
        if (forks?.isLeft(header.height, id) === true) return { refused: 'the operator follows another one' }
        const { height, blockId } = head.state
        if (header.height === height + 1 && header.previousBlockId !== blockId) forks?.onForeignBlock()
        return await work.applySynced(received)
      } catch (error) {
        onFatal(error)
        throw error
      }
    },
    ...(verifyAhead === undefined ? {} : { verifyAhead }),
    reportPeer: (peer, reason) => transport.reportPeer(peer, reason),
    connectedPeers: () => [
      ...(old === undefined ? [] : [oldBlocksSource]),
      ...transport.peers().map(({ peerId }) => peerId),
    ],
    clock,
    roundTripMs: (peer) => (peer === oldBlocksSource ? undefined : transport.roundTripMs?.(peer)),
  })
}
