// The node functions that the blob API needs. They are a subset of the HTTP API's ports, so a node implements them
// once.
import type { ApiPorts } from '../api/ports.ts'
import type { Height } from '../../core/types/index.ts'

export type BlobPorts = Pick<
  ApiPorts,
  | 'bestKnownHeight'
  | 'block'
  | 'finalityProof'
  | 'firstHeight'
  | 'heightOfBlock'
  | 'limits'
  | 'messageAt'
  | 'messagePositions'
  | 'messageStates'
  | 'onFinalBlock'
  | 'provenPosition'
  | 'readiness'
  | 'status'
  | 'submitMessages'
  | 'tipHeight'
  | 'validatorSet'
  | 'withheld'
>

/** A `blob.Submit` whose blobs may become final, and whose client has no result. */
export interface OpenCall {
  /** Of the client's address and the blobs. */
  readonly digest: string
  /** Of the blobs' text. */
  readonly size: number
  readonly nonce: number
  /** No earlier block has its messages. */
  readonly since: Height
}

/** Keeps the open calls across a restart. */
export interface CallStore {
  /** Oldest first. */
  readonly calls: Iterable<OpenCall>
  /** Durable when it resolves. */
  add(call: OpenCall): Promise<void>
  remove(nonce: number): void
}
