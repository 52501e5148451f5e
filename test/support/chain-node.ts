// A node's API over a chain made in this process: real proofs, without a network or a port. A client's `fetch` reaches
// several such nodes by their addresses.

import { after } from 'node:test'
import type { ProofText } from '../../src/node/api/index.ts'
import { type ApiServer, createServer } from '../../src/node/api/index.ts'
import type { Message, MessageId } from '../../src/core/types/index.ts'
import { FakeNode } from './api-node.ts'
import { type ProvenChain, indexOf, spanProofOf } from './proven-chain.ts'

/** Answers from its chain. Submitted messages wait until the test makes a block. */
export class ChainNode extends FakeNode {
  readonly chain: ProvenChain
  /** Accepted messages that no block has yet. */
  waiting: Message[] = []
  /** Replaces the node's proofs, to simulate a Byzantine peer. */
  lie: ((text: string) => string) | undefined

  constructor(chain: ProvenChain) {
    super()
    this.chain = chain
  }

  /** Makes the next block of all waiting messages. */
  async makeBlock(messages: readonly Message[] = []): Promise<void> {
    const all = [...this.waiting, ...messages]
    this.waiting = []
    await this.chain.builder.addBlock({ messages: all })
  }

  override submitMessages(messages: readonly Message[], context: { address: string }) {
    this.waiting.push(...messages)
    return super.submitMessages(messages, context)
  }

  override tipHeight(): number {
    return this.chain.builder.state.height
  }

  override tip() {
    return this.chain.builder.store.tip
  }

  override positionProofs(...[positions]: Parameters<FakeNode['positionProofs']>) {
    return this.chain.maker.positions(positions)
  }

  override genesisText(): string {
    return this.chain.genesisText
  }

  override status() {
    return { ...super.status(), genesisHash: this.chain.trust.genesis.hash }
  }

  override async finalityProof(id: MessageId, options: { withTrie: boolean }): Promise<ProofText> {
    return this.#textOf(await this.chain.maker.finality(id, options))
  }

  override async namespaceProof(
    namespace: string,
    range: { from: number; count: number },
  ): Promise<ProofText> {
    return this.#textOf(await this.chain.maker.namespace(namespace, range))
  }

  override async spanProof(namespace: string, range: { from: number; to: number }): Promise<ProofText> {
    return this.#textOf(await spanProofOf(this.chain, namespace, range))
  }

  override async selectionProof(...[selection, range]: Parameters<FakeNode['selectionProof']>) {
    return this.#textOf(await this.chain.maker.selection(selection, range, await indexOf(this.chain)))
  }

  override async trieProof(key: Uint8Array, height: number | undefined) {
    const proof = await this.chain.maker.trie.whole(key, height)
    return typeof proof === 'string' ? proof : this.#textOf(proof)
  }

  override async trieRangeProof(...given: Parameters<FakeNode['trieRangeProof']>) {
    const proof = await this.chain.maker.trie.range(...given)
    return typeof proof === 'string' ? proof : this.#textOf(proof)
  }

  override async headers(range: { from: number; count: number }): Promise<ProofText> {
    return this.#textOf(await this.chain.maker.headers(range))
  }

  override async setChain(after: number): Promise<ProofText> {
    return this.#textOf(await this.chain.maker.sets(after))
  }

  override receipt(ids: readonly MessageId[]): string {
    return this.#textOf(this.chain.maker.receipt(ids)) ?? ''
  }

  #textOf(proof: object | undefined): ProofText {
    if (proof === undefined) return undefined
    const text = JSON.stringify(proof)
    return this.lie === undefined ? text : this.lie(text)
  }
}

const opened: ApiServer[] = []
// Open servers would keep the process of a test file alive.
after(() => Promise.all(opened.map((server) => server.close())))

export function serverOf(node: FakeNode): ApiServer {
  const server = createServer(node, { rateLimit: false })
  opened.push(server)
  return server
}

/** A `fetch` that reaches only these nodes, by their addresses. An undefined node is down. */
export function fetchOf(
  nodes: Readonly<Record<string, FakeNode | undefined>>,
  { onRequest }: { readonly onRequest?: (url: string) => void } = {},
): typeof globalThis.fetch {
  const servers = new Map(
    Object.entries(nodes).map(([address, node]) => [
      address,
      node === undefined ? undefined : serverOf(node),
    ]),
  )
  return async (input, init) => {
    const url = new URL(String(input))
    onRequest?.(url.href)
    const server = servers.get(url.origin)
    if (server === undefined) throw Object.assign(new Error('down'), { code: 'ECONNREFUSED' })
    const reply = await server.app.inject({
      method: init?.method === 'POST' ? 'POST' : 'GET',
      url: `${url.pathname}${url.search}`,
      headers: (init?.headers ?? {}) as Record<string, string>,
      ...(typeof init?.body === 'string' ? { payload: init.body } : {}),
    })
    const headers = Object.entries(reply.headers).map(([name, value]): [string, string] => [
      name,
      String(value),
    ])
    return new Response(reply.statusCode === 204 ? null : reply.body, { status: reply.statusCode, headers })
  }
}
