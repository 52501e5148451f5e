// A verifying client that trusts no node. Every response is a proof, verified against the user's genesis file. If a
// node's proof is invalid, the client fails over to the next node.
import { messageIdOf } from '../codec/index.ts'
import {
  dataKey,
  type ProvenHeaders,
  type ProvenKey,
  type ProvenMessage,
  type ProvenNamespace,
  type ProvenReceipt,
  type Trust,
  verifyFinality,
  verifyReceipt,
  verifyTrie,
} from '../proofs/index.ts'
import type { MessageId } from '../types/index.ts'
import { requireDuration } from './core/durations.ts'
import { ClientError, isPruned, requireChain, worstOf } from './core/errors.ts'
import type { Reply } from './core/exchange.ts'
import { firstAnswer, unlessFrozen } from './core/failover.ts'
import {
  type Answer,
  type BlockRange,
  type Check,
  fetchHeaders,
  fetchNamespace,
  fetchProof,
  isBare,
  notBare,
  type OfBlock,
} from './verifying/fetch-proof.ts'
import { type ProvenGroup, verifyGroup } from './verifying/group.ts'
import {
  type ClientOptions,
  type HttpOptions,
  httpOptionsOf,
  type OneNode,
  requestJson,
} from './core/requests.ts'
import { KnownSets } from './verifying/known-sets.ts'
import { askAll } from './reading/latest.ts'
import { Outbox } from './writing/outbox.ts'
import { type MessageProofOptions, messageProofPath, type Paths } from './json/paths.ts'
import { checkMessage, duplicatesOf, type NodeStatus, type OutgoingMessage } from './json/replies.ts'
import { signedLifeBlocks } from './signing/sender-verdict.ts'
import { jsonOf, listOf } from './writing/submission.ts'
import { askUntil, retryDuringRestart, watchdog } from './writing/finality.ts'

export interface VerifiedClientOptions extends ClientOptions {
  /** The result of `trustGenesis` for the network's genesis file, which must come from a source other than these
   *  nodes. */
  readonly trust: Trust
}

export interface VerifiedRange extends BlockRange {
  /** Queries only this node. */
  readonly node?: string
}

export interface ReceiptReply extends ProvenReceipt {
  /** Indexes of messages that were deduplicated, because an identical one came earlier in the call or was sent
   *  before. */
  readonly duplicates?: readonly number[]
}

export class VerifiedClient {
  readonly #http: HttpOptions
  readonly #sets: KnownSets
  readonly #outbox: Outbox
  readonly #withSets: boolean
  /** Index of the node that `expiry` tries first. */
  #expiryAt = 0

  constructor({ trust, ...options }: VerifiedClientOptions) {
    this.#http = httpOptionsOf(options)
    this.#sets = new KnownSets(trust)
    this.#outbox = new Outbox(this.#http, options)
    this.#withSets = options.withSets !== false
  }

  /** The trusted genesis file and the validator sets proven since. */
  get trust(): Trust {
    return this.#sets.trust
  }

  /** URLs of the configured nodes. */
  get nodes(): readonly string[] {
    return this.#http.nodes
  }

