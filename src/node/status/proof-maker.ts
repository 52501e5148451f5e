// Builds proofs for third parties from the stored chain (docs/proofs.md). `proofs` defines the formats; this file
// loads the data and limits how much one request can read.
import type { Sha256 } from '../../codec/index.ts'
import type {
  FinalityProofJson,
  HeaderChainJson,
  NamespaceProofJson,
  ReceiptJson,
  SetChainJson,
  SpanProofJson,
} from '../../proofs/index.ts'
import { encodeReceiptBody, spanProofType } from '../../proofs/index.ts'
import {
  type FinalHeader,
  makeFinalityProof,
  makeHeaderChain,
  makeNamespaceProof,
  makeSetChain,
  type NamespaceBlockJson,
  namespaceBlock,
  receiptJson,
} from '../../proofs/make.ts'
import { StoredSummaries, type SummaryStore } from '../../replica/index.ts'
import type { Clock } from '../../replica/ports.ts'
import { namespaceTree } from '../../sequencing/index.ts'
import type { ChainStore, NamespaceIndex } from '../../storage/index.ts'
import { keyOf, type StateTrie } from '../../trie/index.ts'
import type {
  Finalization,
  Header,
  Height,
  MessageId,
  PublicKey,
  SequencedMessage,
} from '../../types/index.ts'
import { BoundedMap } from '../../util/bounded-map.ts'
import {
  finalizationAt,
  headersAt,
  messageBytes,
  type ProofStore,
  type ReadBudget,
  shownBytesOf,
} from './proof-data.ts'
import { SpanJumps } from './span-jumps.ts'
import { TrieProofs } from './trie-proofs.ts'

export interface ReceiptSigner {
  /** The node's key. */
  readonly node: PublicKey
  /** Signs with the receipt domain tag. */
  sign(bytes: Uint8Array): Uint8Array
}

interface ProofMakerOptions {
  readonly store: ProofStore &
    SummaryStore &
    Pick<ChainStore, 'messagePositions' | 'checkedMessagesAt' | 'readSetLinks'>
  readonly trie: Pick<StateTrie, 'search'>
  readonly sha256: Sha256
  readonly receiptSigner: ReceiptSigner
  readonly clock: Pick<Clock, 'nowMs'>
}

/** Up to `count` blocks starting at `from`. */
interface BlockRange {
  readonly from: Height
  readonly count: number
}

/** A proof ends with the step in which its messages exceed this size. */
interface PageLimit {
  readonly maxBytes?: number
}

/** Maximum headers per reply; each is about 0.6 KB of base64. */
const maxHeadersPerReply = 1_000
/** A namespace proof ends with the block that exceeds this read budget. Every block that has namespaces must be read in
 *  full and may be megabytes in size. */
const maxReadBytes = 8 * 1024 * 1024
/** Number of blocks whose messages are cached, because a proof request is often followed by others for the same
 *  block. */
const keptBlocksMax = 4

export class ProofMaker {
  readonly trie: TrieProofs
  readonly #options: ProofMakerOptions
  readonly #summaries: StoredSummaries
  readonly #kept = new BoundedMap<Height, readonly SequencedMessage[]>(keptBlocksMax)

