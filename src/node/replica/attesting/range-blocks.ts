// Reads a namespace's messages block by block, each checked against its header (EA5).
import { bytesToHex, hexToBytes, type NamespaceBlocks } from '../../../core/codec/index.ts'
import { sha256 } from '../../../core/crypto/native/index.ts'
import { MerkleTree } from '../../../core/sequencing/index.ts'
import { type ChainStore, corrupted } from '../../../state/storage/index.ts'
import type { Hash, Header, Height, MessageId, SequencedMessage } from '../../../core/types/index.ts'
import { type Pace, paced } from '../../../util/steps.ts'

/** The ids of a namespace's messages, in order, from a range's first block up to `to`. */
export interface RangeIds {
  readonly to: Height
  readonly ids: readonly MessageId[]
}

/** A short range ends with the block that exceeds this size. Every release counts alike, and so signs the same range. */
const shortMaxBytes = 8 * 1024 * 1024
/** Fixed read cost of a message, expressed in bytes of data. */
export const messageBytes = 200

/** Undefined if a block was pruned. */
export async function readShortRange(
  store: Pick<ChainStore, 'readHeaders' | 'readContent'>,
  { namespace, from, to }: NamespaceBlocks,
  pace: Pace,
): Promise<RangeIds | undefined> {
  const ids: MessageId[] = []
  let last = from - 1
  let readBytes = 0
  for (const { header } of await store.readHeaders(from, to - from + 1)) {
    if (readBytes > shortMaxBytes) break
    const messages = await checkedMessages(store, header, pace)
    if (header.height !== last + 1 || messages === undefined) return undefined
    readBytes += readBytesOf(messages)
    for (const { id, message } of messages) if (message.namespace === namespace) ids.push(id)
    last = header.height
  }
  return last < from ? undefined : { to: last, ids }
}

/** A block's messages, or none if it has no namespaces; undefined if it was pruned. @throws StorageError `corrupted`. */
export async function checkedMessages(
  store: Pick<ChainStore, 'readContent'>,
  { height, namespaceCount, sequenceRoot }: Header,
  pace: Pace,
): Promise<readonly SequencedMessage[] | undefined> {
  if (namespaceCount === 0) return []
  const messages = (await store.readContent(height, pace))?.messages
  const ids = messages?.map(({ id }) => id)
  if (ids !== undefined && (await rootOfIds(ids, pace)) !== sequenceRoot)
    throw corrupted(`block ${height}`, 'its messages do not match its header')
  return messages
}

export async function rootOfIds(ids: readonly MessageId[], pace: Pace): Promise<Hash> {
  return bytesToHex((await paced(MerkleTree.of(ids, hexToBytes, sha256), pace)).root) as Hash
}

export function readBytesOf(messages: readonly SequencedMessage[]): number {
  return messages.reduce((sum, { message }) => sum + messageBytes + message.data.length, 0)
}
