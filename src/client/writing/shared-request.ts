// Sends several calls in one request, and gives each its own part of the result.
import type { MessageId } from '../../types/index.ts'
import { areAdjacent } from '../../util/adjacent.ts'
import { ClientError, cancelled, isPruned, withOutcome } from '../core/errors.ts'
import { bodyOf } from '../core/exchange.ts'
import type { CallContext } from '../core/options.ts'
import { within } from '../core/retries.ts'
import { unlessAborted, whileAnyWants } from '../core/signals.ts'
import { duplicatesOf, type MessageState } from '../json/replies.ts'
import type { Call } from './call.ts'
import { type Holder, untilFinal } from './finality.ts'
import type { Outbox } from './outbox.ts'
import { type Acknowledgement, contentOf } from './submission.ts'

/** A call's messages in an acknowledged request. */
interface Part {
  readonly call: Call
  readonly ids: readonly MessageId[]
  /** The index of the call's first message in the request. */
  readonly start: number
}

/** Resolves the calls once a node has acknowledged them. @throws ClientError, and then leaves them unsettled. */
export async function sendCalls(
  context: CallContext,
  outbox: Outbox,
  all: readonly Call[],
  onThrottled?: () => void,
): Promise<void> {
  const wanted = all.filter((call) => call.encode() !== undefined)
  const [first] = wanted
  if (first === undefined) return
  const read = ({ reply }: Acknowledgement, isRepeated: boolean) => {
    const { ids, duplicates = [] } = bodyOf<{ ids: MessageId[]; duplicates?: number[] }>(reply, 'ids')
    return { ids, duplicates: duplicatesOf(ids, isRepeated ? [] : duplicates) }
  }
  const onOverQuota = wanted.find(({ options }) => options.onOverQuota)?.options.onOverQuota
  const submission = {
    content: contentOf(wanted),
    isGroup: first.options.isGroup,
    onThrottled,
    onOverQuota,
  }
  const { answer, calls, reply, resendHook, onSettled } = await whileAnyWants(signalsOf(wanted), (signal) =>
    outbox.send({ ...context, signal }, submission, read),
  )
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
    for (const [part, final] of statesOf(context, sharers, { node: reply.node, resendHook }, timeoutMs)) {
      const states = final.then((settled) => {
        if (part.call.options.isGroup) requireWholeGroup(reply.node, part.ids, settled)
        return marked(part, settled)
      })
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

/** An acknowledgement does not rule out that another node has a copy of one of the messages, which may be sequenced first.
 *  @throws ClientError */
function requireWholeGroup(node: string, ids: readonly MessageId[], states: readonly MessageState[]): void {
  if (states.some(({ state }) => state !== 'final') || areAdjacent(states)) return
  const sentence = 'the messages are final, but not as a group, because one of them was also sent outside it'
  throw new ClientError('refused', sentence, { node, problemCode: 'not-a-group', ids })
}

function signalsOf(calls: readonly Call[]): (AbortSignal | undefined)[] {
  return calls.map(({ options }) => options.signal)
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
  context: CallContext,
  parts: readonly Part[],
  holder: Holder,
  timeoutMs: number,
): [Part, Promise<readonly MessageState[]>][] {
  const deadline = context.now() + timeoutMs
  const settled = new Map<MessageId, MessageState>()
  const wait = (sharers: readonly Part[], limit: { readonly timeoutMs: number; readonly isWait?: boolean }) =>
    whileAnyWants(signalsOf(sharers.map(({ call }) => call)), (signal) =>
      within(context, { ...limit, signal }, (own) =>
        untilFinal(
          own,
          sharers.flatMap(({ ids }) => ids),
          { ...holder, settled },
        ),
      ),
    )
  const all = wait(parts, { timeoutMs, isWait: true })
  return parts.map((part) => {
    const { call, ids } = part
    // The shared wait may have failed only because of another call's messages, so each call is judged by its own.
    const alone = (error: unknown) => {
      if (ids.every((id) => settled.has(id))) return undefined
      const isOfOne = error instanceof ClientError && (error.code === 'refused' || isPruned(error))
      if (!isOfOne || parts.length === 1) throw error
      return wait([part], { timeoutMs: Math.max(0, deadline - context.now()) })
    }
    const states = unlessAborted(all.catch(alone), call.options.signal, (signal) =>
      cancelled(holder.node, signal),
    ).then(
      () => ids.map((id): MessageState => settled.get(id) ?? { id, state: 'pending' }),
      (error: unknown) => Promise.reject(withOutcome(error, { ids })),
    )
    return [part, states]
  })
}
