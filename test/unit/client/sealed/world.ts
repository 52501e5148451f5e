// A real chain whose four validators run real openers. Time is virtual, and a block is made only for new messages.
import assert from 'node:assert/strict'
import { setImmediate as turn } from 'node:timers/promises'
import type { MessageSender } from '../../../../src/client/index.ts'
import { withEnvelope } from '../../../../src/client/signing/signing.ts'
import { encodeCall, messageIdOf, type SealedData, sealedKindOf } from '../../../../src/core/codec/index.ts'
import { publicKeyOf, sha256, x25519 } from '../../../../src/core/crypto/native/index.ts'
import { Opener, type OpenerOptions } from '../../../../src/node/process/opener.ts'
import { deriveOpeningKey } from '../../../../src/node/process/signing/opening-key.ts'
import { type FinalEvent, ValidatorSets } from '../../../../src/node/replica/index.ts'
import type { SealedReaderOptions } from '../../../../src/client/sealed/index.ts'
import { committeeOf, deal, withSealedData } from '../../../../src/client/sealed/scheme.ts'
import type { Message, PublicKey } from '../../../../src/core/types/index.ts'
import { builderTimeMs, type ChainBuilderOptions } from '../../../support/chain-builder.ts'
import { ChainNode, fetchOf } from '../../../support/chain-node.ts'
import { type ProvenChain, provenChain } from '../../../support/proven-chain.ts'

export const deadline = builderTimeMs + 60_000
const silent = () => undefined

class Node extends ChainNode {
  override status() {
    return { ...super.status(), finalHeight: this.tipHeight() }
  }

  override async setChain(after: number) {
    const proof = await this.chain.maker.sets(after)
    return proof && JSON.stringify(proof)
  }
}

export class World {
  readonly chain: ProvenChain
  readonly node: Node
  readonly blocks: FinalEvent[] = []
  /** Validators that see no blocks. */
  readonly down = new Set<number>()
  /** Of validator 0. */
  readonly counts = { shares: 0, complaint: 0, ignored: 0, dropped: 0 }
  readonly requests: string[] = []
  /** Time of the next block. The reader's own clock is the real one, which is years ahead. */
  timeMs = builderTimeMs + 1
  bestKnownHeight = 0
  isPoolFull = false
  readonly #sets: ValidatorSets
  readonly #openers: readonly Opener[]
  readonly #known = new Set<string>()
  readonly #timers: (() => void)[] = []
  #elapsedMs = 0
  #sealedCount = 0

  static async make(options: ChainBuilderOptions = {}): Promise<World> {
    return new World(await provenChain(options))
  }

  private constructor(chain: ProvenChain) {
    this.chain = chain
    this.node = new Node(chain)
    const { genesis, keys, store } = chain.builder
    this.#sets = new ValidatorSets(genesis)
    const world = this
    const replica: OpenerOptions['replica'] = {
      sets: this.#sets,
      get bestKnownHeight() {
        return world.bestKnownHeight
      },
      submit: async (messages) => {
        if (this.isPoolFull) return { kind: 'refused', code: 'pool-full', reason: 'full' }
        this.node.waiting.push(...messages)
        return { kind: 'accepted', ids: [] }
      },
    }
    const clock: OpenerOptions['clock'] = {
      nowMs: Date.now,
      elapsedMs: () => this.#elapsedMs,
      schedule: (_, action) => {
        this.#timers.push(action)
        return silent
      },
    }
    const log = { debug: silent, info: silent, warn: silent, error: silent }
    this.#openers = keys.map(
      ({ votingSeed }, index) =>
        new Opener({
          ...{ genesis, replica, store, clock, log, votingKey: publicKeyOf(votingSeed) },
          open: deriveOpeningKey(votingSeed, genesis.hash, () => true),
          count: (outcome, count) => {
            if (index === 0) this.counts[outcome] += count
          },
          onFatal: (error) => assert.fail(String(error)),
        }),
    )
  }

  /** Options of a reader, whose every pause lets the validators work and make a block. */
  reader(onPause: () => unknown = silent): SealedReaderOptions {
    return {
      trust: this.chain.trust,
      namespace: 'lot',
      nodes: ['http://node'],
      fetch: fetchOf({ 'http://node': this.node }, { onRequest: (url) => this.requests.push(url) }),
      x25519,
      waitTimeoutMs: 12_000,
      now: () => this.#elapsedMs,
      sleep: async (ms) => {
        this.#elapsedMs += Math.max(ms, 500)
        assert(this.#elapsedMs < 100_000, 'the reader waits for ever')
        await onPause()
        await this.work()
        await this.block()
      },
    }
  }

  /** A bid for the current validators. */
  async bid(
    text: string,
    {
      opensAt = deadline,
      sender,
      namespace = 'lot',
      expiresAt = 4_096,
      bend,
    }: {
      opensAt?: number
      sender?: MessageSender
      namespace?: string
      expiresAt?: number
      bend?: (sealed: SealedData) => SealedData
    } = {},
  ): Promise<Message> {
    const trust = { ...this.chain.trust, x25519 }
    const committee = committeeOf(this.chain.builder.state.set, 'byzantine')
    assert(typeof committee !== 'string')
    const secret = sha256(Buffer.from(`secret ${this.#sealedCount++}`))
    const sealed = deal(trust, committee, { opensAt, secret, content: Buffer.from(text) })
    const own = {
      sealed: bend?.(sealed) ?? sealed,
      secret,
      sender: sender?.publicKey as PublicKey | undefined,
    }
    const fields = { namespace, timestamp: 0 }
    if (sender === undefined) return withSealedData(trust, fields, own)
    return withEnvelope({ trust, sender, message: withSealedData(trust, { ...fields, expiresAt }, own) })
  }

  /** Makes a block of the waiting messages and these, unless the chain has them all. */
  async block(...messages: Message[]): Promise<void> {
    const isNew = (message: Message) => {
      const id = messageIdOf(message, sha256)
      return !this.#known.has(id) && this.#known.add(id)
    }
    const fresh = [...this.node.waiting.splice(0), ...messages].filter(isNew)
    if (fresh.length === 0) return
    const { builder } = this.chain
    const lease = builder.state.set.eraBlocks > 0 ? { lastHeight: builder.state.height + 1 } : {}
    const event = await builder.addBlock({
      messages: fresh.map((message) => ({ ...lease, ...message })),
      timeMs: this.timeMs,
    })
    this.#sets.advance(event.height, builder.state.nextSet)
    this.blocks.push(event)
    this.show(event)
  }

  /** Tells the validators of a final block. */
  show(event: Parameters<Opener['onFinal']>[0]): void {
    for (const [index, opener] of this.#openers.entries()) if (!this.down.has(index)) opener.onFinal(event)
  }

  /** Lets each validator take one step through its queue. */
  async work(): Promise<void> {
    const due = this.#timers.splice(0)
    for (const action of due) action()
    for (let waited = 0; waited < 5; waited++) await turn()
  }

  /** Number of calls or answers that are final or waiting. */
  count(kind: 'call' | 'answer'): number {
    const final = this.blocks.flatMap(({ messages }) => messages.map(({ message }) => message))
    return [...final, ...this.node.waiting].filter(({ data }) => sealedKindOf(data) === kind).length
  }
}

export function callFor(
  message: Message,
  { namespace = message.namespace ?? '', timestamp = 0 } = {},
): Message {
  return { namespace, timestamp, data: encodeCall(message) }
}
