// Recognizes a file that was imported before, although it has no state file: it was copied or renamed, or the state is
// lost. Nobody can tell that from new events with the same content, so the import refuses, and lets the user say which.
import type { Nodes } from './nodes.ts'
import type { Survey } from './survey.ts'
import { expiryAfter, expiryStepBlocks, timestampOf } from './transfer.ts'

/** How far back a signed import is looked for. Each expiry costs a signature for each nonce, so this takes seconds. */
const searchedBlocks = 10_000_000
/** Keeps few copies of a large row in memory. */
const lookupMax = { messages: 5_000, length: 8 * 1024 * 1024 }

/** Whether a node has the first row as any message that an import of this file, or of its beginning, would have made. */
export async function wasImported(
  nodes: Nodes,
  { first, nonces }: Survey,
  { height, isSigned }: { readonly height: number; readonly isSigned: boolean },
): Promise<boolean> {
  const candidates = (isSigned ? expiriesUpTo(height) : [undefined]).flatMap((expiresAt) =>
    nonces.map((nonce) => ({ timestamp: timestampOf(nonce, 0), expiresAt })),
  )
  const step = Math.min(lookupMax.messages, Math.ceil(lookupMax.length / first.text.length))
  for (let at = 0; at < candidates.length; at += step) {
    const messages = candidates
      .slice(at, at + step)
      .map(({ timestamp, expiresAt }) => nodes.messageOf(first.text, timestamp, expiresAt))
    if (await nodes.knowsAny(await Promise.all(messages))) return true
  }
  return false
}

/** Newest first. */
function expiriesUpTo(height: number): number[] {
  const newest = expiryAfter(height)
  const length = Math.ceil(Math.min(newest, searchedBlocks) / expiryStepBlocks)
  return Array.from({ length }, (_, at) => newest - at * expiryStepBlocks)
}
