// Reads the stored chain's headers, block ids and finalizations, none of which needs a block's batches.
import {
  decodeBlock,
  decodeCertificate,
  decodeHeader,
  decodingLimits,
  encodeHeaderWithIds,
  type FrameContext,
} from '../../core/codec/index.ts'
import { sha256, sha256Hex, sha256OfAll } from '../../core/crypto/native/index.ts'
import type { Block, BlockId, Finalization, Genesis, Header, Height } from '../../core/types/index.ts'
import { headerBytesOf, headPiecesOf } from './block-records.ts'
import { type CheckedStore, checked } from './checked-store.ts'
import { corrupted, expect, ifReadable } from './errors.ts'
import type { KeyValueStore } from './key-value.ts'
import { blockHeightKey, heightKey, metaKeys } from './keys.ts'
import { decodeNumber, decodeTip, type Tip } from './records.ts'

/** A stored block and its finalization, each decoded lazily. */
export interface CertifiedBlock {
  readonly block: () => Block
  readonly finalization: () => Finalization
}

export class HeaderReader {
  protected readonly store: CheckedStore
  protected readonly context: FrameContext

  constructor(store: KeyValueStore, genesis: Genesis) {
    this.store = checked(store)
    this.context = { ...decodingLimits(genesis), sha256, sha256OfAll }
  }

  /** A block's finalization (height ≥ 1), without reading its batches; undefined if there is none yet. */
  readFinalization(height: Height): Finalization | undefined {
    return this.readCertified(height)?.finalization()
  }

  /** A block (height ≥ 1) and its finalization, without reading its batches. */
  readCertified(height: Height): CertifiedBlock | undefined {
    const head = this.store.get(heightKey('blockHead', height))
    return head === undefined ? undefined : this.openHead(height, head)
  }

  protected openHead(height: Height, head: Uint8Array): CertifiedBlock {
    const pieces = headPiecesOf(height, head)
    return {
      block: () => expect(`block ${height}`, decodeBlock(pieces.block, this.context)),
      finalization: () => finalizationOf(height, pieces.finalization),
    }
  }

  async readHeader(height: Height): Promise<{ readonly id: BlockId; readonly header: Header } | undefined> {
    const [stored] = await this.#headersFrom(height, 1)
    const bytes = stored ?? this.#headerInBlock(height)
    return bytes && headerWithId(bytes)
  }

  /** Up to `count` headers, starting at `from`. */
  async readHeaders(
    from: Height,
    count: number,
  ): Promise<{ readonly id: BlockId; readonly header: Header }[]> {
    return (await this.#headersFrom(from, count)).flatMap((bytes) => (bytes ? headerWithId(bytes) : []))
  }

  /** A block's header and ids, encoded for an `ids` response; undefined if not stored. */
  readHeaderWithIds(height: Height): Uint8Array | undefined {
    const [header, ids] = [this.#headerAt(height), this.store.get(heightKey('blockIds', height))]
    return header === undefined || ids === undefined ? undefined : encodeHeaderWithIds(header, ids)
  }

  /** Id of the final block at a height ≥ 1; undefined if there is none yet. */
  blockIdAt(height: Height): BlockId | undefined {
    const header = this.#headerAt(height)
    return header === undefined ? undefined : (sha256Hex(header) as BlockId)
  }

  /** The id of the block at a height, by whichever of its records is left: its header, its child's header, or the
   *  tip. Undefined if none is. Blocks from before checksums may have a damaged header, so the index decides if the
   *  records differ. */
  recordedIdAt(height: Height): BlockId | undefined {
    const parentOf = (bytes?: Uint8Array) => bytes && expect('header', decodeHeader(bytes)).previousBlockId
    const idOf = (bytes?: Uint8Array) => bytes && (sha256Hex(bytes) as BlockId)
    const linked = ifReadable(() => parentOf(this.#headerAt(height + 1)))
    const own = ifReadable(() => this.blockIdAt(height))
    if (own !== undefined && own === linked) return own
    const tip = ifReadable(() => this.readTip())
    const ids = [
      tip?.height === height ? tip.blockId : undefined,
      linked,
      own,
      ifReadable(() => parentOf(this.#headerInBlock(height + 1))),
      ifReadable(() => idOf(this.#headerInBlock(height))),
    ].filter((id) => id !== undefined)
    return ids.find((id) => ifReadable(() => this.heightOfBlock(id)) === height) ?? ids[0]
  }

  /** The stored last block; undefined if there is none. */
  protected readTip(): Tip | undefined {
    const stored = this.store.get(metaKeys.tip)
    return stored && decodeTip(stored)
  }

  /** Up to `count` encoded headers, descending from `from`. Stops at the first that is not stored. */
  async readHeadersDown(from: Height, count: number): Promise<Uint8Array[]> {
    const first = Math.max(1, from - count + 1)
    const stored = await this.#headersFrom(first, from - first + 1)
    return stored
      .slice(stored.lastIndexOf(undefined) + 1)
      .flatMap((bytes) => bytes ?? [])
      .reverse()
  }

  async #headersFrom(from: Height, count: number): Promise<(Uint8Array | undefined)[]> {
    const heights = Array.from({ length: count }, (_, offset) => from + offset)
    try {
      return await this.store.getMany(heights.map((height) => heightKey('header', height)))
    } catch {
      return heights.map((height) => this.#headerAt(height))
    }
  }

  /** If the header entry is damaged, falls back to the copy in the block. */
  #headerAt(height: Height): Uint8Array | undefined {
    try {
      return this.store.get(heightKey('header', height))
    } catch (error) {
      const copy = this.#headerInBlock(height)
      if (copy === undefined) throw error
      return copy
    }
  }

  #headerInBlock(height: Height): Uint8Array | undefined {
    const head = this.store.get(heightKey('blockHead', height))
    return head && headerBytesOf(headPiecesOf(height, head).block)
  }

  /** Height of a final block; undefined if it is not in the chain. Excludes genesis. */
  heightOfBlock(id: BlockId): Height | undefined {
    const bytes = this.store.get(blockHeightKey(id))
    return bytes === undefined ? undefined : decodeNumber(bytes, 'height of a block')
  }
}

function headerWithId(bytes: Uint8Array): { readonly id: BlockId; readonly header: Header } {
  return { id: sha256Hex(bytes) as BlockId, header: expect('header', decodeHeader(bytes)) }
}

function finalizationOf(height: Height, bytes: Uint8Array): Finalization {
  const certificate = expect(`finalization of block ${height}`, decodeCertificate(bytes))
  if (certificate.kind === 'finalization') return certificate
  throw corrupted(`block ${height}`, 'not a valid finalization')
}
