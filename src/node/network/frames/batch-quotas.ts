// Charges untrusted peers' batches to accounts (protocol §4). A batch over the quota waits undecoded. It is charged
// once it has been verified, so that neither an invalid batch nor a copy uses up anybody's quota.
import { type Account, type Accounts, covers } from '../../../state/accounts/index.ts'
import { messageCountOf, reservedPrefix } from '../../../core/codec/index.ts'
import type { Batch, PeerId } from '../../../core/types/index.ts'
import { BoundedSet } from '../../../util/bounded-set.ts'
import { type BudgetClock, FairBudget } from '../peers/fair-budget.ts'
import { BatchQueue, type HashedBatch, isAuthor, type Party } from './batch-queue.ts'

const rememberedBatches = 20_000
/** The account has the balance, so the budget only decides whose turn it is. */
const turns = { perSecond: () => 0, burst: 0, creditMax: 0, debtMax: 0, tickMs: 250 }

export class BatchQuotas {
  readonly #accounts: Accounts
  readonly #clock: BudgetClock
  readonly #queues = new Map<Account, BatchQueue>()
  readonly #admitted = new BoundedSet(rememberedBatches)

  constructor(accounts: Accounts, clock: BudgetClock) {
    this.#accounts = accounts
    this.#clock = clock
  }

  /** Only a batch from its author's own connection belongs to the author's account, because anyone can replay one. */
  payerOf(from: PeerId, batchFrame: Uint8Array): Account {
    const account = this.#accounts.ofPeer(from)
    return account !== undefined && isAuthor(from, batchFrame) ? account : this.#accounts.anonymousPeers
  }

  queueOf(payer: Account): BatchQueue {
    // The queue of a closed account drains, and its batches are then refused.
    const allows = (cost: number) => payer.terms.bytesPerDay === 0 || payer.quota.request(cost) === 0
    const queue =
      this.#queues.get(payer) ??
      new BatchQueue(new FairBudget<Party>({ ...turns, allows }, this.#clock), (batch) =>
        this.#admitted.has(batch.hash) ? 0 : payer.costOf(writeOf(batch)),
      )
    this.#queues.set(payer, queue)
    return queue
  }

  /** Call with each verified batch. Returns false if the payer may not write to one of its namespaces. Blocks skip
   *  invalid reserved messages, and a follower needs them for its trailers.
   *  @param payer undefined if the batch is exempt. */
  accept(payer: Account | undefined, { messages }: Batch, encoded: HashedBatch): boolean {
    if (this.#accounts.file === undefined) return true
    const isForbidden = ({ namespace }: Batch['messages'][number]) =>
      payer !== undefined && !covers(payer.terms, namespace) && !namespace?.startsWith(reservedPrefix)
    if (payer?.terms.namespaces !== undefined && messages.some(isForbidden)) {
      payer.usage.refusals.forbidden += 1
      return false
    }
    if (!this.#admitted.has(encoded.hash)) payer?.charge(writeOf(encoded))
    this.#admitted.add(encoded.hash)
    return true
  }

  forget(peer: PeerId): void {
    for (const queue of this.#queues.values()) queue.forget(peer)
  }
}

function writeOf({ bytes }: HashedBatch) {
  return { messages: messageCountOf(bytes), bytes: bytes.length }
}
