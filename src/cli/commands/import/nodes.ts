// An import's access to the nodes, none of which it trusts.
import { abandonSends } from '../../../client/client.ts'
import { searchBlocks } from '../../../client/consumer/delivery.ts'
import { anchorOf, provenLatest } from '../../../client/consumer/heights.ts'
import { consume } from '../../../client/consumer/index.ts'
import { worstOf } from '../../../client/transport/errors.ts'
import { bodyOf } from '../../../client/transport/exchange.ts'
import { escapeName } from '../../../client/transport/names.ts'
import { type CallContext, callContextOf, type OneNode } from '../../../client/transport/options.ts'
import { requestJson } from '../../../client/transport/requests.ts'
import { retryDuringRestart } from '../../../client/transport/retries.ts'
import { askAll } from '../../../client/transport/survey.ts'
import {
  Client,
  ClientError,
  isPruned,
  type MessageSender,
  type MessageState,
  type OutgoingMessage,
  signMessage,
  VerifiedClient,
} from '../../../client/index.ts'
import { idOf } from '../../../client/json/outgoing.ts'
import { isReady, reportOf, Shortfall, untilCaughtUp } from '../../../client/reading/latest.ts'
import { sizeInBatch } from '../../../core/codec/index.ts'
import { senderTrustOf } from '../../../state/home/senders.ts'
import type { Trust } from '../../../proofs/index.ts'
import type { Message } from '../../../core/types/index.ts'
import { sinceKey } from '../../../client/writing/options.ts'
import { Failure } from '../../errors.ts'
import { groupsOf } from '../send/message-input.ts'
import type { Chain, Position, Range } from './ports.ts'
import type { BlockRef } from './state.ts'

interface Options {
  readonly nodes: readonly string[]
  readonly trust: Trust
  readonly namespace: string | undefined
  readonly sender: MessageSender | undefined
  readonly onOverQuota: (error: ClientError) => void
}

export class Nodes implements Chain {
  readonly #options: Options
  readonly #context: CallContext
  readonly #verified: VerifiedClient
  readonly #client: Client

  constructor(options: Options) {
    const reach = { nodes: options.nodes, trust: options.trust }
    this.#options = options
    this.#context = callContextOf(reach)
    this.#verified = new VerifiedClient({ ...reach, withSets: false })
    // Each row has a nonce of its own, so a repeat is the resend of an interrupted run.
    this.#client = new Client({ ...reach, repeatsAreRetries: true })
  }

  async messageOf(text: string, timestamp: number, expiresAt: number | undefined): Promise<OutgoingMessage> {
    const { namespace, sender, trust } = this.#options
    const message = { data: Buffer.from(text), timestamp, ...(namespace === undefined ? {} : { namespace }) }
    if (sender === undefined || expiresAt === undefined) return message
    return signMessage({
      trust: senderTrustOf(trust.genesis.hash),
      sender,
      message: { ...message, expiresAt },
    })
  }

  /** By how many bytes a message exceeds the limit of the latest block that has been read. */
  excessBytesOf(message: OutgoingMessage): number {
    const set = this.#verified.trust.sets.at(-1)?.set
    const stored = { ...message, ...(set?.eraBlocks ? { lastHeight: 1 } : {}) } as Message
    return sizeInBatch(stored) - (set?.limits.maxMessageBytes ?? Infinity)
  }

