// Submits the message of the send form, and repeats a request whose outcome is unknown.
import { sleep } from '../../client/transport/signals.ts'
import { maxNamespaceBytes, toBase64 } from '../../core/codec/index.ts'
import { NodeError, NoReply, postMessage } from './api.ts'
import { type Draft, kept } from './reload.ts'

const retryPauseMs = 2_000
const retryForMs = 60_000

/** Whether an earlier request for this message may have been accepted. */
export function isUnconfirmed({ text, namespace }: Draft): boolean {
  return kept.unconfirmed?.text === text && kept.unconfirmed.namespace === namespace
}

interface SendOptions {
  /** Ends the retries. */
  readonly signal: AbortSignal
  readonly onRetry: (error: NoReply) => void
}

/** @returns the message's id. @throws NodeError, after which `isUnconfirmed` says whether it may become final anyway. */
export async function sendDraft(draft: Draft, { signal, onRetry }: SendOptions): Promise<string> {
  const { text, namespace } = draft
  const { length } = new TextEncoder().encode(namespace)
  if (length > maxNamespaceBytes)
    throw new NodeError(
      `The namespace is too long: it has ${length} bytes, and the limit is ${maxNamespaceBytes}.`,
    )
  let earlier = isUnconfirmed(draft) ? kept.unconfirmed : undefined
  // Identical messages are deduplicated, so a new one needs a timestamp of its own.
  const timestamp = earlier?.timestamp ?? Math.floor(Date.now() / 1_000)
  const message = {
    data: toBase64(new TextEncoder().encode(text)),
    timestamp,
    ...(namespace && { namespace }),
  }
  // It is recorded before the request, because the page may reload at any time.
  const attempt = { ...draft, timestamp }
  const settle = (unconfirmed: typeof earlier): void => {
    if (kept.unconfirmed === attempt) kept.unconfirmed = unconfirmed
  }
  kept.unconfirmed = attempt
  const endMs = performance.now() + retryForMs
  for (;;) {
    try {
      const id = await postMessage(message)
      // After an abort, the user does not see the result, and may send the message again.
      if (!signal.aborted) settle(undefined)
      return id
    } catch (error) {
      if (!(error instanceof NoReply)) settle(earlier)
      if (!(error instanceof NoReply) || signal.aborted || performance.now() > endMs) throw error
      earlier = attempt
      onRetry(error)
      await sleep(retryPauseMs)
      if (signal.aborted) throw error
    }
  }
}
