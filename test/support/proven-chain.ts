// A chain for making and verifying proofs, with a node's side and a verifier's.
import assert from 'node:assert/strict'
import { encodeHeader, genesisToJson } from '../../src/core/codec/index.ts'
import { createSigner, sha256, signingInput, verifySignature } from '../../src/core/crypto/native/index.ts'
import { ProofMaker } from '../../src/node/process/proofs/proof-maker.ts'
import { type Trust, trustGenesis, type Verdict } from '../../src/proofs/index.ts'
import { NamespaceIndex } from '../../src/state/storage/index.ts'
import type { BlockId, Finalization, Hash, Header, Message, MessageId } from '../../src/core/types/index.ts'
import { aMessage, type BlockOptions, ChainBuilder, type ChainBuilderOptions } from './chain-builder.ts'
import { MemoryStore } from './memory-store.ts'

export const receiptTimeMs = 1_700_000_500_000

export interface ProvenChain {
  readonly builder: ChainBuilder
  readonly maker: ProofMaker
  readonly genesisText: string
  /** With native crypto, because exhaustive tests verify very many signatures. */
  readonly trust: Trust
}

export async function provenChain(options: ChainBuilderOptions = {}): Promise<ProvenChain> {
  const builder = await ChainBuilder.create(options)
  const genesisText = genesisToJson(builder.genesis)
  const trust = trustGenesis(genesisText, { sha256, verifySignature })
  assert(trust.ok)
  return { builder, maker: makerOf(builder), genesisText, trust: trust.value }
}

function makerOf(
  { genesis, store, trie, keys }: ChainBuilder,
  reader: ConstructorParameters<typeof ProofMaker>[0]['store'] = store,
): ProofMaker {
  const nodeSeed = keys[0]?.nodeSeed
  assert(nodeSeed !== undefined)
  const signer = createSigner(nodeSeed)
  const sign = (bytes: Uint8Array) =>
    signer.sign(signingInput({ kind: 'receipt', genesisHash: genesis.hash, bytes }))
  return new ProofMaker({
    store: reader,
    trie,
    sha256,
    receiptSigner: { node: signer.publicKey, sign },
    clock: { nowMs: () => receiptTimeMs },
  })
}

/** The same chain with headers whose state is `lag` blocks older, as under load. Headers are made, linked and signed
 *  again, and differ only in `stateHeight` and `stateRoot`. */
export async function withLaggingState(chain: ProvenChain, lag: number): Promise<ProvenChain> {
  const { builder } = chain
  const { store } = builder
  const stored = await store.readHeaders(1, store.tip.height)
  const headers: { id: BlockId; header: Header; finalization: Finalization }[] = []
  let previousBlockId = builder.genesis.hash as BlockId
  for (const { header: own } of stored) {
    const stateHeight = Math.max(0, own.height - lag)
    const stateRoot = stored[stateHeight - 1]?.header.stateRoot ?? ('00'.repeat(32) as Hash)
    const header = { ...own, previousBlockId, stateHeight, stateRoot }
    previousBlockId = Buffer.from(sha256(encodeHeader(header))).toString('hex') as BlockId
    const vote = { kind: 'finalize', height: own.height, view: own.view, blockId: previousBlockId } as const
    const finalization = builder.certificate(vote)
    assert(finalization.kind === 'finalization')
    headers.push({ id: previousBlockId, header, finalization })
  }
  const reader: ConstructorParameters<typeof ProofMaker>[0]['store'] = Object.create(store, {
    tip: { value: store.tip },
    firstHeight: { value: store.firstHeight },
    readHeaders: { value: async (from: number, count: number) => headers.slice(from - 1, from - 1 + count) },
    readFinalization: { value: (height: number) => headers[height - 1]?.finalization },
    messagePositions: { value: (ids: MessageId[]) => store.messagePositions(ids) },
    readContent: { value: store.readContent.bind(store) },
    readMessages: { value: (height: number) => store.readMessages(height) },
    dataOf: { value: store.dataOf },
  })
  return { ...chain, maker: makerOf(builder, reader) }
}

/** A chain with one block for each list of namespaces (undefined: a message without one). The text of a message has its
 *  block and place. */
export async function chainOf(
  blocks: readonly (readonly (string | undefined)[])[],
  options: ChainBuilderOptions = {},
  blockOptions: BlockOptions = {},
): Promise<ProvenChain> {
  const chain = await provenChain(options)
  for (const [at, namespaces] of blocks.entries()) {
    const messages = namespaces.map((namespace, index): Message => {
      const text = `block ${at + 1} message ${index}`
      return namespace === undefined ? aMessage(text) : aMessage(text, { namespace })
    })
    await chain.builder.addBlock({ ...blockOptions, messages })
  }
  return chain
}

const indexes = new WeakMap<ChainBuilder, NamespaceIndex>()

/** The chain's namespace index, once it has caught up. */
export async function indexOf({ builder }: ProvenChain): Promise<NamespaceIndex> {
  const index = indexes.get(builder) ?? new NamespaceIndex(new MemoryStore(), builder.store)
  indexes.set(builder, index)
  while (await index.step());
  return index
}

/** One page of a span proof. */
export async function spanProofOf(
  chain: ProvenChain,
  namespace: string,
  range: { readonly from: number; readonly to: number },
) {
  return chain.maker.spans(namespace, range, await indexOf(chain))
}

/** Ids of a block's messages, in order. */
export async function idsOf({ builder }: ProvenChain, height: number): Promise<MessageId[]> {
  const messages = await builder.store.readMessages(height)
  assert(messages !== undefined)
  return messages.map(({ id }) => id)
}

export function assertProven<T extends object>(verdict: Verdict<T>): asserts verdict is { ok: true } & T {
  assert(verdict.ok, verdict.ok ? '' : `${verdict.reason}: ${verdict.detail}`)
}

/** Returns a value that the test knows to be defined. */
export function there<T>(value: T | undefined): T {
  assert(value !== undefined)
  return value
}
