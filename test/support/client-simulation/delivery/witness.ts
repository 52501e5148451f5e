// Records what each node was asked and what it could know then. The promises to an application depend on both.
import type { ApiPorts } from '../../../../src/node/api/index.ts'
import type { SimulatedNode } from '../../../../src/simulation/node.ts'
import type { Chain } from '../chain.ts'
import type { Context } from '../history.ts'
import type { Moment } from './application.ts'

/** One message of a request that has reached a node. */
export interface Post extends Moment {
  readonly node: number
  readonly text: string
  readonly prunes: boolean
  readonly isReady: boolean
  readonly bestKnownHeight: number
  /** The node's own last block. */
  readonly tip: number
  /** Whether the node had a block with the message. */
  isHeld: boolean
  /** Whether it had pruned or skipped one. */
  isPruned: boolean
  /** `accepted`, or the code of the refusal. Undefined if the node crashed first. */
  result?: string
}

/** A node did not know a message. */
interface Miss {
  readonly id: string
  readonly atMs: number
  /** `ready`, or why the node was not. */
  readonly readiness: string
}

export class Witness {
  readonly posts: Post[] = []
  readonly misses: Miss[] = []
  readonly #chain: Chain
  readonly #context: Context

  constructor(chain: Chain, context: Context) {
    this.#chain = chain
    this.#context = context
    chain.watch = (ports, node) => ({
      ...ports,
      submitMessages: this.#watchPosts(ports, node),
      messageStates: async (ids) => {
        const states = await ports.messageStates(ids)
        const unknown = ids.filter((_, at) => states[at]?.state === 'unknown')
        const when = { atMs: context.clock.nowMs, readiness: readinessAt(ports) }
        this.misses.push(...unknown.map((id) => ({ id, ...when })))
        this.#trace(ports, node, `finds ${states.map(({ state }) => state).join(' ')}`)
        return states
      },
    })
  }

  #watchPosts(ports: ApiPorts, node: SimulatedNode): ApiPorts['submitMessages'] {
    return async (messages, how) => {
      const { height, log } = this.#chain
      const tip = ports.tipHeight()
      const knowledgeOf = (text: string) => {
        const last = log.findLast((entry) => entry.text === text && entry.height <= tip)
        const isHeld = last !== undefined && last.height >= ports.firstHeight()
        return { isHeld, isPruned: last !== undefined && !isHeld }
      }
      const texts = messages.map(({ data }) => Buffer.from(data).toString())
      const atMs = this.#context.clock.nowMs
      const view = {
        prunes: node.history.keepsEras,
        isReady: ports.readiness().isReady,
        bestKnownHeight: ports.bestKnownHeight(),
      }
      const posts = texts.map(
        (text): Post => ({ node: node.number, text, atMs, height, tip, ...view, ...knowledgeOf(text) }),
      )
      this.posts.push(...posts)
      const submission = await ports.submitMessages(messages, how)
      const result = submission.kind === 'refused' ? submission.code : submission.kind
      // The node may have pruned meanwhile.
      for (const post of posts) Object.assign(post, { result }, knowledgeOf(post.text))
      this.#trace(ports, node, `${result}: ${texts.join(' ')}`)
      return submission
    }
  }

  #trace(ports: ApiPorts, { number }: SimulatedNode, text: string): void {
    const state = `${readinessAt(ports)}, blocks ${ports.firstHeight()} to ${ports.tipHeight()}`
    this.#context.trace(`node${number}`, `(${state} of ${this.#chain.height}) ${text}`)
  }
}

function readinessAt(ports: ApiPorts): string {
  const readiness = ports.readiness()
  return readiness.isReady ? 'ready' : readiness.code
}