  /** A final message's verified position; undefined if no node has it as final. With eras a message can appear in
   *  several blocks: `height` selects one, and the result is undefined if no node proves it there. */
  message(id: string, options: MessageProofOptions = {}): Promise<Answer<ProvenMessage> | undefined> {
    const { height } = options
    return this.#ask<ProvenMessage>({ path: messageProofPath(id, options) }, (proof) => {
      const verdict = verifyFinality({ trust: this.trust, proof, id })
      if (!verdict.ok || height === undefined || verdict.block.header.height === height) return verdict
      return { ok: false, reason: 'other-block', detail: `it is for block ${verdict.block.header.height}` }
    })
  }

  /** Verifies that the messages `ids` are adjacent and in this order in one final block, as a group's are; undefined if
   *  no node has all of them as final. `height` selects the block, which is necessary if all were resent in later eras.
   *  @throws ClientError if they are final at other positions. */
  async group(
    ids: readonly string[],
    { height }: { readonly height?: number | undefined } = {},
  ): Promise<ProvenGroup | undefined> {
    const found: Answer<ProvenMessage>[] = []
    for (const id of ids) {
      const proven = await this.message(id, { height })
      if (proven === undefined) return undefined
      found.push(proven)
    }
    // With eras, some of the messages may have been sequenced again in a later era, and a proof is by default for the
    // latest position. So all proofs are taken from the oldest block found.
    const oldest = Math.min(...found.map(({ block }) => block.header.height))
    const proofs: unknown[] = []
    for (const { id, block, proof } of found)
      proofs.push(block.header.height === oldest ? proof : ((await this.#proofAt(id, oldest)) ?? proof))
    const verdict = verifyGroup({ trust: this.trust, proofs, ids })
    if (verdict.ok) return verdict
    throw new ClientError('bad-proof', `these messages are not adjacent: ${verdict.detail}`, {
      node: this.nodes[0] ?? '',
    })
  }

  /** Resolves with the proof of a message's position once it is final. If this client sent it and another node has not
   *  seen it after 5 s, it is resent.
   *  @throws ClientError `timeout` */
  async wait(id: string, { timeoutMs = 60_000, withTrie = false } = {}): Promise<Answer<ProvenMessage>> {
    const deadline = this.#http.now() + requireDuration('timeoutMs', timeoutMs)
    const watch = watchdog(this.#http, { resendHook: this.#outbox.resendHookOf(id), deadline })
    const ask = async () => {
      const found = await this.message(id, { withTrie })
      if (found === undefined) await watch([id as MessageId], false)
      return found
    }
    const proven = await askUntil(this.#http, { deadline, hasAnswered: false }, ask)
    if (proven !== undefined) return proven
    throw new ClientError('timeout', `message ${id} is not proven final yet`, {
      node: this.nodes[0] ?? '',
      ids: [id as MessageId],
    })
  }

  /** A namespace's complete contents in one or more consecutive blocks starting at `from`; undefined if that block is
   *  not final yet. */
  async namespace(namespace: string, range: VerifiedRange): Promise<Answer<ProvenNamespace> | undefined> {
    return this.#first((http) => fetchNamespace(http, this.#sets, namespace, range), range.node)
  }

  /** Whether data is in the trie of a final header: the latest, or the one at `height`, which may be up to 64 blocks
   *  older. `block.header.stateHeight` is the block after which the trie had this state. Absence is proven by the node
   *  that is furthest ahead. */
  async data(
    data: Uint8Array,
    { height }: { readonly height?: number } = {},
  ): Promise<Answer<ProvenKey> | undefined> {
    const key = dataKey(data)
    const path = `/v1/trie/${key}/proof${height === undefined ? '' : `?height=${height}`}`
    const ask = (http: OneNode) =>
      fetchProof(http, this.#sets, { path }, (proof) => verifyTrie({ trust: this.trust, proof, key, height }))
    const first = await this.#first(ask)
    if (first === undefined || first.data !== undefined || height !== undefined) return first
    const { answers } = await askAll(this.#http, async (http) =>
      http.node === first.servedBy ? first : ask(http),
    )
    const heightOf = (answer: OfBlock | undefined) => answer?.block.header.height ?? 0
    const [newest] = answers.toSorted((a, b) => heightOf(b) - heightOf(a))
    return newest === undefined || heightOf(newest) <= heightOf(first) ? first : this.#completed(newest)
  }

  /** One or more final headers starting at `from`; undefined if that block is not final yet. */
  async headers(range: VerifiedRange): Promise<Answer<ProvenHeaders> | undefined> {
    return this.#first((http) => fetchHeaders(http, this.#sets, range), range.node)
  }

  /** An `expiresAt` for a signed message: 4,096 above a proven final height. The proof stops a node from inflating the
   *  height, holding the message back and having it sequenced much later.
   *  @throws ClientError if no node proves its height. */
  async expiry(): Promise<number> {
    const heights: number[] = []
    const ask = async (http: OneNode): Promise<string | undefined> => {
      const { node } = http
      const { body } = await requestJson(http, { path: '/v1/status' })
      const { genesisHash, finalHeight: from = -1, isReady } = (body ?? {}) as Partial<NodeStatus>
      requireChain(node, genesisHash, this.trust.genesis.hash)
      const proven = from > 0 ? await fetchHeaders(http, this.#sets, { from }) : undefined
      if (proven === undefined && from !== 0)
        throw new ClientError('bad-proof', `${node} cannot prove the final height that it reports`, { node })
      heights.push(proven?.block.header.height ?? 0)
      // A node that is catching up may lag by more than a message's lifetime, so its height could yield an expiry that
      // has already passed. Ask the next node too.
      return isReady === true ? node : undefined
    }
    await retryDuringRestart(this.#http, async () => {
      const { answer, errors } = await firstAnswer(this.#http, ask, { startAt: this.#expiryAt })
      if (heights.length === 0) throw worstOf(errors)
      if (answer !== undefined) this.#expiryAt = this.nodes.indexOf(answer)
    })
    return Math.max(...heights) + signedLifeBlocks / 2
  }

  /** Fetches the validator set changes that its nodes can prove, and resolves with the updated `trust`. Nodes that fail
   *  are skipped. */
  async updateTrust(): Promise<Trust> {
    await Promise.allSettled(
      this.nodes.map((node) => unlessFrozen(this.#http, node, (http) => this.#sets.learn(http))),
    )
    return this.trust
  }

  /** Sends messages and returns the first valid signed receipt for exactly these messages. `validator` is the node's
   *  validator index, or undefined for a follower. Each call is one request, and follows the calls that have resolved.
   *  @throws ClientError from the last node, if none returns a receipt. */
  async send(messages: readonly OutgoingMessage[] | OutgoingMessage): Promise<Answer<ReceiptReply>> {
    const list = listOf(messages)
    const { sha256 } = this.trust
    const ids = list.map((message) => idOf(message, sha256))
    const read = (reply: Reply, isRepeated: boolean) => this.#receiptOf(reply, { ids, isRepeated })
    const submission = { json: jsonOf(list), isGroup: false, withReceipt: true }
    const namespaces = list.map(({ namespace }) => namespace ?? undefined)
    return (await this.#outbox.send(submission, namespaces, read)).answer
  }

  /** The proof that a message is in the block at `height`. Undefined if no node proves that, or if the nodes are too
   *  old to support lookup by height. */
  async #proofAt(id: string, height: number): Promise<unknown> {
    try {
      return (await this.message(id, { height }))?.proof
    } catch (error) {
      if (error instanceof ClientError && error.status === 400) return undefined
      throw error
    }
  }

  #receiptOf(
    { node, body }: Reply,
    { ids, isRepeated }: { readonly ids: readonly string[]; readonly isRepeated: boolean },
  ): Answer<ReceiptReply> {
    const { receipt, duplicates = [] } = (body ?? {}) as {
      receipt?: unknown
      duplicates?: readonly number[]
    }
    const verdict = isBare(receipt) ? verifyReceipt({ trust: this.trust, receipt }) : notBare
    if (!verdict.ok) throw refused(node, `${verdict.reason} ${verdict.detail}`)
    const isOfThese = verdict.ids.length === ids.length && verdict.ids.every((id, at) => id === ids[at])
    if (!isOfThese) throw refused(node, 'it is for other messages')
    const answer = { ...verdict, servedBy: node, proof: receipt }
    const indexes = duplicatesOf(verdict.ids, isRepeated || !Array.isArray(duplicates) ? [] : duplicates)
    return indexes.size === 0 ? answer : { ...answer, duplicates: [...indexes].sort((a, b) => a - b) }
  }

  #ask<T extends OfBlock>(paths: Paths, check: Check<T>): Promise<Answer<T> | undefined> {
    return this.#first((http) => fetchProof(http, this.#sets, paths, check))
  }

  /** The first answer, skipping nodes that fail or send invalid proofs. Undefined only after trying all nodes.
   *  @throws ClientError from a failed node, if none gave an answer. */
  async #first<T>(
    ask: (http: OneNode) => Promise<Answer<T> | undefined>,
    only?: string,
  ): Promise<Answer<T> | undefined> {
    const nodes = only === undefined ? this.nodes : [only]
    const { answer, errors, hasNothing } = await firstAnswer({ ...this.#http, nodes }, ask)
    if (answer !== undefined) return this.#completed(answer)
    // If a node has pruned the block, it exists, although another node does not have it yet.
    const failure = hasNothing ? errors.find(isPruned) : worstOf(errors)
    if (failure === undefined) return undefined
    throw failure
  }

  #completed<T>(answer: Answer<T>): Answer<T> {
    return this.#withSets ? { ...answer, proof: this.#sets.attachTo(answer.proof) } : answer
  }
}

/** @throws TypeError, RangeError for an invalid message. */
function idOf(message: OutgoingMessage, sha256: Trust['sha256']): MessageId {
  checkMessage(message)
  const timestamp = message.timestamp ?? 0
  if (timestamp >>> 0 !== timestamp)
    throw new RangeError(`timestamp: expected a 32-bit nonce (an integer below 2³²), got ${timestamp}`)
  return messageIdOf({ ...message, timestamp }, sha256)
}

function refused(node: string, why: string): ClientError {
  return new ClientError('bad-proof', `${node} sent an invalid receipt: ${why}`, { node })
}