  constructor(options: ProofMakerOptions) {
    this.#options = options
    this.#summaries = new StoredSummaries(options.store)
    this.trie = new TrieProofs({ ...options, finalHeader: (height) => this.#header(height) })
  }

  /** Proves the message's latest position, or its position in the block at `height`; undefined if it is not final
   *  there. `withTrie` adds a trie proof against the latest header's root, if that root covers the message's block. */
  async finality(
    id: MessageId,
    { withTrie = false, height }: { readonly withTrie?: boolean; readonly height?: Height } = {},
  ): Promise<FinalityProofJson | undefined> {
    const { store, sha256 } = this.#options
    const at = height ?? (await store.messagePositions([id]))[0]?.height
    if (at === undefined) return undefined
    const [block, messages] = await Promise.all([this.#header(at), this.#messages(at)])
    const index = messages?.findIndex((each) => each.id === id) ?? -1
    const message = messages?.[index]?.message
    if (block === undefined || messages === undefined || message === undefined) return undefined
    const proof = { block, messages, index, sha256 }
    const trie = withTrie ? await this.trie.inclusion(keyOf(message.data, sha256)) : undefined
    return makeFinalityProof(trie === undefined ? proof : { ...proof, trie })
  }

  /** The first block for which there are namespace and span proofs. */
  firstNamespaceHeight(): Promise<Height> {
    return this.#summaries.firstHeight()
  }

  /** Returns undefined if block `from` is not final or is the genesis block. */
  async namespace(
    namespace: string,
    { maxBytes = Infinity, ...range }: BlockRange & PageLimit,
  ): Promise<NamespaceProofJson | undefined> {
    const { sha256 } = this.#options
    const headers: Header[] = []
    const blocks: NamespaceBlockJson[] = []
    const budget = { leftBytes: maxReadBytes }
    let roomBytes = maxBytes
    for (const header of await this.#headers(range)) {
      const content = budget.leftBytes < 0 || roomBytes < 0 ? undefined : await this.#content(header, budget)
      if (content === undefined) break
      roomBytes -= shownBytesOf(content.messages, namespace)
      headers.push(header)
      blocks.push(namespaceBlock({ namespace, ...content, sha256 }))
    }
    const finalization = await this.#finalizationOf(headers)
    if (finalization === undefined) return undefined
    return makeNamespaceProof(namespace, headers, finalization, blocks)
  }

  /** Like `namespace`, but jumps over blocks wherever it can (protocol NS8). */
  async spans(
    namespace: string,
    { from, to, maxBytes = Infinity }: { readonly from: Height; readonly to: Height } & PageLimit,
    index: Pick<NamespaceIndex, 'query'>,
  ): Promise<SpanProofJson | undefined> {
    const { store, sha256 } = this.#options
    const budget = { leftBytes: maxReadBytes }
    const headerAt = async (height: Height) => (await this.#headers({ from: height, count: 1 }))[0]
    const leavesOf = async (height: Height) => {
      const header = await headerAt(height)
      const content = header && (await this.#content(header, budget))
      return content && namespaceTree(content.messages, sha256, content.spanLeaves).leaves
    }
    const sources = { store, index, summaries: this.#summaries, sha256, budget, leavesOf }
    const jumps = new SpanJumps(sources, namespace, Math.min(to, store.tip.height), maxBytes)
    const headers: Header[] = []
    const blocks: SpanProofJson['blocks'][number][] = []
    let roomBytes = maxBytes
    const isFull = () => budget.leftBytes < 0 || roomBytes < 0 || headers.length + 1 >= maxHeadersPerReply
    for (let height = from; height <= jumps.to; ) {
      const header = await headerAt(height)
      if (header === undefined) return undefined
      const found = isFull() ? undefined : await jumps.from(height)
      headers.push(header)
      height = found?.next ?? height + 1
      if (found !== undefined) {
        blocks.push(found.jump)
        continue
      }
      const content = await this.#content(header, budget)
      if (content === undefined) return undefined
      roomBytes -= shownBytesOf(content.messages, namespace)
      blocks.push(namespaceBlock({ namespace, ...content, sha256 }))
      if (isFull()) break
    }
    const finalization = await this.#finalizationOf(headers)
    if (finalization === undefined) return undefined
    return { ...makeNamespaceProof(namespace, headers, finalization, []), type: spanProofType, blocks }
  }

  /** Returns undefined if block `from` is not final or is the genesis block. */
  async headers(range: BlockRange): Promise<HeaderChainJson | undefined> {
    const headers = await this.#headers(range)
    const finalization = await this.#finalizationOf(headers)
    return finalization === undefined ? undefined : makeHeaderChain(headers, finalization)
  }

  /** Returns the validator set changes in blocks above a height, or undefined if there are none. */
  async sets(after: Height): Promise<SetChainJson | undefined> {
    const links = await this.#options.store.readSetLinks(after)
    return links.length === 0 ? undefined : makeSetChain(links)
  }

  receipt(ids: readonly MessageId[]): ReceiptJson {
    const { store, clock, receiptSigner } = this.#options
    const body = { time: clock.nowMs(), finalHeight: store.tip.height, ids }
    return receiptJson(body, receiptSigner.node, receiptSigner.sign(encodeReceiptBody(body)))
  }

  async #header(height: Height): Promise<FinalHeader | undefined> {
    const headers = await this.#headers({ from: height, count: 1 })
    const [header] = headers
    const finalization = await this.#finalizationOf(headers)
    return header === undefined || finalization === undefined ? undefined : { header, finalization }
  }

  async #headers({ from, count }: BlockRange): Promise<Header[]> {
    const { store } = this.#options
    const available = Math.min(count, store.tip.height - from + 1, maxHeadersPerReply)
    return from < store.firstHeight || available < 1 ? [] : headersAt(store, { from, count: available })
  }

  async #finalizationOf(headers: readonly Header[]): Promise<Finalization | undefined> {
    const last = headers.at(-1)
    return last === undefined ? undefined : finalizationAt(this.#options.store, last.height)
  }

  /** What a block's namespaces tree is made of; undefined if it was pruned. */
  async #content({ height, namespaceCount }: Header, budget: ReadBudget) {
    const spanLeaves = await this.#summaries.leavesAt(height)
    const messages = namespaceCount === spanLeaves?.length ? [] : await this.#messages(height)
    if (spanLeaves === undefined || messages === undefined) return undefined
    for (const { message } of messages) budget.leftBytes -= messageBytes + message.data.length
    return { messages, spanLeaves }
  }

  async #messages(height: Height): Promise<readonly SequencedMessage[] | undefined> {
    const kept = this.#kept.get(height)
    if (kept !== undefined) return kept
    const messages = await this.#options.store.readMessages(height)
    if (messages === undefined) return undefined
    this.#kept.set(height, messages)
    return messages
  }
}
