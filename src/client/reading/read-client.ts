// The part of `Client` that reads. The explorer uses it alone, which keeps the sender out of its bundle.
import { fromBase64 } from '../../core/codec/index.ts'
import { linksUpTo, newestHeaderOf, withLinks } from '../../proofs/attach-sets.ts'
import type { SetLinkJson } from '../../proofs/index.ts'
import { selectionOf, textsOf } from '../../proofs/selection.ts'
import type {
  AccountReply,
  AttestationsReply,
  AttestersReply,
  LogMessage,
  LogPage,
  NamespaceList,
  RangeAttestationsReply,
  Usage,
} from '../../core/types/index.ts'
import { ClientError } from '../transport/errors.ts'
import { bodyOf, type Reply } from '../transport/exchange.ts'
import { guarded } from '../transport/iteration.ts'
import { nameOf, unescapePatterns } from '../transport/names.ts'
import { checkCall, requireKnownOptions } from '../transport/option-names.ts'
import {
  type CallContext,
  type ClientOptions,
  callContextOf,
  clientOptionNames,
  forNode,
} from '../transport/options.ts'
import { requestJson } from '../transport/requests.ts'
import { type Cancellable, withSignal } from '../transport/retries.ts'
import { askAll } from '../transport/survey.ts'
import {
  headersPath,
  limitText,
  type MessageProofOptions,
  messageProofPath,
  namespacePaths,
  type Paths,
  type SpanRange,
  selectionPaths,
  setsPath,
  spansPath,
  type TrieRange,
  trieRangePath,
} from '../json/paths.ts'
import {
  type BlockJson,
  type BlockReply,
  blockFromJson,
  type FollowedBlock,
  type MessageState,
  type NodeStatus,
  type PeerReply,
  type PoolJson,
  type PoolReply,
  poolFromJson,
  type ValidatorsReply,
} from '../json/replies.ts'
import { readAttesters, readRange } from './attesting.ts'
import { Coverage } from './coverage.ts'
import { lookUpInChain, reportOf } from './latest.ts'
import { listNamespaces, type NamespaceQuery, type ReadOptions, readLog, readPage } from './namespace-log.ts'
import { followBlocks } from './stream.ts'
import type { FollowOptions } from './stream-options.ts'
import { readUsage, type UsageOptions } from './usage.ts'

const contexts = new WeakMap<ReadClient, CallContext>()

/** The nodes of a client, and what it knows about them. */
export function contextOf(client: ReadClient): CallContext {
  return contexts.get(client) as CallContext
}

export class ReadClient {
  readonly #context: CallContext
  readonly #withSets: boolean
  /** Cache of the last proof's validator set links, keyed by the hash of its validator set. */
  #lastLinks: { readonly key: string; readonly links: readonly SetLinkJson[] } | undefined

  constructor(options: ClientOptions) {
    requireKnownOptions('Client', options, clientOptionNames)
    this.#context = callContextOf(options)
    contexts.set(this, this.#context)
    this.#withSets = options.withSets !== false
  }

  /** Number of configured nodes. */
  get nodeCount(): number {
    return this.#context.nodes.length
  }

  /** A node's status: its chain, its height, and whether it is signing. */
  async status(call?: Cancellable): Promise<NodeStatus> {
    return this.#get<NodeStatus>('/v1/status', 'finalHeight', checkCall('status', call))
  }

  /** A node's connected peers. */
  async peers(call?: Cancellable): Promise<readonly PeerReply[]> {
    return (
      await this.#get<{ readonly peers: readonly PeerReply[] }>(
        '/v1/peers',
        'peers',
        checkCall('peers', call),
      )
    ).peers
  }

