// A typed client of a node's /v1 API, for Node and browsers. It needs only fetch.
import { linksUpTo, newestHeaderOf, withLinks } from '../proofs/attach-sets.ts'
import type { SetLinkJson } from '../proofs/index.ts'
import type { MessageId } from '../types/index.ts'
import type { AttestationsReply, AttestersReply, RangeAttestationsReply } from './attestations.ts'
import { fromBase64 } from './base64.ts'
import { demandDuration } from './durations.ts'
import { ClientError } from './errors.ts'
import { bodyOf, type Reply } from './exchange.ts'
import { type ClientOptions, type HttpOptions, httpOptionsOf, requestJson } from './http.ts'
import {
  type LogMessage,
  type LogPage,
  listNamespaces,
  type NamespaceList,
  type NamespaceQuery,
  type ReadOptions,
  readLog,
  readPage,
} from './namespace-log.ts'
import { Outbox } from './outbox.ts'
import {
  headersPath,
  limitText,
  type MessageProofOptions,
  messageProofPath,
  namespacePaths,
  type Paths,
  setsPath,
  type TrieRange,
  trieRangePath,
} from './paths.ts'
import {
  type BlockJson,
  type BlockReply,
  blockFromJson,
  duplicatesOf,
  type FollowedBlock,
  type MessageState,
  type NodeStatus,
  type OutgoingMessage,
  type PeerReply,
  type PoolJson,
  type PoolReply,
  poolFromJson,
  type ValidatorsReply,
} from './replies.ts'
import { flagsOf, type SendOptions, sendMany } from './send-many.ts'
import { type FollowOptions, followBlocks } from './stream.ts'
import { listOf } from './submission.ts'
import { askUntil, untilFinal, watchdog } from './waiting.ts'

export type { ClientOptions } from './http.ts'
export type { SendOptions } from './send-many.ts'
export type { FollowOptions } from './stream.ts'
export { maxMessagesPerRequest } from './submission.ts'

export class Client {
  readonly #http: HttpOptions
  readonly #outbox: Outbox
  readonly #withSets: boolean
  /** The links of the last proof, by its chain and validator set. */
  #lastLinks: { readonly key: string; readonly links: readonly SetLinkJson[] } | undefined

  constructor(options: ClientOptions) {
    this.#http = httpOptionsOf(options)
    this.#outbox = new Outbox(this.#http, options)
    this.#withSets = options.withSets !== false
  }

  /** Number of nodes that it knows. */
  get nodeCount(): number {
    return this.#http.nodes.length
  }

  /** The state of a node: its chain, how far it is, and whether it signs. */
  status(): Promise<NodeStatus> {
    return this.#get<NodeStatus>('/v1/status', 'finalHeight')
  }

