// Asynchronous block processing: builds and executes blocks, fetching missing batches as needed, and appends final
// blocks to the chain. Appends are serialized, whether they come from consensus or from block sync.
import { type FinalBlock, rulesOf } from '../../../core/codec/index.ts'
import { isQuorum, powerOf } from '../../../core/quorum/index.ts'
import { InvariantBroken } from '../../../util/assert.ts'
import { mark } from '../../../util/marks.ts'
import { executionsMax } from '../../../core/trie/index.ts'
import type {
  Batch,
  BatchId,
  Block,
  BlockId,
  Finalization,
  Genesis,
  Height,
  PoolCommitment,
  ValidatorIndex,
  View,
} from '../../../core/types/index.ts'
import { BoundedMap } from '../../../util/bounded-map.ts'
import type { Clock, Log } from '../ports.ts'
import type { HeldBatches } from './held-batches.ts'
import type { ChainHead, FinalEvent } from './chain-head.ts'
import type { BlockExecution, Executed } from './execution.ts'

/** Fetches batches from other nodes. */
export interface BatchSource {
  want(
    id: BatchId,
    details: {
      readonly height: Height
      readonly holders: Iterable<ValidatorIndex>
      /** True if a block is waiting for the batch. */
      readonly isUrgent: boolean
    },
  ): void
}

export interface BlockWorkOptions {
  readonly head: ChainHead
  /** The rule of trust, which every block passes before it is appended. Undefined once the node is stopping. */
  readonly admits: (height: Height, id: BlockId) => Promise<boolean | undefined>
  readonly execution: BlockExecution
  readonly batches: HeldBatches
  readonly fetcher: BatchSource
  readonly genesis: Pick<Genesis, 'faultModel' | 'deltaMs'>
  readonly clock: Clock
  readonly log: Log
  /** This node's validator index at a height; undefined if it does not sign there. */
  readonly selfAt: (height: Height) => ValidatorIndex | undefined
  /** Provides the timeout of a view. A leader waits half that time for missing batches, and then
   *  omits a pool commitment that lists them. */
  readonly timers: { fullViewMs(view: View): number }
  /** Called when the block is durable, before any other work of the next height. */
  readonly onFinal: (event: FinalEvent) => void
  readonly onFatal: (error: unknown) => void
}

interface BatchWaiter {
  readonly ids: Set<BatchId>
  readonly done: (isComplete: boolean) => void
}

