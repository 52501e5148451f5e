// The replica's ports: interfaces for the clock, the network and keys. A node implements them in node/process/clock.ts,
// node/process/network-ports.ts, node/process/signing/own-keys.ts and node/network/frames/verify.ts; the simulator has its own. Storage is
// passed as a ChainStore and a SigningRecord, which have small ports of their own.
import type {
  Ask,
  AttesterList,
  BindingsAndLists,
  FinalBlock,
  Frame,
  RequestName,
  SetRules,
} from '../../core/codec/index.ts'
import type { Input } from '../../core/consensus/index.ts'
import type { StatementKind } from '../../core/crypto/domain.ts'
import type {
  Batch,
  Certificate,
  PeerId,
  PublicKey,
  TimeMs,
  ValidatorIndex,
  Verified,
  WithVerified,
} from '../../core/types/index.ts'

export interface Clock {
  /** Wall-clock time, which may jump. Use it only for times that users or peers see, or that outlive the process. */
  nowMs(): TimeMs
  /** Monotonic time in fractional milliseconds from an arbitrary origin. All timeouts use it. */
  elapsedMs(): number
  /** Runs `action` once after `delayMs`. The returned function cancels it. */
  schedule(delayMs: number, action: () => void): () => void
}

/** The consensus core's input queue. */
export interface Inputs {
  add(...inputs: Input[]): void
}

/** The recent block interval. Timeouts that wait for a block scale with it. */
export interface BlockInterval {
  readonly intervalMs: number
}

export interface ConnectedPeer {
  readonly peerId: PeerId
  readonly validator: ValidatorIndex | null
}

/** The network. `Names` are the request kinds that the user of this interface sends. */
export interface Transport<Names extends RequestName = RequestName> {
  /** Broadcasts a frame, best effort: it may be delayed or lost.
   *  @param withinMs how long the frame may wait to share a packet with the next frame. */
  publish(frame: Frame, withinMs?: number): void
  peers(): readonly ConnectedPeer[]
  /** Sends a request to a peer. Frames in the reply are verified, and the peer is penalized for invalid ones;
   *  everything else is only decoded. */
  readonly ask: Ask<Names>
  /** The last measured round trip to a peer, if there is one. */
  roundTripMs?(peer: PeerId): number | undefined
  /** Reports a peer that sent something invalid. */
  reportPeer(peer: PeerId, reason: string): void
}

/** Verifies data that does not arrive by gossip: from disk and from block sync. */
export interface Verifier {
  verifyFrame(frame: Frame): { readonly ok: boolean }
  /** Verifies a certificate against the given validators, regardless of its height. */
  verifyCertificateBy(
    certificate: Certificate,
    rules: SetRules,
  ): { readonly ok: true } | { readonly ok: false; readonly detail: string }
  /** Verifies the finalization's quorum and the signatures of the leader, the commitments and every batch.
   *  @param rules the validators of the block's height. Pass them for a block far above or below the tip, where the
   *  verifier may not know them.
   *  @param checksCommitment whether to verify a validator's commitment, which the finalization covers. By default all
   *  are verified. */
  verifyFinalBlock(
    final: FinalBlock,
    rules?: SetRules,
    checksCommitment?: (validator: ValidatorIndex) => boolean,
  ): { readonly ok: true } | { readonly ok: false; readonly detail: string }
}

/** A validator's key for contracts on Ethereum. */
export interface AttestingKey {
  readonly address: Uint8Array
  /** The voting key's signature over the address (kind `ethereum-address`). */
  readonly card: Uint8Array
  /** Signs a statement about this chain. Rejects if a remote signer is unreachable. */
  readonly sign: (kind: StatementKind, bytes: Uint8Array) => Promise<Uint8Array>
}

/** Persists the validators' Ethereum addresses and the signed lists of attesters (validators that sign for
 *  Ethereum). */
export interface StoredAttesters extends BindingsAndLists {
  /** The highest list of each content that this node has signed, whether or not it has enough signatures. */
  readonly signed?: readonly AttesterList[]
}

export interface AttesterStore {
  /** What the store held at startup. */
  readonly known: StoredAttesters
  save(kept: StoredAttesters): Promise<void>
}

/** A key that the node had before a rotation. */
export interface FormerAttester {
  readonly votingKey: PublicKey
  /** Undefined if the node does not sign for contracts. */
  readonly attestingKey?: AttestingKey | undefined
}

export interface Keys {
  /** Identifies this node in validator sets. */
  readonly votingKey: PublicKey
  readonly nodeKey: Batch['author']
  /** Signs a batch's bytes as its author (kind `batch`). */
  signBatch(bytes: Uint8Array): Uint8Array
  /** Creates an 80-byte ECVRF proof. Called only on validators. Rejects if a remote signer is unreachable. */
  proveVrf(alpha: Uint8Array): Uint8Array | Promise<Uint8Array>
}

/** The subset of pino's logger that a replica uses. */
export interface Log {
  debug(fields: object, text: string): void
  info(fields: object, text: string): void
  warn(fields: object, text: string): void
  error(fields: object, text: string): void
}

export type Verdict = { readonly kind: 'valid' } | { readonly kind: 'invalid'; readonly reason: string }

/** Marks a value as verified. Use it only for a value that was verified before it was stored, or built locally from
 *  verified values. */
export function trusted<T extends object>(value: T): Verified<T> {
  return value as Verified<T>
}

/** Like `trusted`, for the content of a frame. */
export function trustedFrame<T extends { readonly kind: string }>(frame: T): WithVerified<T> {
  return frame as WithVerified<T>
}

/** Why the remote signer does not sign for this node, or gives priority to another node of the same validator. */
export type SignerStateCode = 'signer-away' | 'record-older' | 'stands-by' | undefined
