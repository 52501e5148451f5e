// Encodes and posts a submission: the messages of one `POST /v1/messages`, serialized once and sent to one node at a
// time.
import type { MessageId } from '../../types/index.ts'
import { ClientError } from '../core/errors.ts'
import type { Reply } from '../core/exchange.ts'
import { type HttpOptions, requestJson } from '../core/requests.ts'
import { messageToJson, type OutgoingMessage } from '../json/replies.ts'

/** The API's limit on messages per request. */
export const maxMessagesPerRequest = 10_000
/** Maximum size of a merged request. nginx rejects more than 1 MiB by default. */
export const mergedBytesMax = 1_000_000

const groupRetryMs = 250

export interface Submission {
  /** The messages as a JSON array. */
  readonly json: string
  readonly isGroup: boolean
  readonly withReceipt?: boolean
  /** As in `Request`. */
  readonly onThrottled?: (() => void) | undefined
  /** As in `SendOptions`. */
  readonly onOverQuota?: ((error: ClientError) => void) | undefined
}

/** A submission that a node has acknowledged. */
export interface Acknowledged extends Submission {
  readonly ids: readonly MessageId[]
  /** That node's genesis hash, if it sent one. */
  readonly genesisHash: string | undefined
  readonly atMs: number
}

/** Wraps the value in an array, unless it is one. */
export function listOf<T>(value: T | readonly T[]): readonly T[] {
  return Array.isArray(value) ? value : [value as T]
}

/** @throws TypeError, RangeError if a message cannot be encoded. */
export function jsonOf(messages: readonly OutgoingMessage[]): string {
  return JSON.stringify(messages.map(messageToJson))
}

/** Posts to one node. @param isRepeated another node may have the messages. @throws ClientError */
export async function submitTo(
  http: HttpOptions,
  node: string,
  { json, isGroup, withReceipt, onThrottled }: Submission,
  isRepeated: boolean,
): Promise<Reply> {
  const query = [...(isGroup ? ['group=true'] : []), ...(withReceipt ? ['receipt=true'] : [])].join('&')
  const request = { path: `/v1/messages${query === '' ? '' : '?'}${query}`, json, onThrottled }
  const deadline = http.now() + http.busyTimeoutMs
  for (;;) {
    try {
      return await requestJson({ ...http, nodes: [node] }, request)
    } catch (error) {
      // A node may refuse a group (409) while the group is pending in another node's batch, but accepts it once that
      // batch is final.
      const mayPass = isRepeated && isGroup && error instanceof ClientError && error.status === 409
      if (!mayPass || http.now() >= deadline) throw error
      await http.sleep(groupRetryMs)
    }
  }
}
