// Turns the end of a period into a height. Block times increase, so the first block at or after that time proves that the
// period has no further block.
import { type Trust, type TrustedBlock, trustedBlockOf } from '../../proofs/index.ts'
import { ClientError, worstOf } from '../transport/errors.ts'
import { firstAnswer } from '../transport/failover.ts'
import { type CallContext, callContextOf } from '../transport/options.ts'
import { type Cancellable, withSignal } from '../transport/retries.ts'
import { idleChainAdvice, requireNotAhead } from '../reading/period-end.ts'
import { fetchHeaders } from '../verifying/fetch-proof.ts'
import { KnownSets } from '../verifying/known-sets.ts'
import { knownBlockOf, type Subject, startOf } from './cursor.ts'
import { anchorBefore, anchorOf, provenLatest } from './heights.ts'
import type { FollowerOptions } from './options.ts'
import { stepsAfter } from './pages.ts'

/** The first block at or after a time. @param subject what the caller reads; undefined for whole blocks.
 *  @throws ClientError `busy` if there is none yet, or it is dated in the future. */
export async function firstBlockAt(
  options: FollowerOptions & Cancellable,
  subject: Subject | undefined,
  time: number,
): Promise<TrustedBlock> {
  const { trust } = options
  const found = await search(
    withSignal(callContextOf({ busyTimeoutMs: 10_000, ...options }), options),
    trust,
    time,
  )
  const { height, id } = found
  if (subject === undefined || height > (trust.checkpoint?.height ?? 0)) return found
  // Former validators could have signed that block to cut the period short, so it must lead to the later checkpoint.
  for await (const { page } of stepsAfter(startOf(trust, subject, height), { ...options, to: height }, false))
    if (page !== undefined && page.last.id !== id) {
      const sentence = `a node has sent a block ${height} that does not lead to the checkpoint`
      throw new ClientError('bad-proof', sentence, { node: page.servedBy })
    }
  return found
}

/** The height that ends a period is known before its blocks are read, and a rollback gives such heights to later blocks.
 *  @param block one at or below that height. @throws ClientError `other-chain` */
export function requireBefore(
  until: number | undefined,
  { height, time }: Pick<TrustedBlock, 'height' | 'time'>,
  node: string,
): void {
  if (until === undefined || time < until) return
  const sentence = `${node} has another history, as after a rollback: its block ${height} is no longer before the end of the period`
  throw new ClientError('other-chain', sentence, { node })
}

async function search(context: CallContext, trust: Trust, time: number): Promise<TrustedBlock> {
  const { node, height: latest } = await provenLatest(context, anchorOf(trust), knownBlockOf(trust))
  // A checkpoint after that time is no anchor for the search.
  const isEarlier = (trust.checkpoint?.time ?? Infinity) < time
  const anchor = anchorOf(isEarlier ? trust : startOf(trust, { namespace: '' }, 1).trust)
  const before = await anchorBefore(context, anchor, { from: 0, since: time })
  const sets = new KnownSets(before.trust)
  let { block } = before
  // The search may end early if the chain grows meanwhile, or if a node withholds a header.
  while (block.height < latest) {
    const from = block.height + 1
    const { answer, errors } = await firstAnswer(context, (own) =>
      fetchHeaders(own, sets, { from, limit: 100 }),
    )
    if (answer === undefined)
      throw worstOf(errors) ?? new ClientError('busy', `no node proves block ${from}`, { node })
    block = trustedBlockOf(
      sets.trust,
      answer.headers.find(({ header }) => header.time >= time) ?? answer.block,
    )
    if (block.time < time) continue
    requireNotAhead(block, node)
    return block
  }
  const [end, proven] = [time, block.time].map((ms) => new Date(ms).toISOString())
  const sentence = `no block proves the end of the period, ${end}: the chain is proven up to block ${block.height} (${proven}). ${idleChainAdvice}`
  throw new ClientError('busy', sentence, { node })
}
