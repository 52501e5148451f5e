// Reads blobs from blocks. A blob is one message in the corresponding DISEQ namespace, or several if it is large.
import type { Message, MessageId } from '../../core/types/index.ts'
import { BoundedMap } from '../../util/bounded-map.ts'
import { type Pace, paced } from '../../util/steps.ts'
import { commitmentSteps } from './commitment.ts'
import { joinBlob, lastNamespaceOf } from './cut-blobs.ts'
import { belowTail, blobNotFound, fromTheFuture, RpcError, wrongParams } from './errors.ts'
import { joinedBytesMax, joinListed, listedBytesMax, listNamespaceOf, oldestPiece } from './large-blobs.ts'
import { messageNamespaceOf } from './namespace.ts'
import type { BlobPorts } from './ports.ts'

export type BlockView = NonNullable<Awaited<ReturnType<BlobPorts['block']>>>

export interface Blob {
  readonly namespace: Uint8Array
  readonly data: Uint8Array
  readonly commitment: Uint8Array
  /** Index of its message in the block. */
  readonly index: number
  readonly id: MessageId
}

/** A kind of message to look for: a whole blob, or one that references the pieces of a large blob. */
interface Wanted {
  readonly namespace: Uint8Array
  /** Returns the blob's data; undefined if the message is not a valid blob. */
  readonly dataOf: (message: Message) => Uint8Array | Promise<Uint8Array | undefined>
}

/** Block cache size. A client requests the same block repeatedly: once per namespace, and for its header. */
const keptBlocksMax = 4
/** Smaller blobs are cheap to hash again, and a block can have so many that they would evict the others. */
const cheapBlobBytes = 16 * 1024
/** More than the larger blobs of one call, which have at most 320 MiB. */
const keptCommitmentsMax = 32_768

/** The pace of a read, and the most that its blobs may take together. */
export interface BlobPace extends Pace {
  readonly maxBytes?: number
}

/** The blobs exceed the `maxBytes` of their read. */
export class LargeRead extends Error {}

export class BlobChain {
  readonly #ports: BlobPorts
  readonly #kept = new BoundedMap<number, BlockView>(keptBlocksMax)
  readonly #commitments = new WeakMap<Message, Uint8Array>()
  /** Large blobs' commitments by their message's id, which determines their data. They outlast the block cache, which
   *  new blocks replace at once, so that a read that has timed out makes progress when it is retried. */
  readonly #largeCommitments = new BoundedMap<MessageId, Uint8Array>(keptCommitmentsMax)

  constructor(ports: BlobPorts) {
    this.#ports = ports
  }

  /** @throws RpcError if the block does not exist yet or has been pruned. */
  async block(height: number, pace: Pace): Promise<BlockView> {
    const kept = this.#kept.get(height)
    // A pruned block cannot be proven, even if it is still cached.
    if (kept !== undefined && height >= this.#ports.firstHeight()) return kept
    const tip = this.#ports.tipHeight()
    if (height > tip) throw fromTheFuture(tip, height)
    const view = await this.#ports.block(height, pace)
    if (view === undefined) throw belowTail(height, this.#ports.firstHeight())
    this.#kept.set(height, view)
    return view
  }

  /** Blobs of the namespaces in a block, in the block's order. @throws RpcError, LargeRead */
  async blobs(height: number, namespaces: readonly Uint8Array[], pace: BlobPace): Promise<Blob[]> {
    const view = await this.block(height, pace)
    if (view.kind === 'genesis') return []
    const wanted = new Map<string | undefined, Wanted>()
    let listedBytes = 0
    // Looked up at most once, because that decodes every validator set, and a block may have thousands of lists.
    let oldest: Promise<number | undefined> | undefined
    for (const namespace of namespaces) {
      const name = messageNamespaceOf(namespace)
      const place = { ports: this.#ports, namespace: name, height, pace }
      const budget = { leftBytes: joinedBytesMax }
      wanted.set(name, { namespace, dataOf: ({ data }) => data })
      wanted.set(lastNamespaceOf(name), { namespace, dataOf: ({ data }) => joinBlob(data, place) })
      wanted.set(listNamespaceOf(name), {
        namespace,
        dataOf: async ({ data }) => {
          const leftBytes = Math.max(0, budget.leftBytes)
          oldest ??= oldestPiece(this.#ports, height)
          const joined = await joinListed(data, { ...place, oldest: await oldest, budget })
          listedBytes += leftBytes - Math.max(0, budget.leftBytes)
          if (listedBytes <= listedBytesMax) return joined
          throw wrongParams('namespaces: their blobs are too large for one call; ask for at most 4 at a time')
        },
      })
    }
    const joined: (Omit<Blob, 'commitment'> & { readonly message: Message })[] = []
    let leftBytes = pace.maxBytes ?? Number.POSITIVE_INFINITY
    for (const [index, { id, message }] of view.messages.entries()) {
      const found = wanted.get(message.namespace)
      if (found === undefined) continue
      if (pace.isDue()) await pace.pause()
      const { namespace, dataOf } = found
      const data = await dataOf(message)
      if (data === undefined || data.length === 0) continue
      leftBytes -= data.length
      if (leftBytes < 0) throw new LargeRead()
      joined.push({ namespace, data, index, id, message })
    }
    // Hashing costs the most, so it starts only once the call cannot be refused.
    const blobs: Blob[] = []
    for (const { message, ...blob } of joined)
      blobs.push({ ...blob, commitment: await this.#commitment(blob, message, pace) })
    return blobs
  }

  /** @throws RpcError if the block has no such blob. */
  async blob(height: number, namespace: Uint8Array, commitment: Uint8Array, pace: BlobPace): Promise<Blob> {
    const blobs = await this.blobs(height, [namespace], pace)
    const found = blobs.find((blob) => Buffer.compare(blob.commitment, commitment) === 0)
    if (found === undefined) throw new RpcError(blobNotFound)
    return found
  }

  async #commitment(
    { namespace, data, id }: Omit<Blob, 'commitment'>,
    message: Message,
    pace: Pace,
  ): Promise<Uint8Array> {
    const isLarge = data.length > cheapBlobBytes
    const known = isLarge ? this.#largeCommitments.touch(id) : this.#commitments.get(message)
    if (known !== undefined) return known
    const commitment = await paced(commitmentSteps(namespace, data), pace)
    if (isLarge) this.#largeCommitments.set(id, commitment)
    else this.#commitments.set(message, commitment)
    return commitment
  }
}
