// Replies with signatures for contracts on Ethereum (docs/ethereum.md). Addresses and signatures are in hex, without `0x`.
import type { BlockId } from '../types/index.ts'

interface CardJson {
  readonly validator: number
  readonly address: string
  /** The voting key's signature of the address. */
  readonly card: string
}

interface Attested {
  /** Power that a contract demands. */
  readonly threshold: number
  /** Ascending by validator. The node does not check the signatures. */
  readonly attestations: readonly (CardJson & { readonly power: number; readonly signature: string })[]
  /** Validators that answered without a signature. */
  readonly declined: readonly number[]
  /** Validators that did not answer. */
  readonly silent: readonly number[]
}

/** Signatures of validators that a block is final. */
export interface AttestationsReply extends Attested {
  readonly height: number
  readonly id: BlockId
  /** Base64 of its encoding. */
  readonly header: string
}

/** Signatures of validators over all messages of a namespace in some blocks. */
export interface RangeAttestationsReply extends Attested {
  readonly namespace: string
  readonly from: number
  readonly to: number
  readonly count: number
  readonly root: string
  /** Base64 of the encoding of these five fields. */
  readonly range: string
}

interface SignedListJson {
  readonly height: number
  /** Base64 of the list, as contracts take it. */
  readonly list: string
  /** The cards of which it is made. */
  readonly cards: readonly CardJson[]
  readonly attestations: readonly (CardJson & { readonly signature: string })[]
}

/** The lists of attesters that a node keeps. */
export interface AttestersReply {
  /** The list of the newest validators; absent until it is signed. */
  readonly newest?: SignedListJson
  readonly cards: readonly CardJson[]
  /** Oldest first. */
  readonly changes: readonly SignedListJson[]
  /** Whether more lists follow the height of the last one. */
  readonly hasMore: boolean
}
