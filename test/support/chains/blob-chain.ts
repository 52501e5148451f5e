// A real chain with eras of a few blocks, without a network, behind the blob API of several nodes: one that has all blocks,
// one that reads its database again each time, and one that prunes old blocks. Tests decide when a block is made.
import { Methods } from '../../../src/node/blob-api/methods.ts'
import type { BlobPorts } from '../../../src/node/blob-api/ports.ts'
import { messageIdOf } from '../../../src/core/codec/index.ts'
import { sha256 } from '../../../src/core/crypto/native/index.ts'
import { type ApiViewOptions, apiView } from '../../../src/node/process/api/api-view.ts'
import { ProofMaker } from '../../../src/node/process/proofs/proof-maker.ts'
import type { FinalEvent } from '../../../src/node/replica/blocks/chain-head.ts'
import { ChainStore } from '../../../src/state/storage/index.ts'
import type { Message, SequencedMessage } from '../../../src/core/types/index.ts'
import { ChainBuilder } from '../chain-builder.ts'
import { MemoryStore } from '../memory-store.ts'
import { powerChange } from '../power-change.ts'

export const eraBlocks = 8
const partMessages = 40

export class BlobChain {
  readonly chain: ChainBuilder
  /** Everything that was ever sent, oldest first. */
  readonly sent: SequencedMessage[] = []
  readonly #disk: MemoryStore
  readonly #pruned: ChainStore
  readonly #listeners = new Set<(event: FinalEvent) => void>()
  readonly #full: Methods
  #pending: Message[] = []

  private constructor(chain: ChainBuilder, disk: MemoryStore, pruned: ChainStore) {
    this.chain = chain
    this.#disk = disk
    this.#pruned = pruned
    this.#full = this.#methodsOf(chain.store)
    this.#full.start()
  }

  /** @param maxMessageBytes small, so that a blob needs several messages soon. */
  static async create({ maxMessageBytes }: { readonly maxMessageBytes: number }): Promise<BlobChain> {
    const disk = new MemoryStore()
    const limits = { maxMessageBytes }
    const chain = await ChainBuilder.create({ validatorCount: 1, store: disk, partMessages, limits })
    const { genesis } = chain
    const made = new BlobChain(
      chain,
      disk,
      await ChainStore.open({ store: new MemoryStore(), genesis, partMessages }),
    )
    await made.#append([])
    await made.#append([powerChange(chain, [1], { protocol: 2, eraBlocks })])
    return made
  }

  get height(): number {
    return this.chain.state.height
  }

  /** Sends messages as anybody can. */
  send(messages: readonly Message[]): void {
    this.#pending.push(...messages)
  }

  /** Makes a block of all that was sent. */
  async addBlock(): Promise<void> {
    const messages = this.#pending
    this.#pending = []
    const { firstEra } = this.chain.state.nextSet
    const lastHeight = this.height + eraBlocks
    await this.#append(
      messages.map(({ lastHeight: _, ...message }) =>
        this.height + 1 < firstEra ? message : { ...message, lastHeight },
      ),
    )
  }

  /** Calls a method of the first node's blob API, and makes blocks until it has answered. */
  async call<T>(method: string, ...params: readonly unknown[]): Promise<T> {
    let isDone = false
    const answer = answerOf(this.#full, method, params).finally(() => {
      isDone = true
    })
    answer.catch(() => undefined)
    while (!isDone) {
      await new Promise((resolve) => setImmediate(resolve))
      if (this.#pending.length > 0) await this.addBlock()
    }
    return (await answer) as T
  }

  /** Each node's answer: a value, or the text of an error. */
  async ask(
    method: string,
    ...params: readonly unknown[]
  ): Promise<{ full: unknown; again: unknown; pruned: unknown }> {
    const { genesis } = this.chain
    const again = await ChainStore.open({ store: this.#disk, genesis, partMessages })
    const [full, ...others] = await Promise.all(
      [this.#full, this.#methodsOf(again), this.#methodsOf(this.#pruned)].map((methods) =>
        answerOf(methods, method, params).catch((error: Error) => error.message),
      ),
    )
    return { full, again: others[0], pruned: others[1] }
  }

  /** The last node prunes all blocks below `whole`. It still knows the ids of those from `ids` on. */
  async prune(whole: number, ids = Math.max(1, whole - eraBlocks)): Promise<void> {
    for await (const _ of this.#pruned.prune({ whole, ids }));
  }

  get prunedBelow(): number {
    return this.#pruned.firstHeight
  }

  async #append(messages: readonly Message[]): Promise<void> {
    const { nextSet } = this.chain.state
    const event = await this.chain.addBlock({ messages })
    this.sent.push(...event.messages)
    const { skipped = [] } = (await this.chain.store.readFinal(event.height)) ?? {}
    const { set, nextSet: changedSet } = this.chain.state
    await this.#pruned.saveFinal({
      final: event.final,
      skipped,
      keepsIds: set.eraBlocks > 0,
      trie: { pages: [], checkpoint: undefined },
      removedPoolBatches: [],
      ...(changedSet === nextSet ? {} : { changedSet }),
    })
    for (const listener of this.#listeners) listener(event)
  }

  #methodsOf(store: ChainStore): Methods {
    const { chain } = this
    const replica = {
      head: chain,
      anchor: { isTied: true },
      mempool: { hasMessage: () => false },
      onPooled: () => undefined,
      onFinal: (listener: (event: FinalEvent) => void) => {
        this.#listeners.add(listener)
        return () => this.#listeners.delete(listener)
      },
      submit: async (messages: readonly Message[]) => {
        const ids = messages.map((message) => messageIdOf(message, sha256))
        this.send(messages)
        return { kind: 'accepted', ids }
      },
    }
    const proofs = new ProofMaker({ store, trie: chain.trie, sha256 } as unknown as ConstructorParameters<
      typeof ProofMaker
    >[0])
    const stall = { unlessStalled: (submit: () => unknown) => submit() }
    const healthy = {
      stranding: {},
      lost: {},
      writeWatch: { refusalOf: () => undefined },
      stall,
      accounts: {},
    }
    const options = { ...healthy, genesis: chain.genesis, replica, store, proofs }
    return new Methods(apiView(options as unknown as ApiViewOptions) satisfies BlobPorts)
  }
}

async function answerOf(methods: Methods, method: string, params: readonly unknown[]): Promise<unknown> {
  const { signal } = new AbortController()
  return methods.answer({ method, params, address: '', signal })
}
