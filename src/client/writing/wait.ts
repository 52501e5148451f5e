// `Client.wait`: polls the nodes in turn for one message's state, and decides when a message that none has is lost.
import { ClientError } from '../core/errors.ts'
import { bodyOf } from '../core/exchange.ts'
import type { CallContext } from '../core/options.ts'
import { requestJson } from '../core/requests.ts'
import { pollMs, timeLeftMs } from '../core/retries.ts'
import type { MessageState } from '../json/replies.ts'
import { isLagging } from './earlier-nodes.ts'
import { isSettled, type KnownState, waitFor, type WaitOptions } from './finality.ts'
import type { Outbox } from './outbox.ts'

/** How many polls of `wait` may fail to find a message, at four a second. */
const missesMax = { usual: 4, balanced: 20 } as const

export function waitForMessage(
  client: CallContext,
  outbox: Outbox,
  id: string,
  options: WaitOptions,
): Promise<MessageState> {
  let misses = 0
  /** The last node that had the message pending. While it is down, it proves nothing that others lack the message. */
  let holder: string | undefined
  return waitFor(
    client,
    { ...options, id, resendHook: outbox.resendHookOf(id), goal: 'final' },
    async (context, round, watch) => {
      // Each poll goes to the next node, because one may be partitioned from the validators.
      const reply = await requestJson(context, {
        path: `/v1/messages/${id}`,
        isElsewhereAsked: true,
        startAt: round,
      })
      const found = reply.status === 404 ? undefined : bodyOf<MessageState>(reply, 'state')
      const answers: KnownState[] = found === undefined ? [] : [found]
      const note = (states: readonly KnownState[]) => answers.push(...states.filter((each) => each.id === id))
      const isHeld = answers.some(isSettled) || (await watch(found === undefined, note))
      const settled = answers.find(isSettled)
      if (settled !== undefined) {
        outbox.noteSettled(id)
        return settled
      }
      if (found !== undefined) holder = reply.node
      if (isHeld || isLagging(reply.notReady) || reply.node !== (holder ?? reply.node)) return undefined
      // Behind a load balancer, the node that has the message may not have passed it on yet.
      const isBalanced = context.nodes.some((each) => context.endpoints.balancers.isBalanced(each))
      if (++misses < (isBalanced ? missesMax.balanced : missesMax.usual) && timeLeftMs(context) > pollMs)
        return undefined
      throw new ClientError('refused', `${context.nodes.join(', ')}: message ${id} not found`, {
        node: context.nodes[0] ?? '',
      })
    },
  )
}