  /** Peers to which a node is connected. */
  async peers(): Promise<readonly PeerReply[]> {
    return (await this.#get<{ readonly peers: readonly PeerReply[] }>('/v1/peers', 'peers')).peers
  }

  /** The final block at a height; undefined if there is none yet. */
  async block(height: number | 'latest'): Promise<BlockReply | undefined> {
    const reply = await requestJson(this.#http, { path: `/v1/blocks/${height}`, isElsewhereAsked: true })
    return reply.status === 404 ? undefined : blockFromJson(bodyOf<BlockJson>(reply, 'messages'))
  }

  /** Every final block from `from` on (by default from now on), once and in order, until `signal` aborts. Continues
   *  with another node if one ends. With `namespace`, only the blocks with messages of it, and only these messages.
   *  @throws ClientError if a node refuses the request, if none answers at the start, or if their answers cannot be
   *  read; `other-chain` if a node has another chain than the followed one. */
  stream(options: FollowOptions = {}): AsyncGenerator<FollowedBlock> {
    return followBlocks(this.#http, options)
  }

  /** The messages of a namespace in order, up to the latest block. Trusts the node; `VerifiedClient.namespace` proves that
   *  none is missing. To continue later, pass the last one's `${height}/${index + 1}` as `from`.
   *  @throws ClientError; status 410 if the node has pruned the start. */
  read(
    namespace: string,
    options: ReadOptions & { readonly signal?: AbortSignal } = {},
  ): AsyncGenerator<LogMessage, void> {
    return readLog(this.#http, namespace, options)
  }

  /** One page of `read`, by default of at most 100 messages. */
  readPage(namespace: string, options: ReadOptions = {}): Promise<LogPage> {
    return readPage(this.#http, namespace, options)
  }

  /** One page of the namespaces in the blocks that the node retains, with their message counts. */
  namespaces(query: NamespaceQuery = {}): Promise<NamespaceList> {
    return listNamespaces(this.#http, query)
  }

  /** Messages that wait on the node, oldest first. */
  async pool(limit: number): Promise<PoolReply> {
    return poolFromJson(await this.#get<PoolJson>(`/v1/pool?limit=${limitText(limit)}`, 'messages'))
  }

  /** State of a message; undefined if no node knows it. With eras a message can stand in several blocks: the place is the
   *  newest one, or that in the block at `height`; undefined if this block does not have it. With `withData` the state of a
   *  final message also has its data and other fields. */
  async message(
    id: string,
    { height, withData = false }: { readonly height?: number | undefined; readonly withData?: boolean } = {},
  ): Promise<(MessageState & Partial<LogMessage>) | undefined> {
    if (height === undefined && !withData) return this.#message(id, 0)
    const query = [...(height === undefined ? [] : [`height=${height}`]), ...(withData ? ['data=true'] : [])]
    const reply = await requestJson(this.#http, {
      path: `/v1/messages/${id}?${query.join('&')}`,
      isElsewhereAsked: true,
    })
    if (reply.status === 404) return undefined
    const { data, ...state } = bodyOf<MessageState & { readonly data?: string }>(reply, 'state')
    const lacksData = withData && state.state === 'final' && data === undefined
    if (!lacksData && state.height === (height ?? state.height))
      return data === undefined ? state : { ...state, data: fromBase64(data) }
    const { node, status } = reply
    throw new ClientError(
      'bad-reply',
      `${node} is too old to ${lacksData ? "return a message's data" : 'look for a message in one block'}`,
      {
        node,
        status,
      },
    )
  }

  /** Proof of a final message's place, which verifies with the genesis file alone; undefined if the message is not final. With `withTrie` it
   *  also proves that the latest trie has the message's data. With `height` it proves the place in that block, and not
   *  the newest. `VerifiedClient` verifies such proofs. */
  proof(id: string, options: MessageProofOptions = {}): Promise<unknown> {
    return this.#getProof({ path: messageProofPath(id, options) })
  }

  /** Proof of all messages of a namespace in consecutive blocks. It may end before `limit` blocks. Undefined if block
   *  `from` is not final. */
  namespaceProof(
    namespace: string,
    range: { readonly from: number; readonly limit?: number },
  ): Promise<unknown> {
    return this.#getProof(namespacePaths(namespace, range))
  }

  /** Proof that the trie has a key (hex), or that it does not, after a given block or the latest. */
  trieProof(key: string, { height }: { readonly height?: number } = {}): Promise<unknown> {
    return this.#getProof({
      path: `/v1/trie/${key}/proof${height === undefined ? '' : `?height=${height}`}`,
    })
  }

  /** Proof that the blocks from `from` on have the data of a key (hex), or that they do not. Use it where a chain is too
   *  long for one proof of absence. It may end before `to`. */
  trieRangeProof(key: string, range: TrieRange): Promise<unknown> {
    return this.#getProof({ path: trieRangePath(key, range) })
  }

  /** Consecutive headers from `from` on, with the finalization of the last. Undefined if block `from` is not final. */
  headerChain(range: { readonly from: number; readonly limit?: number }): Promise<unknown> {
    return this.#getProof({ path: headersPath(range) })
  }

  /** Proofs that validators signed contradicting statements, one for each such validator. */
  async evidence(): Promise<readonly { readonly validator: number; readonly proof: unknown }[]> {
    const reply = await this.#get<{ evidence: { validator: number; proof: unknown }[] }>(
      '/v1/evidence',
      'evidence',
    )
    const links = this.#withSets && reply.evidence.length > 0 ? await this.#linksUpTo(Infinity) : []
    return reply.evidence.map(({ validator, proof }) => ({ validator, proof: withLinks(proof, links) }))
  }

  /** The validators of a height, at most two above the last final block; by default the next one. Undefined if the node
   *  is not that far. */
  async validators({ height }: { readonly height?: number } = {}): Promise<ValidatorsReply | undefined> {
    const path = `/v1/validators${height === undefined ? '' : `?height=${height}`}`
    const reply = await requestJson(this.#http, { path, isElsewhereAsked: true })
    return reply.status === 404 ? undefined : bodyOf<ValidatorsReply>(reply, 'validators')
  }

  /** Signatures of validators for contracts on Ethereum that a block is final; undefined if it is not. `diseq/ethereum`
   *  makes calls of them. */
  async attestations(height: number): Promise<AttestationsReply | undefined> {
    const reply = await requestJson(this.#http, {
      path: `/v1/attestations/${height}`,
      isElsewhereAsked: true,
    })
    return reply.status === 404 ? undefined : bodyOf<AttestationsReply>(reply, 'attestations')
  }

  /** Signatures of validators for contracts on Ethereum over all messages of a namespace in the blocks from `from` on. The
   *  range may end before `to`. Undefined if block `from` is not final. */
  async rangeAttestations(
    namespace: string,
    { from, to }: { readonly from: number; readonly to?: number | undefined },
  ): Promise<RangeAttestationsReply | undefined> {
    const end = to === undefined ? '' : `&to=${to}`
    const path = `/v1/attestations?namespace=${encodeURIComponent(namespace)}&from=${from}${end}`
    const reply = await requestJson(this.#http, { path, isElsewhereAsked: true })
    return reply.status === 404 ? undefined : bodyOf<RangeAttestationsReply>(reply, 'attestations')
  }

  /** Signed lists above the height `after`, by which contracts on Ethereum follow the validators. */
  attesters({ after = 0 }: { readonly after?: number } = {}): Promise<AttestersReply> {
    return this.#get(`/v1/attesters?after=${after}`, 'changes')
  }

  /** Proof of all changes of the validators in blocks above `after`, as the node sent it; undefined if there are none. A
   *  verifier needs it for proofs that do not carry these changes (`verifySets`). */
  setChain({ after = 0 }: { readonly after?: number } = {}): Promise<unknown> {
    return this.#getIfThere({ path: setsPath(after) })
  }

  /** The node's genesis file. Trust has to come from elsewhere, because a node could invent one. */
  genesis(): Promise<unknown> {
    return this.#get('/v1/genesis', 'chainId')
  }

  /** Resolves when a message is final, or can no longer be. One that this client sent is resent if its node dropped it.
   *  @throws ClientError `timeout`, or if no node knows the message. */
  async wait(id: string, { timeoutMs = 60_000 } = {}): Promise<MessageState> {
    const deadline = this.#http.now() + demandDuration('timeoutMs', timeoutMs)
    const node = this.#http.nodes[0] ?? ''
    // Each node in turn, because one may be cut off from the validators.
    let startAt = 0
    const watch = watchdog(this.#http, { rescue: this.#outbox.rescueOf(id), deadline })
    const state = await askUntil(this.#http, { deadline, hasAnswered: false }, async () => {
      const found = await this.#message(id, startAt++)
      if (found !== undefined && found.state !== 'pending') return found
      if (await watch([id as MessageId], found === undefined)) return undefined
      throw new ClientError('refused', `${this.#http.nodes.join(', ')}: message ${id} not found`, { node })
    })
    if (state !== undefined) return state
    throw new ClientError('timeout', `message ${id} is not final yet`, { node, ids: [id as MessageId] })
  }

  /** Sends up to 10,000 messages in one request, all or none of them. Resolves when they are on the node's disk. Waits
   *  while the node is full. Returns one state for each message, in order. Messages of one namespace become final in this
   *  order, and after those of calls that resolved before this one began.
   *  @throws ClientError; with `ids` if a node has the messages but the wait for their blocks failed. */
  async send(
    messages: readonly OutgoingMessage[] | OutgoingMessage,
    options: SendOptions = {},
  ): Promise<readonly MessageState[]> {
    const { waitTimeoutMs = Infinity, onAccepted } = options
    const { isFinalAwaited, isGroup } = flagsOf(options)
    const timeoutMs = demandDuration('waitTimeoutMs', waitTimeoutMs)
    const { answer, node, rescue, onSettled } = await this.#outbox.send(
      listOf(messages),
      { isGroup },
      acknowledgementOf,
    )
    onAccepted?.()
    const { ids, duplicates } = answer
    let states: readonly MessageState[]
    if (isFinalAwaited) {
      states = await untilFinal(this.#http, ids, { node, timeoutMs, rescue })
      onSettled()
    } else states = ids.map((id) => ({ id, state: 'pending' }))
    return states.map((state, at) => (duplicates.has(at) ? { ...state, isDuplicate: true } : state))
  }

  /** Sends a stream of groups in their order; several may share a request. Yields the states of each group, as soon as that
   *  group and all before it are accepted. @throws ClientError of the first group that fails; no later one is sent after
   *  a group that no node accepted, unless the client has `isSpread`. */
  sendMany(
    groups: AsyncIterable<readonly OutgoingMessage[]> | Iterable<readonly OutgoingMessage[]>,
    options: SendOptions = {},
  ): AsyncGenerator<readonly MessageState[]> {
    return sendMany(this, groups, { isSpread: this.#outbox.isSpread, options })
  }

  async #message(id: string, startAt: number): Promise<MessageState | undefined> {
    const reply = await requestJson(this.#http, {
      path: `/v1/messages/${id}`,
      isElsewhereAsked: true,
      startAt,
    })
    return reply.status === 404 ? undefined : bodyOf<MessageState>(reply, 'state')
  }

  async #get<T>(path: string, field: string): Promise<T> {
    return bodyOf<T>(await requestJson(this.#http, { path }), field)
  }

  async #getProof(paths: Paths): Promise<unknown> {
    const reply = await requestJson(this.#http, { ...paths, isElsewhereAsked: true })
    if (reply.status === 404) return undefined
    const proof = bodyOf<object>(reply)
    const header = this.#withSets ? newestHeaderOf(proof) : undefined
    if (header === undefined) return proof
    const key = `${reply.genesisHash} ${header.validatorsHash}`
    if (this.#lastLinks?.key === key) return withLinks(proof, this.#lastLinks.links)
    const links = await this.#linksUpTo(header.height, reply.node)
    this.#lastLinks = { key, links }
    return withLinks(proof, links)
  }

  /** @param node one that has the block of this height. */
  #linksUpTo(height: number, node?: string): Promise<readonly SetLinkJson[]> {
    const http = node === undefined ? this.#http : { ...this.#http, nodes: [node] }
    return linksUpTo(height, async (after) => {
      try {
        return (await requestJson(http, { path: setsPath(after) })).body
      } catch (error) {
        // A node without this route knows no changes of validators.
        if (error instanceof ClientError && error.status === 404) return undefined
        throw error
      }
    })
  }

  async #getIfThere(paths: Paths): Promise<unknown> {
    const reply = await requestJson(this.#http, { ...paths, isElsewhereAsked: true })
    return reply.status === 404 ? undefined : bodyOf<object>(reply)
  }
}

function acknowledgementOf(reply: Reply, isRepeated: boolean) {
  const { ids, duplicates = [] } = bodyOf<{ ids: MessageId[]; duplicates?: number[] }>(reply, 'ids')
  return { ids, duplicates: duplicatesOf(ids, isRepeated ? [] : duplicates) }
}
