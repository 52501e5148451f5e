// Sends several calls in one request, and gives each its own part of the result.
import type { MessageId } from '../../types/index.ts'
import type { Call } from './call.ts'
import { ClientError } from '../core/errors.ts'
import { bodyOf, type Reply } from '../core/exchange.ts'
import type { HttpOptions } from '../core/requests.ts'
import type { Outbox } from './outbox.ts'
import { type ResendHook, untilFinal, withIds } from './finality.ts'
import { duplicatesOf, type MessageState } from '../json/replies.ts'

/** A call's messages in an acknowledged request. */
interface Part {
  readonly call: Call
  readonly ids: readonly MessageId[]
  /** Index of the first in the request. */
  readonly start: number
}

interface Wait {
  readonly node: string
  readonly timeoutMs: number
  readonly resendHook: ResendHook | undefined
}

/** Resolves the calls once a node has acknowledged them. @throws ClientError, and then leaves them unsettled. */
export async function sendCalls(
  http: HttpOptions,
  outbox: Outbox,
  all: readonly Call[],
  onThrottled?: () => void,
): Promise<void> {
  const texts = all.map((call) => call.encode())
  const calls = all.filter((_, at) => texts[at] !== undefined)
  const [first] = calls
  if (first === undefined) return
  const namespaces = calls.flatMap((call) => call.namespaces)
  const json = `[${texts.filter((text) => text !== undefined).join()}]`
  const read = (reply: Reply, isRepeated: boolean) => {
    const { ids, duplicates = [] } = bodyOf<{ ids: MessageId[]; duplicates?: number[] }>(reply, 'ids')
    return { ids, duplicates: duplicatesOf(ids, isRepeated ? [] : duplicates) }
  }
  const onOverQuota = calls.find(({ options }) => options.onOverQuota)?.options.onOverQuota
  const submission = { json, isGroup: first.options.isGroup, onThrottled, onOverQuota }
  const { answer, node, resendHook, onSettled } = await outbox.send(submission, namespaces, read)
  let end = 0
  const parts = calls.map((call): Part => {
    const start = end
    end += call.namespaces.length
    return { call, start, ids: answer.ids.slice(start, end) }
  })
  const marked = ({ start }: Part, states: readonly MessageState[]): MessageState[] =>
    states.map((state, at) => (answer.duplicates.has(start + at) ? { ...state, isDuplicate: true } : state))
  const waits: Promise<unknown>[] = []
  for (const [timeoutMs, sharers] of byWait(parts))
    for (const [part, final] of statesOf(http, sharers, { node, timeoutMs, resendHook })) {
      const states = final.then((settled) => marked(part, settled))
      waits.push(states)
      part.call.resolve({ states })
    }
  for (const part of parts)
    if (part.call.options.waitTimeoutMs === undefined)
      part.call.resolve({
        states: marked(
          part,
          part.ids.map((id) => ({ id, state: 'pending' })),
        ),
      })
  Promise.all(waits).then(
    () => waits.length === parts.length && onSettled(),
    () => undefined,
  )
}

/** Groups the parts that await finality. Those of other namespaces may become final much later, so they wait apart. */
function* byWait(parts: readonly Part[]): Generator<[number, Part[]], void> {
  const groups = new Map<unknown, Map<number, Part[]>>()
  for (const part of parts) {
    const { keys, options } = part.call
    if (options.waitTimeoutMs === undefined) continue
    const key = options.stream ?? (keys.length === 1 ? keys[0] : part)
    const byTimeout = groups.get(key) ?? new Map<number, Part[]>()
    const sharers = byTimeout.get(options.waitTimeoutMs) ?? []
    sharers.push(part)
    groups.set(key, byTimeout.set(options.waitTimeoutMs, sharers))
  }
  for (const byTimeout of groups.values()) yield* byTimeout
}

/** Waits for the parts with one series of polls. */
function statesOf(
  http: HttpOptions,
  parts: readonly Part[],
  wait: Wait,
): [Part, Promise<readonly MessageState[]>][] {
  const deadline = http.now() + wait.timeoutMs
  const all = untilFinal(
    http,
    parts.flatMap(({ ids }) => ids),
    wait,
  )
  let end = 0
  return parts.map((part) => {
    const start = end
    end += part.ids.length
    const alone = (error: unknown) => {
      if (!(error instanceof ClientError) || parts.length === 1) throw error
      // Only another call's messages may be late or lost.
      const timeoutMs = Math.max(0, deadline - http.now())
      if (error.code === 'refused' || timeoutMs === 0)
        return untilFinal(http, part.ids, { ...wait, timeoutMs })
      throw withIds(error, part.ids)
    }
    return [part, all.then((states) => states.slice(start, start + part.ids.length), alone)]
  })
}
