// Makes the honest validators fetch data, then times, pads or withholds its replies, and sends requests for data that
// it has (protocol §4). Like staller.ts it is one behavior with parameters, which slowness/search.ts tunes.
import { encodeRecord } from '../../node/network/inbound.ts'
import type { Behaviour, ByzantineTools } from '../behaviour.ts'
import type { Tactics } from '../scenario.ts'
import { frameBytes } from '../world/reply-pieces.ts'

/** Padding in this many pieces looks like steady progress. */
const paddingPieces = 32

export function slowSource(tools: ByzantineTools, tactics: Tactics): Behaviour {
  const { self, coalition, others, replica, elapsedMs, healMs, sendRecord } = tools
  const { batchesTo, unproposed, paddingBytes } = tactics
  const honest = others.filter((node) => !coalition.includes(node))
  /** The delay of its next reply to each node. */
  const delaysMs = new Map<number, number>()

  return {
    onTick() {
      const own = replica()
      const isDue = own?.mempool.pinnedBytes === 0 && own.head.state.height > 0 && elapsedMs() < healMs
      if (batchesTo === 0 || !isDue) return
      const message = { data: Uint8Array.of(self), timestamp: Math.floor(elapsedMs()) }
      own.submit([message]).catch(() => undefined)
    },
    onSend(frame, to) {
      const isLeftOut =
        frame.kind === 'batch'
          ? batchesTo > 0 && honest.indexOf(to) >= batchesTo
          : frame.kind === 'proposal' && honest.slice(honest.length - unproposed).includes(to)
      return isLeftOut ? [] : [frame]
    },
    // A handover would deliver what it holds back.
    asks: (name) => name !== 'batches' || batchesTo === 0,
    answerBatches: (frames) => (tactics.emptyReplies > 0 ? [] : frames),
    paceReply(name, to) {
      if (!honest.includes(to)) return undefined
      if (name === 'status' && tactics.statusDelayMs > 0)
        return { spreadMs: tactics.statusDelayMs, paddingBytes: 0, pieceBytes: frameBytes }
      if (name === 'status' || tactics.replyDelayMs === 0) return undefined
      // It probes for the longest delay that the requester tolerates.
      const spreadMs = delaysMs.get(to) ?? tactics.replyDelayMs
      delaysMs.set(to, spreadMs * (1 + tactics.replyGrowth))
      const pieceBytes = paddingBytes > 0 ? Math.ceil(paddingBytes / paddingPieces) : frameBytes
      return { spreadMs, paddingBytes, pieceBytes, onCancelled: () => delaysMs.delete(to) }
    },
    onReceive(frame, from) {
      if (tactics.falseRequests > 0 && frame.kind === 'proposal' && honest.includes(from)) {
        const validators = frame.proposal.block?.commitments.map(({ validator }) => validator) ?? []
        sendRecord(from, encodeRecord({ kind: 'request', blockId: frame.proposal.blockId, validators }))
      }
      return true
    },
  }
}