  /** The final block at a height, or the latest that any node has; undefined if there is none yet.
   *  @throws ClientError; for the latest block, `busy` if several nodes are all still catching up after `catchUpTimeoutMs`. */
  async block(height: number | 'latest', call?: Cancellable): Promise<BlockReply | undefined> {
    checkCall('block', call)
    const path = `/v1/blocks/${height}`
    const reply = await (height === 'latest'
      ? this.#getLatest({ path }, (body) => (body as Partial<BlockJson>).height, call)
      : this.#find({ path }, call))
    return reply.status === 404 ? undefined : blockFromJson(bodyOf<BlockJson>(reply, 'messages'))
  }

  /** Yields every final block from `from` (default: the next one), exactly once and in order, until `signal` aborts.
   *  Fails over to another node if the connection ends or the node freezes. With `namespace`, yields only that
   *  namespace's messages and skips blocks without any.
   *  @throws ClientError if a node refuses the request, none is reachable at the start, or their responses are
   *  malformed; `other-chain` if the nodes are on a different chain; `aborted` if `signal` aborts before `to`. RangeError for an invalid option. */
  stream(options: FollowOptions = {}): AsyncGenerator<FollowedBlock> {
    return guarded(followBlocks(this.#context, options))
  }

  /** Yields a namespace's messages in order, up to the latest block that any node has. Trusts the nodes; `consume` proves
   *  completeness. To resume later, pass the last message's `${height}/${index + 1}` as `from`.
   *  @throws ClientError; status 410 if every node has pruned the start, `busy` if none reaches the end of the range,
   *  `aborted` if `signal` aborts before that. */
  read(
    namespace: string,
    options: ReadOptions & { readonly signal?: AbortSignal } = {},
  ): AsyncGenerator<LogMessage, void> {
    return guarded(readLog(this.#context, namespace, options))
  }

  /** One page of `read`, with at most 100 messages by default. */
  async readPage(namespace: string, options: ReadOptions & Cancellable = {}): Promise<LogPage> {
    return readPage(withSignal(this.#context, options), namespace, options)
  }

  /** One page of the namespaces in the blocks that the nodes retain, with their message counts. */
  async namespaces(query: NamespaceQuery & Cancellable = {}): Promise<NamespaceList> {
    checkCall('namespaces', query, 'prefix', 'after', 'limit')
    return listNamespaces(withSignal(this.#context, query), query)
  }

  /** The messages and bytes that namespaces added to the chain in a period, from the node that has most of it. Check
   *  `isOpen` before you bill them.
   *  @throws ClientError with status 410 if every node has pruned the start of the period; `busy` if the block after the
   *  period is dated more than a minute in the future. */
  usage(options: UsageOptions & Cancellable = {}): Promise<Usage> {
    return readUsage(withSignal(this.#context, options), options)
  }

  /** The namespaces of the token's account, and its quota and balance on the first node that answers. */
  async account(call?: Cancellable): Promise<AccountReply> {
    return this.#get<AccountReply>('/v1/account', 'read', checkCall('account', call))
  }

  /** A node's pending messages, oldest first. */
  async pool(limit: number, call?: Cancellable): Promise<PoolReply> {
    checkCall('pool', call)
    return poolFromJson(await this.#get<PoolJson>(`/v1/pool?limit=${limitText(limit)}`, 'messages', call))
  }

  /** A message's state; undefined if no node knows it. With eras a message can appear in several blocks: the position
   *  is the latest one, or the one in block `height` (undefined if that block does not contain it). With `withData`, a
   *  final message's state also includes its data and other fields.
   *  @throws as `proof` */
  async message(
    id: string,
    options: { readonly height?: number | undefined; readonly withData?: boolean } & Cancellable = {},
  ): Promise<(MessageState & Partial<LogMessage>) | undefined> {
    const { height, withData = false, signal } = checkCall('message', options, 'height', 'withData')
    const query = [...(height === undefined ? [] : [`height=${height}`]), ...(withData ? ['data=true'] : [])]
    const reply = await this.#getState(
      `/v1/messages/${id}${query.length === 0 ? '' : `?${query.join('&')}`}`,
      { signal },
    )
    if (reply.status === 404) return undefined
    const { data, ...state } = bodyOf<MessageState & { readonly data?: string }>(reply, 'state')
    const lacksData = withData && state.state === 'final' && data === undefined
    if (!lacksData && state.height === (height ?? state.height))
      return data === undefined ? state : { ...state, data: fromBase64(data) }
    const { node, status } = reply
    throw new ClientError(
      'bad-reply',
      `${node} is too old to ${lacksData ? "return a message's data" : 'look up a message in a specific block'}`,
      {
        node,
        status,
      },
    )
  }

  /** Proof of a final message's position, verifiable with only the genesis file; undefined if the message is not final.
   *  With `withTrie` it also proves that the latest trie contains the message's data. With `height` it proves the
   *  position in that block instead of the latest. `VerifiedClient` verifies such proofs.
   *  @throws ClientError `busy` if the nodes lack it and are still catching up after `catchUpTimeoutMs`. */
  async proof(id: string, options: MessageProofOptions & Cancellable = {}): Promise<unknown> {
    checkCall('proof', options, 'withTrie', 'height')
    return this.#proofIn(await this.#findInChain(messageProofPath(id, options), options), options)
  }

  /** Proof of a namespace's complete contents in consecutive blocks; it may cover fewer than `limit`. Undefined if
   *  block `from` is not final. */
  async namespaceProof(
    namespace: string,
    range: { readonly from: number; readonly limit?: number } & Cancellable,
  ): Promise<unknown> {
    checkCall('namespaceProof', range, 'from', 'limit')
    return this.#getProof(namespacePaths(nameOf(namespace), range), range)
  }

  /** Like `namespaceProof`, but jumps over blocks where the chain has protocol 4. It ends at `to` or earlier, and only
   *  `verifySpans` accepts it. */
  async spanProof(namespace: string, range: SpanRange & Cancellable): Promise<unknown> {
    checkCall('spanProof', range, 'from', 'to')
    return this.#getProof({ path: spansPath(nameOf(namespace), range) }, range)
  }

  /** Like `spanProof`, for up to 32 names, in which a final `*` matches any rest. Only `verifySelection` accepts it.
   *  @throws RangeError for an invalid list. */
  async selectionProof(namespaces: readonly string[], range: SpanRange & Cancellable): Promise<unknown> {
    checkCall('selectionProof', range, 'from', 'to')
    return this.#getProof(selectionPaths(textsOf(selectionOf(unescapePatterns(namespaces))), range), range)
  }

  /** Proof that a key (hex) is present in or absent from the trie, after a given block or the latest. */
  async trieProof(key: string, options: { readonly height?: number } & Cancellable = {}): Promise<unknown> {
    const { height } = checkCall('trieProof', options, 'height')
    return this.#getTrieProof(
      `/v1/trie/${key}/proof${height === undefined ? '' : `?height=${height}`}`,
      options,
    )
  }

  /** Proof that a key's data (the key in hex) is present in or absent from the blocks starting at `from`. Use it when a
   *  chain is too long for one absence proof. It may end before `to`. */
  async trieRangeProof(key: string, range: TrieRange & Cancellable): Promise<unknown> {
    checkCall('trieRangeProof', range, 'from', 'to', 'height')
    return this.#getTrieProof(trieRangePath(key, range), range)
  }

  /** Consecutive headers starting at `from`, with the last one's finalization. Undefined if block `from` is not
   *  final. */
  async headerChain(
    range: { readonly from: number; readonly limit?: number } & Cancellable,
  ): Promise<unknown> {
    return this.#getProof({ path: headersPath(range) }, checkCall('headerChain', range, 'from', 'limit'))
  }

  /** Evidence of double-signing: one proof per offending validator.
   *  @throws as `proof` */
  async evidence(
    call?: Cancellable,
  ): Promise<readonly { readonly validator: number; readonly proof: unknown }[]> {
    checkCall('evidence', call)
    const evidenceIn = (reply: Reply) =>
      bodyOf<{ evidence: { validator: number; proof: unknown }[] }>(reply, 'evidence').evidence
    const evidence = evidenceIn(
      await this.#findInChain('/v1/evidence', call, (reply) => evidenceIn(reply).length === 0),
    )
    const links =
      this.#withSets && evidence.length > 0 ? await linksOf(withSignal(this.#context, call), Infinity) : []
    return evidence.map(({ validator, proof }) => ({ validator, proof: withLinks(proof, links) }))
  }

  /** The validator set at a height, at most two above the latest final block (default: the next height). Undefined if
   *  the node has not reached it. */
  async validators(
    options: { readonly height?: number } & Cancellable = {},
  ): Promise<ValidatorsReply | undefined> {
    const { height, signal } = checkCall('validators', options, 'height')
    const path = `/v1/validators${height === undefined ? '' : `?height=${height}`}`
    return this.#getIfThere({ path }, 'validators', { signal })
  }

  /** Validators' attestations that a block is final, for Ethereum contracts; undefined if it is not final.
   *  `diseq/ethereum` turns them into calldata. */
  async attestations(height: number, call?: Cancellable): Promise<AttestationsReply | undefined> {
    return this.#getIfThere(
      { path: `/v1/attestations/${height}` },
      'attestations',
      checkCall('attestations', call),
    )
  }

  /** Validators' attestations of a namespace's complete contents in the blocks starting at `from`, for Ethereum
   *  contracts. The range may end before `to`. Undefined if block `from` is not final.
   *  @throws ClientError `busy` if no node has that block, and the one that is furthest ahead is not ready. */
  async rangeAttestations(
    namespace: string,
    range: {
      readonly from: number
      readonly to?: number | undefined
      readonly isLong?: boolean
    } & Cancellable,
  ): Promise<RangeAttestationsReply | undefined> {
    const { from, to, isLong, signal } = checkCall('rangeAttestations', range, 'from', 'to', 'isLong')
    const end = to === undefined ? '' : `&to=${to}`
    const path = `/v1/attestations?namespace=${encodeURIComponent(namespace)}&from=${from}${end}${isLong ? '&long=true' : ''}`
    return readRange(withSignal(this.#context, { signal }), { path, from })
  }

  /** Signed attester lists above height `after`, with which Ethereum contracts track the validator set. The reply
   *  has `newest` only if a ready node has the latest block. */
  async attesters(options: { readonly after?: number } & Cancellable = {}): Promise<AttestersReply> {
    const { after = 0, signal } = checkCall('attesters', options, 'after')
    return (await readAttesters(withSignal(this.#context, { signal }), after)).page
  }

  /** Unverified proof of all validator set changes in blocks above `after`; undefined if there are none. Pass it to
   *  `verifySets` before verifying proofs that do not include these changes.
   *  @throws as `proof` */
  async setChain(options: { readonly after?: number } & Cancellable = {}): Promise<unknown> {
    const { after = 0, signal } = checkCall('setChain', options, 'after')
    const reply = await this.#findInChain(setsPath(after), { signal })
    return reply.status === 404 ? undefined : bodyOf(reply)
  }

  /** The node's genesis file. Do not trust it without an independent check: a node could forge one. */
  async genesis(call?: Cancellable): Promise<unknown> {
    return this.#get('/v1/genesis', 'chainId', checkCall('genesis', call))
  }

  async #get<T>(path: string, field: string, call: Cancellable | undefined): Promise<T> {
    return bodyOf<T>(await requestJson(withSignal(this.#context, call), { path }), field)
  }

  /** A 404 only if no node has it. */
  #find(paths: Paths, call: Cancellable | undefined): Promise<Reply> {
    return requestJson(withSignal(this.#context, call), { ...paths, isElsewhereAsked: true })
  }

  /** Like `#find`, for what any block may have. A negative response counts only once the nodes have caught up. */
  #findInChain(
    path: string,
    call: Cancellable | undefined,
    isNegative = (reply: Reply) => reply.status === 404,
  ): Promise<Reply> {
    return lookUpInChain(withSignal(this.#context, call), async (requireCaughtUp) => {
      const reply = await this.#find({ path }, call)
      if (isNegative(reply)) requireCaughtUp([reply])
      return reply
    })
  }

  async #getIfThere<T>(paths: Paths, field: string, call: Cancellable | undefined): Promise<T | undefined> {
    const reply = await this.#find(paths, call)
    return reply.status === 404 ? undefined : bodyOf<T>(reply, field)
  }

  /** A message that is pending or rejected at one node may be final at another. */
  async #getState(path: string, call: Cancellable): Promise<Reply> {
    const stateOf = ({ body }: Reply) => (body as Partial<MessageState> | null)?.state
    const reply = await this.#findInChain(path, call)
    if (reply.status === 404 || stateOf(reply) === 'final') return reply
    const { answers } = await askAll(withSignal(this.#context, call), async (context) =>
      context.node === reply.node ? reply : requestJson(context, { path }),
    )
    return answers.find((each) => stateOf(each) === 'final') ?? reply
  }

  /** A response about the latest block. It names that block, so the response of a single node is returned as it is.
   *  @param heightOf the block that a response's body is about. */
  #getLatest(
    paths: Paths,
    heightOf: (body: object) => number | undefined,
    call: Cancellable | undefined,
  ): Promise<Reply> {
    const all = withSignal(this.#context, call)
    if (this.nodeCount === 1) return requestJson(all, paths)
    return new Coverage(all).first(async (context) => {
      const answer = await requestJson(context, paths)
      // A 404 names no block, so it is as recent as the node.
      const height = await (answer.status === 404
        ? reportOf(context).then(
            (report) => report.height,
            () => 0,
          )
        : (heightOf(bodyOf<object>(answer)) ?? 0))
      return { answer, height, notReady: answer.notReady, ends: ['newest'] }
    })
  }

  async #getTrieProof(
    path: string,
    call: { readonly height?: number | undefined } & Cancellable,
  ): Promise<unknown> {
    if (call.height !== undefined) return this.#getProof({ path }, call)
    return this.#proofIn(
      await this.#getLatest({ path }, (proof) => newestHeaderOf(proof)?.height, call),
      call,
    )
  }

  async #getProof(paths: Paths, call: Cancellable): Promise<unknown> {
    return this.#proofIn(await this.#find(paths, call), call)
  }

  async #proofIn(reply: Reply, { signal }: Cancellable): Promise<unknown> {
    if (reply.status === 404) return undefined
    const proof = bodyOf<object>(reply)
    const header = this.#withSets ? newestHeaderOf(proof) : undefined
    if (header === undefined) return proof
    const key = header.validatorsHash
    if (this.#lastLinks?.key === key) return withLinks(proof, this.#lastLinks.links)
    const links = await linksOf(forNode(this.#context, reply.node, signal), header.height)
    this.#lastLinks = { key, links }
    return withLinks(proof, links)
  }
}

/** The validator set changes up to a height, from nodes that have that block. */
function linksOf(context: CallContext, height: number): Promise<readonly SetLinkJson[]> {
  return linksUpTo(height, async (after) => (await requestJson(context, { path: setsPath(after) })).body)
}
