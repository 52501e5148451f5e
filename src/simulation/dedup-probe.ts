// Tests deduplication at the limit of an era, at the end of a run when no other client is active. Sends a message with
// the maximum lifetime, drives the chain forward with filler messages, and resends it for the last block that could
// include it. The chain must include it only once. It first tries a lifetime one block longer, which every node must
// reject.
import { decodeBatch, encodeBatchBody, encodeFrame } from '../core/codec/index.ts'
import { sha256, signingInput } from '../core/crypto/native/index.ts'
import type { Height, Message } from '../core/types/index.ts'
import type { Report } from './checks/context.ts'
import type { SimulatedNode } from './node.ts'
import type { Common } from './process.ts'
import { identityOf } from './schemes.ts'
import type { Links } from './world/links.ts'

interface DedupProbeOptions {
  readonly common: Common
  readonly links: Links
  readonly nodes: readonly SimulatedNode[]
  readonly submit: (node: SimulatedNode, message: Message) => void
  readonly violate: Report
}

/** Enough for two eras. Byzantine validators can keep the network so busy that the client gives up. */
const ticksMax = 600

export class DedupProbe {
  readonly #options: DedupProbeOptions
  #message: (Message & { readonly expiresAt: Height }) | undefined
  #sentAt: Height | undefined
  #count = 0
  #isDone = false

  constructor(options: DedupProbeOptions) {
    this.#options = options
  }

  get isDone(): boolean {
    return this.#isDone
  }

  /** Call every 100 ms, once all other clients have finished. */
  onTick(): void {
    const { nodes, submit } = this.#options
    this.#count += 1
    const honest = nodes.filter((node) => !node.isByzantine && node.replica !== undefined)
    const height = Math.max(...honest.map((node) => node.replica?.head.state.height ?? 0))
    const level = honest.filter((node) => node.replica?.head.state.height === height)
    const node = level[this.#count % level.length]
    const set = node?.replica?.head.state.set
    this.#isDone = set?.eraBlocks === 0 || this.#count > ticksMax
    if (node === undefined || set === undefined) return
    // Send one message per block, so that the next block includes it.
    const isIdle = level.every(({ replica }) => replica?.mempool.held().size === 0)
    if (this.#isDone || height === this.#sentAt || !isIdle) return
    this.#sentAt = height
    const next = height + 1
    const filler = { data: Buffer.from(`filler ${next}`), timestamp: next }
    if (next < set.firstEra) submit(node, filler)
    else if (this.#message === undefined) {
      const message = { data: Buffer.from('insistent'), timestamp: 0 }
      this.#message = { ...message, expiresAt: next + set.eraBlocks - 1 }
      void this.#expectRefusal(node, { ...message, expiresAt: next + set.eraBlocks }, height)
      submit(node, this.#message)
    } else if (next < this.#message.expiresAt) submit(node, filler)
    else {
      this.#sendBatch(node, { ...this.#message, lastHeight: this.#message.expiresAt })
      this.#isDone = true
    }
  }

  /** The message's lifetime is one block too long while the node is at `height`. */
  async #expectRefusal(node: SimulatedNode, message: Message, height: Height): Promise<void> {
    const answer = await node.submit([message]).catch(() => undefined)
    if (answer === undefined || answer.kind === 'refused' || node.replica?.head.state.height !== height)
      return
    this.#options.violate('expiry', `node ${node.number} accepts a message with a lifetime of a whole era`)
  }

  /** Sends a message to the other nodes in a hand-built batch, which the author's node would refuse to create. */
  #sendBatch(from: SimulatedNode, message: Message): void {
    const { common, links } = this.#options
    const { genesis, schemes } = common
    const { limits, hash: genesisHash } = genesis
    const identity = identityOf(from.validator)
    const bytes = encodeBatchBody(identity.nodeKey, [message], limits)
    const signature = schemes
      .secretsOf(identity, 'node')
      .sign(signingInput({ kind: 'batch', genesisHash, bytes }))
    const batch = decodeBatch({ bytes, signature }, { limits, sha256 })
    if (!batch.ok) throw new Error(batch.reason)
    const frame = encodeFrame({ kind: 'batch', batch: batch.value })
    for (const to of links.othersOf(from)) links.send(from, to, frame)
  }
}
