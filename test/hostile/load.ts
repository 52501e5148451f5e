// Clients of a hostile run. They send messages of many sizes in every possible way, some of them twice, to all running
// nodes, and record every acknowledgement.
import { AssertionError } from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { encodeMessage } from '../../src/core/codec/index.ts'
import type { Random } from '../support/random.ts'
import type { TestbedNode } from './testbed.ts'

/** A node's answer that a message is final, with its position. */
export interface Claim {
  readonly id: string
  readonly height: number
  readonly index: number
  readonly node: number
}

interface Draft {
  readonly data: Uint8Array
  readonly namespace?: string
}

/** Most open requests to one node, so that they do not pile up at a node that does not answer. */
const openRequestsMax = 16
const namespaces = ['rollup-a', 'rollup-b', 'orders']
/** Number of messages kept to be sent again. */
const recentMax = 200

export class Load {
  readonly #nodes: readonly TestbedNode[]
  readonly #random: Random
  readonly #periodMs: number
  readonly #open: Set<Promise<void>>[]
  /** Nodes that acknowledged a message, and when the first did. */
  readonly #promised = new Map<string, { readonly holders: Set<number>; readonly at: Date }>()
  readonly #claims: Claim[] = []
  readonly #recent: Draft[] = []
  readonly #problems: string[] = []
  #timer: NodeJS.Timeout | undefined
  #lostCount = 0

  constructor(options: { nodes: readonly TestbedNode[]; random: Random; requestsPerSecond: number }) {
    this.#nodes = options.nodes
    this.#random = options.random
    this.#periodMs = 1_000 / options.requestsPerSecond
    this.#open = options.nodes.map(() => new Set())
  }

  /** Ids of messages that the network must not lose. */
  get promised(): ReadonlySet<string> {
    return new Set(this.#promised.keys())
  }

  /** Describes which nodes acknowledged a message, and when the first did. */
  describe(id: string): string {
    const promise = this.#promised.get(id)
    if (promise === undefined) return `${id}, not promised`
    return `${id}, promised by ${[...promise.holders].join(' ')} at ${promise.at.toISOString()}`
  }

  get promisedCount(): number {
    return this.#promised.size
  }

  get claims(): readonly Claim[] {
    return this.#claims
  }

  /** Number of messages that only nodes with a lost disk had acknowledged. */
  get lostCount(): number {
    return this.#lostCount
  }

  /** Replies that no node may give. */
  get problems(): readonly string[] {
    return this.#problems
  }

  start(): void {
    this.#timer ??= setInterval(() => this.#send(), this.#periodMs)
  }

  /** Resolves when every request is answered. */
  async stop(): Promise<void> {
    clearInterval(this.#timer)
    this.#timer = undefined
    await Promise.all(this.#nodes.map((_, node) => this.settled(node)))
  }

  /** Resolves when all requests to a node so far are answered or failed. */
  async settled(node: number): Promise<void> {
    await Promise.all(this.#open[node] ?? [])
  }

  /** Call when a node's disk is gone. Drops the messages that only this node had acknowledged and that are not final.
   *  Call `settled` before. */
  waiveMessagesOf(node: number, isFinal: (id: string) => boolean): void {
    for (const [id, { holders }] of this.#promised) {
      if (isFinal(id) || !holders.delete(node) || holders.size > 0) continue
      this.#promised.delete(id)
      this.#lostCount += 1
    }
  }

  #send(): void {
    const random = this.#random
    const node = random.below(this.#nodes.length)
    const draft = this.#draft()
    const what = random.below(10)
    if (what < 3) this.#request(node, () => this.#original(node, draft))
    else if (what < 5) this.#request(node, () => this.#messages(node, [draft]))
    else if (what < 7) {
      const drafts = Array.from({ length: 2 + random.below(10) }, () => this.#draft())
      this.#request(node, () => this.#messages(node, drafts))
    } else if (what < 8) this.#request(node, () => this.#untilFinal(node, draft))
    else if (what < 9) {
      // Sends to two nodes at once, which makes two batches with one message.
      const other = random.below(this.#nodes.length)
      for (const target of [node, other]) this.#request(target, () => this.#messages(target, [draft]))
    } else {
      const again = random.pick(this.#recent) ?? draft
      this.#request(node, () => this.#messages(node, [again]))
    }
  }

  #draft(): Draft {
    const random = this.#random
    const size = random.chance(0.05) ? 20_000 : 1 + random.below(600)
    const data = new Uint8Array(size)
    for (let at = 0; at < size; at++) data[at] = random.below(256)
    const draft = random.chance(0.3) ? { data, namespace: random.pick(namespaces) ?? '' } : { data }
    this.#recent.push(draft)
    if (this.#recent.length > recentMax) this.#recent.shift()
    return draft
  }

  #request(node: number, ask: () => Promise<void>): void {
    const open = this.#open[node]
    if (open === undefined || open.size >= openRequestsMax || this.#nodes[node]?.isRunning !== true) return
    const request = ask()
      // A node that is down, disconnected or paused acknowledges nothing.
      .catch((error: unknown) => {
        if (error instanceof AssertionError || error instanceof SyntaxError)
          this.#problems.push(`node${node}: ${error.message}`)
      })
      .finally(() => open.delete(request))
    open.add(request)
  }

  async #original(node: number, { data }: Draft): Promise<void> {
    const reply = await this.#nodes[node]?.post('/schedule', { data: [...data], timestamp: 0 })
    if (reply?.status === 200 && reply.text.startsWith('[Ok]')) this.#promise(node, idOf({ data }))
  }

  async #messages(node: number, drafts: readonly Draft[]): Promise<void> {
    const reply = await this.#nodes[node]?.post('/v1/messages', drafts.map(inputOf))
    if (reply?.status !== 202) return
    const { ids } = JSON.parse(reply.text) as { ids: string[] }
    const expected = drafts.map(idOf)
    if (String(ids) !== String(expected))
      this.#problems.push(`node${node} gave other ids than the messages have`)
    for (const id of expected) this.#promise(node, id)
  }

  async #untilFinal(node: number, draft: Draft): Promise<void> {
    const reply = await this.#nodes[node]?.post('/v1/messages?wait=final', [inputOf(draft)])
    if (reply?.status !== 200 && reply?.status !== 202) return
    const id = idOf(draft)
    this.#promise(node, id)
    if (reply.status === 202) return
    const { messages } = JSON.parse(reply.text) as {
      messages: { id: string; state: string; height: number; index: number }[]
    }
    if (messages.length !== 1)
      this.#problems.push(`node${node} reported ${messages.length} states for one message`)
    for (const { state, height, index } of messages) {
      if (state === 'final') this.#claims.push({ id, height, index, node })
      else this.#problems.push(`node${node} answered 200 for a message that is ${state}`)
    }
  }

  #promise(node: number, id: string): void {
    const promise = this.#promised.get(id) ?? { holders: new Set(), at: new Date() }
    promise.holders.add(node)
    this.#promised.set(id, promise)
  }
}

function inputOf({ data, namespace }: Draft): object {
  return { data: Buffer.from(data).toString('base64'), ...(namespace === undefined ? {} : { namespace }) }
}

function idOf(draft: Draft): string {
  return createHash('sha256')
    .update(encodeMessage({ timestamp: 0, ...draft }))
    .digest('hex')
}
