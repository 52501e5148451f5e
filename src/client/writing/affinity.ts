// Preserves the order of submissions to an address that several nodes share (protocol O5). A submission names the node that
// acknowledged the earlier ones. Any other node refuses it, and gets it once those are final.
import type { MessageId } from '../../types/index.ts'
import { ClientError } from '../core/errors.ts'
import type { Reply } from '../core/exchange.ts'
import type { OneNode } from '../core/requests.ts'
import { askUntil, overdueMs, statesOf } from './finality.ts'
import { maxMessagesPerRequest } from './submission.ts'

interface Accepted {
  readonly nodeId: string
  readonly ids: readonly MessageId[]
}

export class Affinity {
  /** The latest submissions that may be pending, oldest first. */
  #accepted: Accepted[] = []
  #idCount = 0
  /** Whether they are at several nodes, as concurrent ones may be. */
  #isMixed = false

  /** Runs `submit` when that cannot overtake earlier submissions. @throws ClientError */
  async inOrder(http: OneNode, submit: (http: OneNode) => Promise<Reply>): Promise<Reply> {
    const nodeId = this.#accepted[0]?.nodeId
    let reply = this.#isMixed ? undefined : await submit({ ...http, nodeId }).catch(unlessOtherNode)
    if (reply === undefined) {
      await this.#settle(http)
      reply = await submit(http)
    }
    this.#add(reply)
    return reply
  }

  #add({ nodeId, body }: Reply): void {
    const { ids } = (body ?? {}) as Partial<Accepted>
    if (nodeId === undefined || !Array.isArray(ids)) return
    this.#isMixed ||= nodeId !== (this.#accepted[0]?.nodeId ?? nodeId)
    this.#accepted.push({ nodeId, ids })
    this.#idCount += ids.length
    while (this.#idCount - (this.#accepted[0]?.ids.length ?? 0) >= maxMessagesPerRequest)
      this.#idCount -= this.#accepted.shift()?.ids.length ?? 0
  }

  /** Waits while earlier messages are pending. One that another node still does not know after `overdueMs` is on a node
   *  that has failed, and is not awaited. */
  async #settle(http: OneNode): Promise<void> {
    const awaited = new Set(this.#accepted)
    const ids = this.#accepted.flatMap((each) => each.ids).slice(-maxMessagesPerRequest)
    const budget = { deadline: http.now() + http.busyTimeoutMs, hasAnswered: true }
    const isSettled = await askUntil(http, budget, async () => {
      if (ids.length === 0) return true
      const { states } = await statesOf(http, ids, { startAt: 0, waitMs: overdueMs })
      return states.some(({ state }) => state === 'pending') ? undefined : true
    })
    if (!isSettled) {
      const sentence = `${http.node} leads to another node now, and earlier messages of this client are still pending`
      throw new ClientError('busy', sentence, { node: http.node })
    }
    const later = this.#accepted.filter((each) => !awaited.has(each))
    this.#accepted = later
    this.#idCount = later.reduce((count, each) => count + each.ids.length, 0)
    this.#isMixed = later.some(({ nodeId }) => nodeId !== later[0]?.nodeId)
  }
}

function unlessOtherNode(error: unknown): undefined {
  if (error instanceof ClientError && error.status === 412) return undefined
  throw error
}
