// Builds proofs for third parties from the stored chain (docs/reference/proofs.md). `proofs` defines the formats; this file
// loads the data and limits how much one request can read.
import { bytesToHex, type Sha256 } from '../../../core/codec/index.ts'
import type {
  FinalityProofJson,
  HeaderChainJson,
  NamespaceProofJson,
  ReceiptJson,
  SelectionProofJson,
  SelectionStepJson,
  SetChainJson,
  SpanProofJson,
} from '../../../proofs/index.ts'
import { encodeReceiptBody, selectionProofType, spanProofType } from '../../../proofs/index.ts'
import {
  type FinalHeader,
  makeBlockStep,
  makeFinalityProof,
  makeHeaderChain,
  makeNamespaceProof,
  makeSetChain,
  type NamespaceBlockJson,
  receiptJson,
  selectedLeaves,
  singleStepOf,
} from '../../../proofs/make.ts'
import type { PositionsProofJson } from '../../../proofs/positions.ts'
import { type Selection, selectionOfName, textsOf } from '../../../proofs/selection.ts'
import { StoredSummaries, type SummaryStore } from '../../replica/index.ts'
import type { Clock } from '../../replica/ports.ts'
import type { ChainStore, NamespaceIndex } from '../../../state/storage/index.ts'
import { keyOf, type StateTrie } from '../../../core/trie/index.ts'
import type { Finalization, Header, Height, MessageId, PublicKey } from '../../../core/types/index.ts'
import { type Pace, paced, unpaced } from '../../../util/steps.ts'
import { BlockCache, bytesOfMessages } from './block-cache.ts'
import {
  finalizationAt,
  headersAt,
  messageBytes,
  type PageLimit,
  type ProofStore,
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
    Pick<ChainStore, 'messagePositions' | 'checkedMessagesAt' | 'readContent' | 'readSetLinks'>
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
interface PageSize {
  readonly maxBytes?: number
}

interface PageRange extends PageSize {
  readonly from: Height
  readonly to: Height
}

/** Maximum headers per reply; each is about 0.6 KB of base64. */
const maxHeadersPerReply = 1_000
/** A namespace proof ends with the block that exceeds this much reading. Every block that has namespaces must be read in
 *  full and may be megabytes in size. */
const maxReadBytes = 8 * 1024 * 1024
/** Maximum blocks in one reply with proofs of positions. */
const maxPositionBlocks = 256
/** Headers that are decoded in one step. */
const headersPerStep = 50

export class ProofMaker {
  readonly trie: TrieProofs
  readonly blocks: BlockCache
  readonly #options: ProofMakerOptions
  readonly #summaries: StoredSummaries

  constructor(options: ProofMakerOptions) {
    this.#options = options
    this.#summaries = new StoredSummaries(options.store)
    this.blocks = new BlockCache({ ...options, summaries: this.#summaries })
    this.trie = new TrieProofs({ ...options, finalHeader: (height) => this.#header(height) })
  }

  /** Proves the message's latest position, or its position in the block at `height`; undefined if it is not final
   *  there. `withTrie` adds a trie proof against the latest header's root, if that root covers the message's block. */
  async finality(
    id: MessageId,
    { withTrie = false, height }: { readonly withTrie?: boolean; readonly height?: Height } = {},
    pace: Pace = unpaced,
  ): Promise<FinalityProofJson | undefined> {
    const { store, sha256 } = this.#options
    const at = height ?? (await store.messagePositions([id]))[0]?.height
    if (at === undefined) return undefined
    const block = await this.#header(at)
    const messages = (await this.blocks.content(at, pace))?.messages
    const index = messages?.findIndex((each) => each.id === id) ?? -1
    const message = messages?.[index]?.message
    if (block === undefined || messages === undefined || message === undefined) return undefined
    const proof = { block, messages, index, sha256 }
    const trie = withTrie ? await this.trie.inclusion(keyOf(message.data, sha256)) : undefined
    return paced(makeFinalityProof(trie === undefined ? proof : { ...proof, trie }), pace)
  }

  /** Proves these positions with one proof per block, in ascending order. Skips pruned blocks, and ends early with the
   *  block that exceeds a limit. */
  async positions(
    positions: readonly { readonly height: Height; readonly index: number }[],
    pace: Pace = unpaced,
  ): Promise<PositionsProofJson[]> {
    const proofs: PositionsProofJson[] = []
    let leftBytes = maxReadBytes * pace.pageShare
    const byHeight = [...Map.groupBy(positions, ({ height }) => height)].sort(([a], [b]) => a - b)
    for (const [height, own] of byHeight) {
      if (pace.isDue()) await pace.pause()
      const sequence = await this.blocks.sequence(height, () => this.#header(height), pace)
      if (sequence === undefined) continue
      const indexes = [...new Set(own.map(({ index }) => index))].sort((a, b) => a - b)
      proofs.push({ ...sequence.final, path: sequence.tree.multiproof(indexes).map(bytesToHex) })
      leftBytes -= sequence.readBytes
      if (leftBytes < 0 || proofs.length === maxPositionBlocks) break
    }
    return proofs
  }

  /** The first block for which there are namespace and span proofs. */
  firstNamespaceHeight(): Promise<Height> {
    return this.#summaries.firstHeight()
  }

  /** Returns undefined if block `from` is not final or is the genesis block. */
  async namespace(
    namespace: string,
    { maxBytes = Infinity, ...range }: BlockRange & PageSize,
    pace: Pace = unpaced,
  ): Promise<NamespaceProofJson | undefined> {
    const headers: Header[] = []
    const blocks: NamespaceBlockJson[] = []
    const limit = { leftBytes: maxReadBytes * pace.pageShare, roomBytes: maxBytes }
    for await (const header of this.#headers(range, pace)) {
      const block = await this.#blockStep(selectionOfName(namespace), header, { limit, pace })
      if (block === undefined) break
      headers.push(header)
      blocks.push(singleStepOf(namespace, block) as NamespaceBlockJson)
      if (limit.leftBytes < 0 || limit.roomBytes < 0) break
    }
    const finalization = await this.#finalizationOf(headers)
    if (finalization === undefined) return undefined
    return makeNamespaceProof(namespace, headers, finalization, blocks)
  }

  /** Like `namespace`, but jumps over blocks wherever it can (protocol NS8). */
  async spans(
    namespace: string,
    range: PageRange,
    index: Pick<NamespaceIndex, 'query'>,
    pace: Pace = unpaced,
  ): Promise<SpanProofJson | undefined> {
    const page = await this.#page(selectionOfName(namespace), range, index, pace)
    if (page === undefined) return undefined
    const blocks = page.blocks.map((step) => singleStepOf(namespace, step))
    return { type: spanProofType, namespace, ...page, blocks }
  }

  /** Like `spans`, for all namespaces that match a selection (protocol NS11). */
  async selection(
    selection: Selection,
    range: PageRange,
    index: Pick<NamespaceIndex, 'query'>,
    pace: Pace = unpaced,
  ): Promise<SelectionProofJson | undefined> {
    const page = await this.#page(selection, range, index, pace)
    return page && { type: selectionProofType, namespaces: textsOf(selection), ...page }
  }

  async #page(
    selection: Selection,
    { from, to, maxBytes = Infinity }: PageRange,
    index: Pick<NamespaceIndex, 'query'>,
    pace: Pace,
  ): Promise<Pick<SelectionProofJson, 'headers' | 'finalization' | 'blocks'> | undefined> {
    const { store, sha256 } = this.#options
    const limit = { leftBytes: maxReadBytes * pace.pageShare, roomBytes: maxBytes }
    const headerAt = async (height: Height) =>
      (await Array.fromAsync(this.#headers({ from: height, count: 1 }, pace)))[0]
    const sources = {
      store,
      index,
      summaries: this.#summaries,
      blocks: this.blocks,
      sha256,
      limit,
      pace,
      headerAt,
    }
    const jumps = new SpanJumps(sources, selection, Math.min(to, store.tip.height))
    const headers: Header[] = []
    const blocks: SelectionStepJson[] = []
    const isFull = () =>
      limit.leftBytes < 0 || limit.roomBytes < 0 || headers.length + 1 >= maxHeadersPerReply
    for (let height = from; height <= jumps.to;) {
      const header = await headerAt(height)
      if (header === undefined) return undefined
      const found = isFull() ? undefined : await jumps.from(height)
      headers.push(header)
      height = found?.next ?? height + 1
      const step = found?.jump ?? (await this.#blockStep(selection, header, { limit, pace }))
      if (step === undefined) return undefined
      blocks.push(step)
      const extraBytes = furtherRunsBytesOf(step)
      limit.leftBytes -= extraBytes
      limit.roomBytes -= extraBytes
      if (found === undefined && isFull()) break
    }
    const finalization = await this.#finalizationOf(headers)
    if (finalization === undefined) return undefined
    const { type: _, ...chain } = makeHeaderChain(headers, finalization)
    return { ...chain, blocks }
  }

  /** Returns undefined if block `from` is not final or is the genesis block. */
  async headers(range: BlockRange, pace: Pace = unpaced): Promise<HeaderChainJson | undefined> {
    const headers = await Array.fromAsync(this.#headers(range, pace))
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
    const headers = await Array.fromAsync(this.#headers({ from: height, count: 1 }, unpaced))
    const [header] = headers
    const finalization = await this.#finalizationOf(headers)
    return header === undefined || finalization === undefined ? undefined : { header, finalization }
  }

  async *#headers({ from, count }: BlockRange, pace: Pace): AsyncGenerator<Header, void> {
    const { store } = this.#options
    const end = Math.min(from + Math.min(count, maxHeadersPerReply), store.tip.height + 1)
    for (let first = from; first < end && first >= store.firstHeight; first += headersPerStep) {
      if (pace.isDue()) await pace.pause()
      yield* await headersAt(store, { from: first, count: Math.min(headersPerStep, end - first) })
    }
  }

  async #finalizationOf(headers: readonly Header[]): Promise<Finalization | undefined> {
    const last = headers.at(-1)
    return last === undefined ? undefined : finalizationAt(this.#options.store, last.height)
  }

  /** Undefined if the block was pruned. */
  async #blockStep(
    selection: Selection,
    header: Header,
    { limit, pace }: { readonly limit: PageLimit; readonly pace: Pace },
  ): Promise<SelectionStepJson | undefined> {
    const table = await this.blocks.blockTable(header, pace)
    if (table === undefined) return undefined
    const filled = selectedLeaves(selection, table).filter(({ count }) => count > 0)
    const names = new Set<string | undefined>(filled.map(({ namespace }) => namespace))
    const messages = names.size > 0 ? (await this.blocks.content(header.height, pace))?.messages : []
    if (messages === undefined) return undefined
    const shown = messages.map(({ message }) => message).filter(({ namespace }) => names.has(namespace))
    limit.leftBytes -= Math.max(table.readBytes, bytesOfMessages(messages))
    limit.roomBytes -= shownBytesOf(shown)
    return paced(makeBlockStep(selection, table, messages), pace)
  }
}

/** The size of a step's paths and neighbors, roughly. The limit on steps bounds those of one run, but not of 32. */
function furtherRunsBytesOf({ runs }: SelectionStepJson): number {
  return runs.slice(1).reduce((sum, { path }) => sum + 2 * messageBytes + 64 * path.length, 0)
}
