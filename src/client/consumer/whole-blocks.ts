// All messages of blocks, verified. Namespace proofs omit the messages without a namespace, so these are checked against
// the `sequenceRoot` of a proven header instead.
import { rootOfBlock } from '../../proofs/hashes.ts'
import type { ProvenHeader, Trust } from '../../proofs/index.ts'
import type { BlockMessage } from '../../core/types/index.ts'
import { ClientError, cancelled } from '../transport/errors.ts'
import { only } from '../transport/option-names.ts'
import { callContextOf, clientOptionNames } from '../transport/options.ts'
import { childOf } from '../transport/signals.ts'
import { idOf } from '../json/outgoing.ts'
import type { FollowedBlock } from '../json/replies.ts'
import { followBlocks } from '../reading/stream.ts'
import type { ReaderAnchor } from './heights.ts'
import { LightClient } from './light-client.ts'
import type { FollowerOptions } from './options.ts'

/** The block of a proven header, with only the fields that the header commits to.
 *  @param sent as `node` has sent it. @throws ClientError `bad-proof` */
export function provenBlock(
  trust: Trust,
  { id, header }: ProvenHeader,
  sent: Pick<FollowedBlock, 'messages'>,
  node: string,
): FollowedBlock {
  const { height, time } = header
  const messages = sent.messages.flatMap(
    ({ namespace, data, timestamp, expiresAt }, index): BlockMessage[] => {
      const fields = {
        ...(typeof namespace === 'string' && { namespace }),
        data,
        timestamp: timestamp ?? 0,
        ...(Number.isSafeInteger(expiresAt) && { expiresAt: Number(expiresAt) }),
      }
      const own = idOf(fields)
      return own === undefined ? [] : [{ index, id: own, ...fields }]
    },
  )
  const ids = messages.map((message) => message.id)
  if (ids.length === sent.messages.length && rootOfBlock(trust, ids) === header.sequenceRoot)
    return { height, id, time, messages }
  throw new ClientError('bad-proof', `${node} sent messages that are not those of block ${height}`, { node })
}

/** Yields the blocks from `from` to `to`, as `Client.stream` does. @param anchor a block before `from`. */
export async function* followWholeBlocks(
  options: Omit<FollowerOptions, 'trust'>,
  { trust, block: checkpoint }: ReaderAnchor,
  { from, to, signal }: { readonly from: number; readonly to: number; readonly signal: AbortSignal },
): AsyncGenerator<FollowedBlock> {
  const stop = childOf(signal)
  const headers = new LightClient({ ...options, trust, checkpoint }).followHeaders(stop.signal)
  let proven: ProvenHeader | undefined
  const check = async (sent: FollowedBlock, node: string): Promise<FollowedBlock> => {
    while (proven === undefined || proven.header.height < sent.height) {
      const { done, value } = await headers.next()
      if (done) throw cancelled(node, signal)
      proven = value
    }
    return provenBlock(trust, proven, sent, node)
  }
  try {
    yield* followBlocks(
      callContextOf({ ...only(options, clientOptionNames), trust }),
      { from, to, signal },
      check,
    )
  } finally {
    stop.abort()
    await headers.return(undefined)
  }
}
