// Looks messages up, so that settled ones need not be sent again. "Unknown" proves nothing: the node that gets a resend decides
// whether it is safe (protocol CL8).
import type { MessageId } from '../../types/index.ts'
import { ClientError } from '../core/errors.ts'
import type { OneNode } from '../core/options.ts'
import { statesOf } from './finality.ts'

/** The API's limit on messages per request. */
export const maxMessagesPerRequest = 10_000

/** The states of the messages that are not settled. */
type Lookup = Map<MessageId, 'pending' | 'unknown'>

/** Asks one node for the states of the messages, and returns those that are not settled. @throws ClientError */
export async function lookUp(context: OneNode, ids: readonly MessageId[]): Promise<Lookup> {
  const open: Lookup = new Map(ids.map((id) => [id, 'unknown']))
  for (let at = 0; at < ids.length; at += maxMessagesPerRequest) {
    const some = ids.slice(at, at + maxMessagesPerRequest)
    const { states = [] } = (await statesOf(context, some, { waitMs: 0 }).catch(ignoreProxyRefusal)) ?? {}
    for (const [index, { id = some[index] as MessageId, state }] of states.entries())
      if (state === 'pending' || state === 'unknown') open.set(id, state)
      else open.delete(id)
  }
  return open
}

/** Ignores the error of a proxy that allows only writes. */
function ignoreProxyRefusal(error: unknown): undefined {
  if (error instanceof ClientError && (error.code === 'refused' || error.code === 'bad-reply'))
    return undefined
  throw error
}