  async latest(known: BlockRef): Promise<BlockRef> {
    const latest = await this.blockAt(await this.#heightFrom(known.height))
    await this.requireBlock(known)
    return latest
  }

  async blockAt(height: number): Promise<BlockRef> {
    if (height === 0) return { height, id: this.#options.trust.genesis.hash }
    const read = () =>
      retryDuringRestart(this.#context, () => this.#verified.headers({ from: height, to: height }))
    const header = ((await read()) ?? (await this.#heightFrom(height).then(read)))?.headers[0]
    if (header === undefined) throw new Failure(`no node proves block ${height}`)
    return { height, id: header.id }
  }

  async requireBlock({ height, id }: BlockRef): Promise<void> {
    // A pruned block has nothing to compare. Rows after it are protected by `since`.
    const found = await this.blockAt(height).catch((error: unknown) =>
      error instanceof ClientError && isPruned(error) ? { id } : Promise.reject(error),
    )
    if (found.id !== id)
      throw new Failure(
        `cannot tell which rows are final, because the chain was rolled back: its block ${height} has changed; find the last row with "diseq follow", and import the later ones from a file of their own, with the header if there is one`,
      )
  }

  async *send(messages: readonly OutgoingMessage[], since: number): AsyncGenerator<readonly Position[]> {
    const options = { isFinalAwaited: true, onOverQuota: this.#options.onOverQuota }
    // The client dates a write by its own first attempt, but an earlier run may have made one (protocol CL8).
    const dated = { ...options, [sinceKey]: since }
    try {
      for await (const states of this.#client.sendMany(groupsOf([messages]), dated))
        yield states.map(positionOf)
    } catch (error) {
      // The next batch must not queue behind this one.
      abandonSends(this.#client)
      throw error instanceof ClientError && isPruned(error) ? prunedFailure(since) : error
    }
  }

  async search(
    messages: readonly OutgoingMessage[],
    range: Range,
  ): Promise<readonly (Position | undefined)[]> {
    const { nodes, namespace = '' } = this.#options
    const ids = messages.map((message) => idOf(message) as string)
    const items = consume({ nodes, trust: this.#verified.trust, namespace: escapeName(namespace), ...range })
    const found = await searchBlocks(items, new Set(ids), range.to)
    if (found === 'pruned') throw prunedFailure(range.from)
    if (found === undefined) throw new Failure(`no node has the blocks up to ${range.to}`)
    return ids.map((id) => found.get(id))
  }

  knowsAny(messages: readonly OutgoingMessage[], height: number): Promise<boolean> {
    const request = { path: '/v1/messages/states', json: JSON.stringify({ ids: messages.map(idOf) }) }
    const ask = async (node: OneNode) => {
      const report = await reportOf(node)
      const reply = await requestJson(node, request)
      const states = bodyOf<{ messages: readonly (MessageState | null)[] }>(reply, 'messages').messages
      return {
        ...report,
        isKnown: states.some((each) => each?.state === 'final' || each?.state === 'pending'),
        // A node that is cut off may lack blocks without knowing it (protocol CL7).
        isCurrent: report.height >= height && (isReady(report) || report.status.isAtTip === true),
      }
    }
    const lookUp = async () => {
      const { answers, errors } = await askAll(this.#context, ask, ({ isCurrent }) => isCurrent)
      if (answers[0] === undefined) throw worstOf(errors)
      if (answers.some(({ isKnown }) => isKnown)) return true
      if (answers.some(({ isCurrent }) => isCurrent)) return false
      const problem = 'cannot tell which rows are final, because it may lack the latest blocks'
      throw new Shortfall(answers[0].node, problem, 'certain')
    }
    return retryDuringRestart(this.#context, () => untilCaughtUp(this.#context, lookUp))
  }

  /** The latest proven height. It waits for nodes that are below `height`. */
  async #heightFrom(height: number): Promise<number> {
    const known = { height, source: 'the import' }
    const ask = () => provenLatest(this.#context, anchorOf(this.#verified.trust), known)
    return (await retryDuringRestart(this.#context, ask)).height
  }
}

function positionOf({ id, state, height, index, reason }: MessageState): Position {
  if (height !== undefined && index !== undefined) return { height, index }
  throw new Failure(`message ${id} is ${state}${reason === undefined ? '' : `: ${reason}`}`)
}

function prunedFailure(from: number): Failure {
  return new Failure(
    `cannot tell which rows are final, because the nodes have pruned blocks from ${from} on; add an archive node with --node`,
  )
}