export class BlockWork {
  readonly #options: BlockWorkOptions
  /** Block executions at the current height, at most as many as the state trie retains. The batches of evicted blocks
   *  stay in `#batches`, because a later view may propose such a block again. */
  readonly #executions = new BoundedMap<BlockId, Promise<Executed | 'invalid' | undefined>>(
    executionsMax,
    (_, id) => this.#executed.delete(id),
  )
  readonly #executed = new Map<BlockId, Executed>()
  /** Batches of every executed block. Most blocks of a height have the same batches, because each validator signs only
   *  one pool commitment per height. */
  readonly #batches = new Map<BlockId, readonly Batch[]>()
  readonly #waiters = new Set<BatchWaiter>()
  #appending: Promise<unknown> = Promise.resolve()
  #paused: Promise<void> | undefined
  #isStopped = false

  constructor(options: BlockWorkOptions) {
    this.#options = options
  }

  /** Call with every verified batch, whether or not the pool accepted it. */
  onBatch(batch: Batch): void {
    this.#options.batches.arrived(batch)
    for (const waiter of this.#waiters) {
      waiter.ids.delete(batch.id)
      if (waiter.ids.size === 0) this.#finish(waiter, true)
    }
  }

  executed(blockId: BlockId): Executed | undefined {
    return this.#executed.get(blockId)
  }

  /** The batches of a valid block of this height. A vote for the block depends on them. */
  batchesOf(blockId: BlockId): readonly Batch[] | undefined {
    return this.#batches.get(blockId)
  }

  /** Executes a block of the current height, fetching missing batches. Undefined if the height ends first. */
  execute(block: Block): Promise<Executed | 'invalid' | undefined> {
    const known = this.#executions.get(block.id)
    if (known !== undefined) return known
    const execution = this.#execute(block)
    this.#executions.set(block.id, execution)
    return execution
  }

  /** Builds the leader's block from these pool commitments (protocol P1). If batches cannot be fetched in time, omits
   *  the commitments that list them, as long as a quorum remains. Undefined if no quorum remains or the height has
   *  ended. The synchronous model omits no commitment (P1s), because an honest validator has every batch that the block
   *  needs. */
  async build(details: {
    height: Height
    view: View
    vrfProof: Uint8Array
    commitments: readonly PoolCommitment[]
  }): Promise<Block | undefined> {
    const { head, execution, log, genesis, timers } = this.#options
    const { height, view, vrfProof } = details
    const self = this.#options.selfAt(height)
    const isSynchronous = genesis.deltaMs !== undefined
    if (self === undefined) return undefined
    let commitments = details.commitments
    let mayWait = true
    for (let round = 0; round <= details.commitments.length + 1; round++) {
      if (head.state.height + 1 !== height) return undefined
      const made = await execution.build(head.state, { view, leader: self, vrfProof, commitments })
      if (head.state.height + 1 !== height) return undefined
      if (made.kind === 'executed') {
        this.#executions.set(made.id, Promise.resolve(made))
        this.#keep(made)
        const { id, header, headerBytes } = made
        return { id, header, headerBytes, signature: new Uint8Array(64), commitments }
      }
      if (made.kind === 'overtaken') return undefined
      if (made.kind === 'invalid') throw new InvariantBroken(`its own block is not valid: ${made.reason}`)
      if (
        mayWait &&
        (await this.#haveBatches(made.batchIds, {
          height,
          commitments,
          ...(isSynchronous ? {} : { forMs: timers.fullViewMs(view) / 2 }),
        }))
      ) {
        continue
      }
      if (isSynchronous) return undefined
      mayWait = false
      const missing = made.batchIds.filter((id) => this.#options.batches.get(id) === undefined)
      const fewer = this.#withoutLister(commitments, { missing, self })
      if (fewer === undefined) break
      mark('a leader left out a list of batches that nobody sent')
      commitments = fewer
    }
    log.warn(
      { height, view },
      'abandoned this view as leader: batches listed in pool commitments are unavailable',
    )
    return undefined
  }

  /** Appends a final block once its content is available, unless block sync appends the block first (protocol V7). */
  async appendFinal(finalization: Finalization, block: Block): Promise<void> {
    if ((await this.#admits(block)) !== true) return
    const executed = await this.execute(block)
    if (executed === undefined) return
    if (executed === 'invalid') {
      throw new InvariantBroken(`block ${block.id} at height ${block.header.height} is final but invalid`)
    }
    await this.#append({ block, finalization, batches: executed.content.batches }, executed)
  }

  /** Executes and appends a block from block sync, if it is the next one. Its finalization is already
   *  verified. */
  async applySynced(final: FinalBlock): Promise<'applied' | 'stale' | { readonly refused: string }> {
    const { head, execution } = this.#options
    const { block } = final
    const isAdmitted = await this.#admits(block)
    if (isAdmitted === undefined) return 'stale'
    if (!isAdmitted) return { refused: 'it is not an ancestor of the block that this node trusts' }
    return this.#exclusively(async () => {
      if (block.header.height <= head.state.height) return 'stale'
      const byId = new Map(final.batches.map((batch) => [batch.id, batch]))
      const result = await execution.checkFinal(head.state, block, byId, 'trust')
      if (result.kind === 'overtaken') return 'stale'
      if (result.kind === 'missing') return { refused: 'batches of the block are missing' }
      if (result.kind === 'invalid') return { refused: result.reason }
      // The order matters too, because batches are stored and reported as received.
      const { batchIds } = result.content
      if (batchIds.length !== final.batches.length || batchIds.some((id, at) => id !== final.batches[at]?.id))
        return { refused: 'batches that are not those of the block, in its order' }
      await this.#appendNow(final, result)
      return 'applied'
    })
  }

  /** Call when the height changes. Cancels everything that is waiting on the previous height. */
  settle(): void {
    this.#executions.clear()
    this.#executed.clear()
    this.#batches.clear()
    for (const waiter of this.#waiters) this.#finish(waiter, false)
  }

  /** Resolves when no append is in progress. Later ones wait until the returned function is called. */
  async pause(): Promise<() => void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#paused = promise
    await this.#appending
    return () => {
      this.#paused = undefined
      resolve()
    }
  }

  /** Resolves when no append is in progress. */
  async stop(): Promise<void> {
    this.#isStopped = true
    this.settle()
    await this.#appending
  }

  /** Undefined if the block is no longer needed. */
  async #admits({ id, header }: Block): Promise<boolean | undefined> {
    const { head, admits } = this.#options
    return header.height <= head.state.height ? undefined : admits(header.height, id)
  }

  #keep(executed: Executed): void {
    this.#batches.set(executed.id, executed.content.batches)
    // The trie may have evicted this execution because sixteen newer ones have run.
    if (this.#executions.has(executed.id)) this.#executed.set(executed.id, executed)
  }

  async #execute(block: Block): Promise<Executed | 'invalid' | undefined> {
    const { head, execution, log } = this.#options
    const { height } = block.header
    while (!this.#isStopped && head.state.height + 1 === height) {
      const result = await execution.check(head.state, block)
      if (result.kind === 'overtaken') continue
      if (result.kind === 'executed') {
        if (head.state.height + 1 !== height) return undefined
        this.#keep(result)
        return result
      }
      if (result.kind === 'invalid') {
        // The result may be wrong: while block sync is writing this height, the database is ahead of the state that the
        // block was checked against. Wait for that write, then check whether the height has ended.
        await this.#appending
        if (head.state.height + 1 !== height) return undefined
        log.warn(
          { height, leader: block.header.leader, reason: result.reason },
          'a block does not match its pool commitments',
        )
        return 'invalid'
      }
      await this.#haveBatches(result.batchIds, { height, commitments: block.commitments })
    }
    return undefined
  }

  /** Fetches batches. Returns true once all have arrived, or false on timeout or when the height ends. */
  async #haveBatches(
    ids: readonly BatchId[],
    details: { height: Height; commitments: readonly PoolCommitment[]; forMs?: number },
  ): Promise<boolean> {
    const missing = ids.filter((id) => this.#options.batches.get(id) === undefined)
    if (missing.length === 0) return true
    for (const id of missing) {
      this.#options.batches.need(id)
      const holders = listersOf(id, details.commitments)
      this.#options.fetcher.want(id, { height: details.height, holders, isUrgent: true })
    }
    return new Promise((resolve) => {
      const waiter = { ids: new Set(missing), done: resolve }
      this.#waiters.add(waiter)
      if (details.forMs !== undefined)
        this.#options.clock.schedule(details.forMs, () => this.#finish(waiter, false))
    })
  }

  #finish(waiter: BatchWaiter, isComplete: boolean): void {
    if (this.#waiters.delete(waiter)) waiter.done(isComplete)
  }

  /** Omits the commitment that lists the most missing batches; undefined if no quorum would remain. */
  #withoutLister(
    commitments: readonly PoolCommitment[],
    { missing, self }: { missing: readonly BatchId[]; self: ValidatorIndex },
  ): PoolCommitment[] | undefined {
    const wanted = new Set(missing)
    const { genesis, head } = this.#options
    const { powers, thresholds } = rulesOf({ ...head.state.set, faultModel: genesis.faultModel })
    const listings = (commitment: PoolCommitment) =>
      commitment.entries.filter(({ batchId }) => wanted.has(batchId)).length
    const [worst] = commitments
      .filter(({ validator }) => validator !== self)
      .sort((a, b) => listings(b) - listings(a))
    if (worst === undefined || listings(worst) === 0) return undefined
    const rest = commitments.filter((commitment) => commitment !== worst)
    return isQuorum(
      thresholds,
      powerOf(
        powers,
        rest.map(({ validator }) => validator),
      ),
    )
      ? rest
      : undefined
  }

  #append(final: FinalBlock, executed: Executed): Promise<void> {
    return this.#exclusively(async () => {
      if (final.block.header.height !== this.#options.head.state.height + 1) return
      await this.#appendNow(final, executed)
    })
  }

  async #appendNow(final: FinalBlock, executed: Executed): Promise<void> {
    const event = await this.#options.head.append(final, executed)
    this.settle()
    this.#options.onFinal(event)
  }

  /** Serializes actions. A storage failure is fatal, because the state on disk is then unknown. */
  #exclusively<T>(action: () => Promise<T>): Promise<T> {
    if (this.#paused !== undefined) return this.#paused.then(() => this.#exclusively(action))
    const result = this.#appending.then(action)
    this.#appending = result.catch((error: unknown) => {
      if (!this.#isStopped) this.#options.onFatal(error)
    })
    return result
  }
}

function listersOf(id: BatchId, commitments: readonly PoolCommitment[]): ValidatorIndex[] {
  return commitments
    .filter(({ entries }) => entries.some(({ batchId }) => batchId === id))
    .map(({ validator }) => validator)
}
