// Recognizes a row that was sent although the state does not say so: the file was copied or renamed, or its state is lost
// or outdated.
import { expiriesBetween } from './expiries.ts'
import type { Chain, Range } from './ports.ts'

/** Keeps few copies of a large row in memory. */
const lookupMax = { messages: 5_000, length: 8 * 1024 * 1024 }

/** Whether a node has any message that an import would have made of this row, with one of these timestamps, in the blocks
 *  of `range`. Pruned blocks count as lacking it, or no row could ever be appended at a pruning node.
 *  @throws as `Chain.knowsAny` */
export async function wasSent(
  chain: Chain,
  row: { readonly text: string; readonly timestamps: readonly number[]; readonly isSigned: boolean },
  range: Range,
): Promise<boolean> {
  const { text, timestamps, isSigned } = row
  const expiries = isSigned ? expiriesBetween(range.from - 1, range.to) : [undefined]
  const candidates = expiries.flatMap((expiresAt) =>
    timestamps.map((timestamp) => ({ timestamp, expiresAt })),
  )
  const step = Math.min(lookupMax.messages, Math.ceil(lookupMax.length / text.length))
  for (let at = 0; at < candidates.length; at += step) {
    const messages = candidates
      .slice(at, at + step)
      .map(({ timestamp, expiresAt }) => chain.messageOf(text, timestamp, expiresAt))
    if (await chain.knowsAny(await Promise.all(messages), range.to)) return true
  }
  return false
}
