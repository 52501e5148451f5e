// Reads the parts of a proof from the chain and checks each against the hash that references it, since a proof with a
// damaged part would not verify. The store refetches damaged blocks from peers.
import type { Sha256 } from '../../../core/codec/index.ts'
import { type ChainReader, corrupted } from '../../../state/storage/index.ts'
import { keyOf, type LeafNode } from '../../../core/trie/index.ts'
import type { BlockId, Finalization, Header, Height, Message } from '../../../core/types/index.ts'

export type ProofStore = Pick<ChainReader, 'withRepair' | 'dataOf' | 'readHeaders' | 'readFinalization'>

/** What a request may still read. A proof ends with the step that exceeds it. */
export interface PageLimit {
  leftBytes: number
  /** What its client still wants of the selected messages. */
  roomBytes: number
}

/** Fixed cost of reading a message or a row of a table, expressed in bytes of data. */
export const messageBytes = 200

/** What a message adds to a proof besides its data, roughly. */
export const shownMessageBytes = 32

/** The approximate size of messages in a proof, before base64. */
export function shownBytesOf(messages: readonly Message[]): number {
  return messages.reduce((sum, { data }) => sum + shownMessageBytes + data.length, 0)
}

/** Returns the data of the message that a trie leaf references, checked against the leaf's key.
 *  @throws StorageError `corrupted` if no peer has the block. */
export function leafData(store: ProofStore, leaf: LeafNode, sha256: Sha256): Promise<Uint8Array> {
  const { height } = leaf.reference
  return store.withRepair(height, async () => {
    const data = store.dataOf(leaf.reference)
    if (data !== undefined && Buffer.compare(keyOf(data, sha256), leaf.key) === 0) return data
    throw corrupted(`block ${height}`, 'one of its messages does not match its stored hash')
  })
}

/** Finalization of a final block's header. @throws StorageError `corrupted` if no peer has the block. */
export function finalizationAt(store: ProofStore, height: Height): Promise<Finalization> {
  return store.withRepair(height, async () => {
    const finalization = store.readFinalization(height)
    const [own] = await store.readHeaders(height, 1)
    if (finalization !== undefined && finalization.blockId === own?.id) return finalization
    throw corrupted(`block ${height}`, 'its finalization belongs to another block')
  })
}

/** Returns final block headers, verifying the hash chain back from the last one's finalization.
 *  @throws StorageError `corrupted` if no peer has one of the blocks. */
export async function headersAt(
  store: ProofStore,
  { from, count }: { readonly from: Height; readonly count: number },
): Promise<Header[]> {
  const last = from + count - 1
  let { blockId } = await finalizationAt(store, last)
  const found = await store.readHeaders(from, count).catch(() => [])
  const isLinked = found.every(({ id }, at) => id === (found[at + 1]?.header.previousBlockId ?? blockId))
  if (found.length === count && isLinked) return found.map(({ header }) => header)
  // Read one at a time to find the damaged ones.
  const headers: Header[] = []
  for (let height = last; height >= from; height--) {
    const header = await headerOf(store, height, blockId)
    blockId = header.previousBlockId
    headers.push(header)
  }
  return headers.reverse()
}

function headerOf(store: ProofStore, height: Height, blockId: BlockId): Promise<Header> {
  return store.withRepair(height, async () => {
    const [found] = await store.readHeaders(height, 1)
    if (found?.id === blockId) return found.header
    throw corrupted(`block ${height}`, 'its header does not match its stored hash')
  })
}
