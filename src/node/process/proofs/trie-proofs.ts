// Builds size-bounded inclusion and absence proofs for keys in the state (docs/reference/proofs.md).
import { bytesToHex, type Sha256 } from '../../../core/codec/index.ts'
import type { TrieProofJson, TrieRangeProofJson } from '../../../proofs/index.ts'
import { type FinalHeader, makeTrieProof, makeTrieRangeProof } from '../../../proofs/make.ts'
import { type ChainStore, provableRoots } from '../../../state/storage/index.ts'
import {
  type AbsenceProof,
  absenceOf,
  inclusionOf,
  type LeafReference,
  type MerkleProof,
  PROOF_TRIES_MAX,
  type SearchResult,
  type SearchScope,
  type StateTrie,
  type TriePath,
} from '../../../core/trie/index.ts'
import type { Hash, Height } from '../../../core/types/index.ts'
import { leafData, type ProofStore } from './proof-data.ts'

interface TrieProofsOptions {
  readonly store: ProofStore & Pick<ChainStore, 'tip' | 'firstHeight'>
  readonly trie: Pick<StateTrie, 'search'>
  readonly sha256: Sha256
  readonly finalHeader: (height: Height) => Promise<FinalHeader | undefined>
}

/** Each path in an absence proof ends at the leaf of some other message, and carries that message's data. Once the data
 *  exceeds this size, no more paths are added. */
const leafDataBytesMax = 1024 * 1024

/** Undefined: the block does not exist or is the genesis block. `too-old`: its state has been pruned. */
type Found<T> = T | 'too-old' | undefined

export class TrieProofs {
  readonly #options: TrieProofsOptions

  constructor(options: TrieProofsOptions) {
    this.#options = options
  }

  /** Proof against the header at `height`, or the latest header. `too-large`: the key is absent, and there are more
   *  tries than one proof can cover. */
  async whole(key: Uint8Array, height?: Height): Promise<Found<TrieProofJson | 'too-large'>> {
    // The first search collects no absence paths, so that refusing the request is cheap.
    let found = await this.#search(key, height, { pathsMax: 0 })
    if (typeof found !== 'object') return found
    const isAbsent = found.paths.length === 0
    if (isAbsent && found.tries > PROOF_TRIES_MAX) return 'too-large'
    if (isAbsent) found = await this.#search(key, found.block.header.height, { pathsMax: PROOF_TRIES_MAX })
    if (typeof found !== 'object') return found
    const proof = await this.#prove(key, found.paths)
    if ('absent' in proof && 1 + (proof.earlier?.length ?? 0) < found.tries) return 'too-large'
    return makeTrieProof(found.block, bytesToHex(key) as Hash, proof)
  }

  /** Proof of inclusion against the latest header; undefined if its state lacks the key. */
  async inclusion(key: Uint8Array): Promise<TrieProofJson | undefined> {
    const found = await this.#search(key, undefined, { pathsMax: 0 })
    if (typeof found !== 'object' || found.paths.length === 0) return undefined
    return makeTrieProof(found.block, bytesToHex(key) as Hash, await this.#prove(key, found.paths))
  }

  /** Proof over the tries that overlap the block range. An absence proof may end before `to`. */
  async range(
    key: Uint8Array,
    {
      height,
      ...range
    }: { readonly from: Height; readonly to?: Height | undefined; readonly height?: Height | undefined },
  ): Promise<Found<TrieRangeProofJson>> {
    const found = await this.#search(key, height, { ...range, pathsMax: PROOF_TRIES_MAX })
    if (typeof found !== 'object') return found
    if (range.from > found.block.header.stateHeight) return undefined
    return makeTrieRangeProof(found.block, bytesToHex(key) as Hash, await this.#prove(key, found.paths))
  }

  async #search(
    key: Uint8Array,
    height: Height | undefined,
    scope: SearchScope,
  ): Promise<Found<SearchResult & { readonly block: FinalHeader }>> {
    const { store, trie, finalHeader } = this.#options
    if (height !== undefined && height >= 1 && height < store.firstHeight) return 'too-old'
    const block = await finalHeader(height ?? store.tip.height)
    if (block === undefined) return undefined
    if (block.header.stateHeight < store.tip.height - provableRoots) return 'too-old'
    const found = await trie.search(key, block.header.stateHeight, scope)
    // New blocks may have evicted the state during the search.
    return found === undefined ? 'too-old' : { ...found, block }
  }

  /** Uses the first path, and as many more as fit. */
  async #prove(key: Uint8Array, paths: readonly TriePath[]): Promise<MerkleProof | AbsenceProof> {
    const { store, sha256 } = this.#options
    const data = new Map<LeafReference, Uint8Array>()
    const used: TriePath[] = []
    let dataBytes = 0
    for (const path of paths) {
      if (dataBytes > leafDataBytesMax) break
      used.push(path)
      if (path.leaf === undefined) continue
      const bytes = await leafData(store, path.leaf, sha256)
      data.set(path.leaf.reference, bytes)
      dataBytes += bytes.length
    }
    const dataOf = (reference: LeafReference) => data.get(reference)
    const proof = (used[0] && inclusionOf(used[0], key, dataOf)) ?? absenceOf(used, key, dataOf)
    if (proof === undefined) throw new RangeError('a search returned paths for both inclusion and absence')
    return proof
  }
}
