// Functions that a replica needs from outside: time, other nodes, keys. A node implements them in node/clock.ts,
// node/network-ports.ts, node/signing/own-keys.ts and network/frames/verify.ts; the simulator has its own. Storage comes as a
// ChainStore and a SigningRecord, which have small ports of their own.
import type { Ask, CardsAndLists, FinalBlock, Frame, RequestName, SetRules } from '../codec/index.ts'
import type { Input } from '../consensus/index.ts'
import type { StatementKind } from '../crypto/domain.ts'
import type {
  Batch,
  Certificate,
  PeerId,
  PublicKey,
  TimeMs,
  ValidatorIndex,
  Verified,
  WithVerified,
} from '../types/index.ts'

export interface Clock {
  /** Wall time, which may jump. Use it only for times that people and other nodes see, or that outlive the process. */
  nowMs(): TimeMs
  /** Monotonic time since any moment, with fractions. Every wait is measured by it. */
  elapsedMs(): number
  /** Runs `action` once after `delayMs`. The returned function cancels it. */
  schedule(delayMs: number, action: () => void): () => void
}

/** Inputs for the core, in order. */
export interface Inputs {
  add(...inputs: Input[]): void
}

/** Recent time between blocks. Waits for something that a block may bring scale with it. */
export interface BlockInterval {
  readonly intervalMs: number
}

export interface ConnectedPeer {
  readonly peerId: PeerId
  readonly validator: ValidatorIndex | null
}

/** The other nodes. `Names` are the kinds of requests that somebody sends. */
export interface Transport<Names extends RequestName = RequestName> {
  /** Sends a frame to everybody. It may arrive late or be lost.
   *  @param withinMs longest time that it may wait for the next frame, to leave in one packet with it. */
  publish(frame: Frame, withinMs?: number): void
  peers(): readonly ConnectedPeer[]
  /** Asks a peer. Frames of its reply are verified, and invalid ones were counted against it; everything else is only
   *  decoded. */
  readonly ask: Ask<Names>
  /** Reports a peer that sent something invalid. */
  reportPeer(peer: PeerId, reason: string): void
}

/** Verifies data that does not come by gossip: from disk, and from block sync. */
export interface Verifier {
  verifyFrame(frame: Frame): { readonly ok: boolean }
  /** Checks a certificate by given validators, whatever its height. */
  verifyCertificateBy(
    certificate: Certificate,
    rules: SetRules,
  ): { readonly ok: true } | { readonly ok: false; readonly detail: string }
  /** Checks the finalization by power, the signatures of maker and commitments, and every batch's.
   *  @param rules the validators of its height, where the verifier may not know them: far above the last block, and long
   *  before it. */
  verifyFinalBlock(
    final: FinalBlock,
    rules?: SetRules,
  ): { readonly ok: true } | { readonly ok: false; readonly detail: string }
}

/** A validator's key for contracts on Ethereum. */
export interface AttestingKey {
  readonly address: Uint8Array
  /** The voting key's signature over the address (kind `ethereum-address`). */
  readonly card: Uint8Array
  /** Signs a statement about this chain. Rejects if a signer apart cannot be reached. */
  readonly sign: (kind: StatementKind, bytes: Uint8Array) => Promise<Uint8Array>
}

/** Cards and signed lists of attesters on disk. */
export interface AttesterStore {
  /** Content at the start. */
  readonly known: CardsAndLists
  save(kept: CardsAndLists): Promise<void>
}

export interface Keys {
  /** Names this node in validator sets, if it is in any. */
  readonly votingKey: PublicKey
  readonly nodeKey: Batch['author']
  /** Signs a batch's bytes as its author (kind `batch`). */
  signBatch(bytes: Uint8Array): Uint8Array
  /** Makes an ECVRF proof of 80 bytes. Only called on validators. Rejects if a signer apart cannot be reached. */
  proveVrf(alpha: Uint8Array): Uint8Array | Promise<Uint8Array>
}

/** The log methods that a replica calls, in pino's form. */
export interface Log {
  debug(fields: object, text: string): void
  info(fields: object, text: string): void
  warn(fields: object, text: string): void
  error(fields: object, text: string): void
}

export type Verdict = { readonly kind: 'valid' } | { readonly kind: 'invalid'; readonly reason: string }

/** Marks a value that was verified before it was stored, or made here from verified values. */
export function trusted<T extends object>(value: T): Verified<T> {
  return value as Verified<T>
}

/** The same for the content of a frame. */
export function trustedFrame<T extends { readonly kind: string }>(frame: T): WithVerified<T> {
  return frame as WithVerified<T>
}

/** The reason why a signer signs nothing for this node, or serves another one first. */
export type SignerStateCode = 'signer-away' | 'record-older' | 'stands-by' | undefined
