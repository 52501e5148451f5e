// Response types for the attestations that Ethereum contracts verify (docs/guides/ethereum.md). Addresses and signatures are
// in hex, without `0x`.
import type { BlockId } from './primitives.ts'

interface AddressBindingJson {
  readonly validator: number
  readonly address: string
  /** The address binding: the voting key's signature over the address. */
  readonly card: string
}

export interface AttestedJson {
  /** The voting power that a contract requires. */
  readonly threshold: number
  /** Sorted by validator index. The node does not verify the signatures. */
  readonly attestations: readonly (AddressBindingJson & {
    readonly power: number
    readonly signature: string
  })[]
  /** Validators with voting power that responded without a signature. */
  readonly declined: readonly number[]
  /** Validators that did not respond. */
  readonly silent: readonly number[]
}

/** Validators' attestations that a block is final. */
export interface AttestationsReply extends AttestedJson {
  readonly height: number
  readonly id: BlockId
  /** The encoded header, in base64. */
  readonly header: string
}

/** Validators' attestations of a namespace's complete contents in a range of blocks. */
export interface RangeAttestationsReply extends AttestedJson {
  readonly namespace: string
  readonly from: number
  readonly to: number
  readonly count: number
  readonly root: string
  /** The encoding of the five fields above, in base64. */
  readonly range: string
}

interface SignedListJson {
  readonly height: number
  /** The list in the contracts' encoding, in base64. */
  readonly list: string
  /** The address bindings that the list was built from. */
  readonly cards: readonly AddressBindingJson[]
  readonly attestations: readonly (AddressBindingJson & { readonly signature: string })[]
}

/** The attester lists that a node retains. */
export interface AttestersReply {
  /** The list for the latest validator set; absent until it is signed, or if no node is current. */
  readonly newest?: SignedListJson
  readonly cards: readonly AddressBindingJson[]
  /** Oldest first. */
  readonly changes: readonly SignedListJson[]
  /** Whether there are more lists above the last one's height. */
  readonly hasMore: boolean
}
