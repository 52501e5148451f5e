// Recognizes a row that was sent although the state does not say so: the file was copied or renamed, or its state is lost
// or outdated.
import { expiriesBetween } from './expiries.ts'
import type { Chain, Range } from './ports.ts'

/** Keeps few copies of a large row in memory. */
const lookupMax = { messages: 5_000, length: 8 * 1024 * 1024 }

/** Whether a node has any message that an import would have made of this row in the blocks of `range`.
 *  @throws as `Chain.knowsAny` */
export async function wasSent(
  chain: Chain,
  row: { readonly text: string; readonly timestamp: number; readonly isSigned: boolean },
  range: Range & { readonly isPruningAllowed?: boolean },
): Promise<boolean> {
  const { text, timestamp, isSigned } = row
  const expiries = isSigned ? expiriesBetween(range.from - 1, range.to) : [undefined]
  const needed = range.isPruningAllowed ? { from: range.to + 1, to: range.to } : range
  const step = Math.min(lookupMax.messages, Math.ceil(lookupMax.length / text.length))
  for (let at = 0; at < expiries.length; at += step) {
    const messages = expiries.slice(at, at + step).map((each) => chain.messageOf(text, timestamp, each))
    if (await chain.knowsAny(await Promise.all(messages), needed)) return true
  }
  return false
}
