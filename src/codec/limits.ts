// Fixed bounds of every network, and the default limits of a genesis file.
import type { ProtocolLimits } from '../types/index.ts'

const MiB = 1024 * 1024

/** Gossipsub silently drops larger frames (measured), so all gossip stays well below this size. */
export const maxGossipFrameBytes = 4 * MiB
/** Upper bound of the sizes of batches, messages and blocks in any genesis file. */
export const maxConfigurableBytes = 3 * MiB
/** With this many validators a proposal's frame still holds all pool commitments, of 100 entries each, and a certificate. */
export const maxValidators = 256
/** Entries of the roll, which keeps everybody who ever was a validator. */
export const maxRegistrySize = 1024
export const maxNameBytes = 64
/** Most certificates in one proposal. Voters request older ones by the `view` protocol. */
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
/** Lowest and highest D of the synchronous model. A shorter one would be broken by a busy machine, not by the network. */
export const deltaMsBounds = [250, 60_000] as const
/** For validators of one continent. */
export const defaultDeltaMs = 1_000
/** Most bytes of a frame whose delay the synchronous model bounds. */
export const smallFrameMaxBytes = 64 * 1024
/** K in the synchronous model, whose pool commitments are small frames. */
export const maxSynchronousEntries = 1_600

export const defaultLimits: ProtocolLimits = {
  maxMessageBytes: 256 * 1024,
  maxBatchBytes: 512 * 1024,
  maxBatchMessages: 10_000,
  maxBlockBatches: 1_000,
  // Smaller blocks cost more a message: 313 µs with 1 MiB and 328 µs with 512 KiB, against 281 µs (four nodes at full load).
  maxBlockBytes: 2 * MiB,
  maxCommitmentEntries: 1_000,
}

/** K, the most entries of one pool commitment (protocol §2). The commitments of all validators fit a proposal of 1 MiB. */
export function commitmentEntriesMax(limits: ProtocolLimits, validatorCount: number): number {
  return Math.min(limits.maxCommitmentEntries, Math.floor(MiB / (commitmentEntryBytes * validatorCount)))
}

/** Size of the signed bytes of a pool commitment with this many entries: kind, height, time and count come first. */
export function commitmentBytesMax(entriesMax: number): number {
  return 21 + commitmentEntryBytes * entriesMax
}

/** The newest protocol version that this release supports (protocol §3.8, U2). */
export const protocolNumber = 3
/** The version that introduced the forest of tries (protocol §5), and the first that a genesis file can name. */
export const protocolOfForest = 3
/** Fewest and most blocks of an era (protocol E2). */
export const eraBlocksBounds = [8_192, 2 ** 31 - 1] as const
