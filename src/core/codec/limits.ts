// Hard limits common to every network, and the default limits of a genesis file.
import type { ProtocolLimits } from '../types/index.ts'

const MiB = 1024 * 1024

/** Gossipsub silently drops larger frames (measured), so all gossip stays well below this size. */
export const maxGossipFrameBytes = 4 * MiB
/** Upper bound on the batch, message and block sizes in any genesis file. */
export const maxConfigurableBytes = 3 * MiB
/** With this many validators, a proposal frame still fits all pool commitments, at 100 entries each, plus a
 *  certificate. */
export const maxValidators = 256
/** Maximum size of the registry, which holds every current and former validator. */
export const maxRegistrySize = 1024
export const maxNameBytes = 64
/** Maximum certificates in a proposal. Voters request older ones through the `view` protocol. */
export const maxJustification = 64
export const signatureBytes = 64
export const hashBytes = 32
export const vrfProofBytes = 80
export const maxNamespaceBytes = 64
export const maxChainIdBytes = 32
/** flags, timestamp, data length. */
export const minMessageBytes = 9
/** author, message count. */
export const batchOverheadBytes = 36
/** batch id and time. */
export const commitmentEntryBytes = 40
/** Minimum and maximum of the synchronous model's delay bound D. With a smaller D, a busy machine would be enough to
 *  violate the bound. */
export const deltaMsBounds = [250, 60_000] as const
/** Suits validators on one continent. */
export const defaultDeltaMs = 1_000
/** Largest frame to which the synchronous model's delay bound applies. */
export const smallFrameMaxBytes = 64 * 1024
/** The maximum entries (M) in a pool commitment in the synchronous model, where a commitment must fit in a small
 *  frame. */
export const maxSynchronousEntries = 1_600

export const defaultLimits: ProtocolLimits = {
  maxMessageBytes: 256 * 1024,
  maxBatchBytes: 512 * 1024,
  maxBatchMessages: 10_000,
  maxBlockBatches: 1_000,
  // Smaller blocks cost more per message: 313 µs at 1 MiB and 328 µs at 512 KiB, versus 281 µs (four nodes at full
  // load).
  maxBlockBytes: 2 * MiB,
  maxCommitmentEntries: 1_000,
}

/** M, the maximum entries in a pool commitment (protocol §2). Ensures that all validators' commitments fit in a 1 MiB
 *  proposal. */
export function commitmentEntriesMax(limits: ProtocolLimits, validatorCount: number): number {
  return Math.min(limits.maxCommitmentEntries, Math.floor(MiB / (commitmentEntryBytes * validatorCount)))
}

/** Size of the signed bytes of a pool commitment with this many entries: kind, height, time and count come first. */
export function commitmentBytesMax(entriesMax: number): number {
  return 21 + commitmentEntryBytes * entriesMax
}

/** The newest protocol version that this release supports (protocol §3.8, U2). */
export const protocolNumber = 4
/** The version of a new network, unless its operators choose another. Programs of release 0.2.0 refuse later ones. */
export const defaultProtocol = 3
/** The version that introduced the forest of tries (protocol §5), and the lowest that a genesis file can specify. */
export const protocolOfForest = 3
/** Minimum and maximum era length in blocks (protocol E2). */
export const eraBlocksBounds = [8_192, 2 ** 31 - 1] as const
/** A signed message is valid in this many blocks, ending at its `expiresAt`. No era is shorter, so the chain
 *  deduplicates every replay within that window. */
export const signedLifeBlocks = 8_192
