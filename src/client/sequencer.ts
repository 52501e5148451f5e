// A namespace as a rollup's sequencer: submits transactions, finds the next batch after a given one, and verifies
// batches. A batch contains all messages of the namespace in one block. Its proof also covers blocks without any, so
// that none can be skipped.
import {
  type NamespaceBlock,
  type Refused,
  type Trust,
  type TrustedBlock,
  trustedBlockOf,
  type Verdict,
  verifyNamespace,
} from '../proofs/index.ts'
import type { MessageId } from '../core/types/index.ts'
import { Client } from './client.ts'
import { ClientError } from './transport/errors.ts'
import { escapeName, nameOf } from './transport/names.ts'
import { checkCall, only, requireKnownOptions } from './transport/option-names.ts'
import { clientOptionNames, type ClientOptions } from './transport/options.ts'
import type { Cancellable } from './transport/retries.ts'
import type { MessageState } from './json/replies.ts'
import { listOf, type SendOptions } from './writing/options.ts'
import { VerifiedClient } from './verified.ts'

export interface SequencerOptions extends ClientOptions {
  /** The result of `trustGenesis` for the network's genesis file. */
  readonly trust: Trust
  /** The namespace of the rollup's transactions. */
  readonly namespace: string
}

export interface SequencedBatch {
  /** The batch's block. Pass it as `after` to get the next batch. */
  readonly block: TrustedBlock
  /** Data of the namespace's messages, in order; at least one. */
  readonly transactions: readonly Uint8Array<ArrayBuffer>[]
  readonly ids: readonly MessageId[]
  /** Consecutive namespace proofs that cover every block after the previous batch, up to and including this one. */
  readonly proofs: readonly unknown[]
}

/** Blocks per request. */
const pageBlocks = 100

export class NamespaceSequencer {
  readonly #options: SequencerOptions
  readonly #client: Client
  readonly #verified: VerifiedClient

  constructor(options: SequencerOptions) {
    this.#options = { ...options, namespace: nameOf(options.namespace) }
    requireKnownOptions('NamespaceSequencer', options, { ...clientOptionNames, namespace: true })
    const shared = only(options, clientOptionNames)
    this.#client = new Client(shared)
    this.#verified = new VerifiedClient({ withSets: false, ...shared })
  }

  /** Resolves when the transactions are on a node's disk; they become final in call order. With `isFinalAwaited` it
   *  waits for finality. Identical transactions with the same timestamp share an id and are sequenced once, so without
   *  `repeatsAreRetries`, a repeat fails with `duplicate`.
   *  @throws ClientError */
  async submit(
    transactions: readonly Uint8Array[] | Uint8Array,
    options: SendOptions & { readonly timestamp?: number } = {},
  ): Promise<MessageId[]> {
    const states = await this.send(transactions, options)
    return states.map(({ id }) => id)
  }

  /** Like `submit`, but returns each transaction's state. `isDuplicate` marks one that was already sent with the same
   *  timestamp, if `repeatsAreRetries` is set. */
  send(
    transactions: readonly Uint8Array[] | Uint8Array,
    { timestamp = 0, ...options }: SendOptions & { readonly timestamp?: number } = {},
  ): Promise<readonly MessageState[]> {
    const { namespace } = this.#options
    return this.#client.send(
      listOf(transactions).map((data) => ({ data, namespace, timestamp })),
      options,
    )
  }

  /** Returns the first batch after block `after` (genesis, or an earlier batch's block), with its proof; undefined if
   *  there is none yet.
   *  @throws ClientError if no node sends a valid proof; `other-chain` if `after` or all nodes belong to a chain other
   *  than the trusted one. */
  async nextBatch(after: TrustedBlock, call: Cancellable = {}): Promise<SequencedBatch | undefined> {
    const { signal } = checkCall('nextBatch', call)
    const namespace = escapeName(this.#options.namespace)
    const proofs: unknown[] = []
    let trusted = after
    for (;;) {
      const from = trusted.height + 1
      const page = await this.#verified.namespace(namespace, { from, limit: pageBlocks, trusted, signal })
      if (page === undefined) return undefined
      const found = page.blocks.find(({ messages }) => messages.length > 0)
      if (found === undefined) {
        proofs.push(page.proof)
        trusted = trustedBlockOf(this.#options.trust, page.block)
        continue
      }
      // Request a second proof that ends at the batch, because only a proof's last block carries its own finalization.
      const to = found.header.height
      const exact = await this.#verified.namespace(namespace, { from, to, trusted, signal })
      const whole = [...proofs, exact?.proof]
      const verdict = this.verifyBatch({ proofs: whole }, after)
      if (verdict.ok) return { ...verdict, proofs: whole }
      const node = page.servedBy
      const sentence = `${node} has shown a batch in block ${to}, but no node now proves the blocks up to it`
      throw new ClientError('busy', sentence, { node })
    }
  }

  /** Verifies that a batch from any source is the next one after block `after`. This sequencer learns of validator set
   *  changes only in `nextBatch`. A batch from after a change that it has not learned of is refused as
   *  `other-validators`, unless the sequencer that produced the batch had `withSets`. */
  verifyBatch(
    batch: Pick<SequencedBatch, 'proofs'>,
    after: TrustedBlock,
  ): Verdict<Omit<SequencedBatch, 'proofs'>> {
    const { namespace } = this.#options
    const { trust } = this.#verified
    let trusted = after
    for (const [at, proof] of batch.proofs.entries()) {
      const verdict = verifyNamespace({ trust, proof, namespace, trusted })
      if (!verdict.ok) return verdict
      const first = verdict.blocks.findIndex(({ messages }) => messages.length > 0)
      const block = verdict.blocks[first]
      if (block === undefined) {
        trusted = trustedBlockOf(trust, verdict.block)
        continue
      }
      const isEnd = at === batch.proofs.length - 1 && first === verdict.blocks.length - 1
      return isEnd ? { ok: true, block: trustedBlockOf(trust, block), ...contentOf(block) } : notABatch
    }
    return notABatch
  }
}

const notABatch: Refused = {
  ok: false,
  reason: 'other-range',
  detail: 'only the last block of a batch may contain messages, and it must not be empty',
}

function contentOf({ messages }: NamespaceBlock): Pick<SequencedBatch, 'transactions' | 'ids'> {
  return { transactions: messages.map(({ message }) => message.data), ids: messages.map(({ id }) => id) }
}
