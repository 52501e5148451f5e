// The tip of the chain: the state on which the next block builds. Only this file appends blocks to the chain.
import {
  advance,
  type ChainState,
  convictedBy,
  noSummaries,
  summariesAfter,
  trieRulesAt,
} from '../../../core/chain/index.ts'
import { type FinalBlock, rulesOf } from '../../../core/codec/index.ts'
import { type HeightContext, leaderOrder, type Voters } from '../../../core/consensus/index.ts'
import { sha256 } from '../../../core/crypto/native/index.ts'
import type { Mempool } from '../../../core/mempool/index.ts'
import { assert } from '../../../util/assert.ts'
import { mark } from '../../../util/marks.ts'
import {
  absentValidators,
  mayHaveForgotten,
  nextSet,
  protocolOfSpans,
} from '../../../core/sequencing/index.ts'
import type { ChainStore } from '../../../state/storage/index.ts'
import type { StateTrie, TrieWrites } from '../../../core/trie/index.ts'
import type {
  BatchId,
  FaultModel,
  Genesis,
  Height,
  MessageId,
  SequencedMessage,
  ValidatorIndex,
  ValidatorSet,
} from '../../../core/types/index.ts'
import type { ValidatorSets } from '../validator-sets.ts'
import type { HeldBatches } from './held-batches.ts'
import type { Executed } from './execution.ts'
import { spanToolsOf } from './stored-summaries.ts'
import { refusedWith } from './useless-messages.ts'

/** A final block and its effects, as delivered to the chain's subscribers. */
export interface FinalEvent {
  readonly height: Height
  readonly final: FinalBlock
  /** Messages in block order. */
  readonly messages: readonly SequencedMessage[]
  readonly messageIds: readonly MessageId[]
  readonly leaves: Executed['leaves']
  readonly expired: readonly MessageId[]
  readonly refused: readonly { readonly id: MessageId; readonly reason: string }[]
  readonly removedBatches: readonly BatchId[]
}

export class ChainHead {
  readonly #store: ChainStore
  readonly #mempool: Mempool
  readonly #batches: HeldBatches | undefined
  readonly #sets: Pick<ValidatorSets, 'advance'>
  readonly #faultModel: FaultModel
  readonly #selfAt: (height: Height) => ValidatorIndex | undefined
  readonly #trie: StateTrie
  #state: ChainState
  #lastBlock: FinalBlock['block'] | undefined

  constructor(options: {
    store: ChainStore
    mempool: Mempool
    /** Absent if there is no saved pool. */
    batches?: HeldBatches
    /** Notified of each new validator set, synchronously with the update of `state`. */
    sets: Pick<ValidatorSets, 'advance'>
    genesis: Pick<Genesis, 'faultModel'>
    /** This node's validator index at either of the next two heights; undefined (the default) if it does not sign
     *  there. */
    selfAt?: (height: Height) => ValidatorIndex | undefined
    state: ChainState
    /** The trie at the height of `state`. */
    trie: StateTrie
  }) {
    this.#store = options.store
    this.#mempool = options.mempool
    this.#batches = options.batches
    this.#sets = options.sets
    this.#faultModel = options.genesis.faultModel
    this.#selfAt = options.selfAt ?? (() => undefined)
    this.#state = options.state
    this.#trie = options.trie
  }

  get state(): ChainState {
    return this.#state
  }

  /** The last final block, if this process appended it. */
  get lastBlock(): FinalBlock['block'] | undefined {
    return this.#lastBlock
  }

  /** Chain-derived inputs to consensus at the next height (protocol L1, L2). */
  context(): HeightContext {
    const { height, beacon, recentAttached, convicted, set, nextSet } = this.#state
    const next = height + 1
    const voters = this.#votersAt(next, set)
    const validatorCount = voters.powers.length
    const absent = absentValidators({ height: next, recentAttached, validatorCount })
    const demoted = new Set([...absent, ...convicted])
    const leaders = leaderOrder({ beacon, powers: voters.powers, demoted })
    return {
      height: next,
      leaders,
      demoted,
      isAbsent: voters.self !== undefined && absent.has(voters.self) && !convicted.has(voters.self),
      voters,
      nextVoters: this.#votersAt(next + 1, nextSet),
      isBlockDue: set.number !== nextSet.number,
    }
  }

  #votersAt(height: Height, set: ValidatorSet): Voters {
    const { powers, thresholds } = rulesOf({ ...set, faultModel: this.#faultModel })
    const self = this.#selfAt(height)
    return { powers, thresholds, ...(self === undefined ? {} : { self }) }
  }

  /** Appends an executed block at the next height in one atomic, fsynced write (protocol V7). Calls must not overlap. */
  async append(final: FinalBlock, executed: Executed): Promise<FinalEvent> {
    const { height } = executed.header
    const { content, state } = executed
    const messageIds = content.messages.map(({ id }) => id)
    const convicted = convictedBy(content.messages)
    if (convicted.length > 0) mark('a validator was convicted by a block')
    const current = this.#state.nextSet
    const changed = nextSet({
      height,
      current,
      messages: content.messages,
      convicted: new Set([...this.#state.convicted, ...convicted]),
      sha256,
    })
    const sets = [this.#state.set, current, changed]
    const summaries =
      current.protocol < protocolOfSpans
        ? noSummaries
        : await summariesAfter(this.#state.summaries, executed, sets, spanToolsOf(this.#store))
    const late = await this.#withoutFinal(this.#expiredIn(executed))
    const trie = await this.#appendToTrie(executed)
    const allConvicted = [...this.#state.convicted, ...convicted]
    const useless = refusedWith(
      executed,
      { convicted: allConvicted, newlyConvicted: convicted, set: changed, previousSet: current },
      this.#mempool,
    )
    const refused = await this.#withoutFinal(useless)
    const settlement = {
      batchIds: content.batchIds,
      messageIds,
      nextHeight: height + 1,
      invalid: useless.map(({ id }) => id),
    }
    const expired = [...new Set([...late.map(({ id }) => id), ...this.#mempool.expiredWith(settlement)])]
    this.#batches?.moveToChain(content.batchIds)
    await this.#store.saveFinal({
      final,
      skipped: content.skipped,
      keepsIds: this.#state.set.eraBlocks > 0,
      summaries: this.#state.summaries.records,
      trie,
      removedPoolBatches: content.batchIds,
      convicted,
      ...(changed === current ? {} : { changedSet: changed }),
      refusals: [
        ...refused.map(({ id, reason }) => ({ messageId: id, state: 'refused' as const, height, reason })),
        ...expired.map((id) => ({
          messageId: id,
          state: 'expired' as const,
          height,
          reason: expiredReason,
        })),
      ],
    })
    const settled = this.#mempool.settle(settlement)
    this.#batches?.settle(height)
    this.#lastBlock = final.block
    this.#state = advance(this.#state, {
      block: final.block,
      batchIds: content.batchIds,
      beacon: executed.beacon,
      trie: state.top,
      convicted,
      nextSet: changed,
      summaries,
    })
    this.#sets.advance(height, changed, this.#state.time)
    if (changed.eraBlocks !== current.eraBlocks) this.#mempool.redate()
    const { messages } = content
    return {
      height,
      final,
      messages,
      messageIds,
      leaves: executed.leaves,
      expired,
      refused,
      removedBatches: settled.removed,
    }
  }

  /** The skipped messages whose `expiresAt` has passed, unless they may be in a pruned block. One that has only outlived its
   *  lease may be renewed (E6). */
  #expiredIn({ content, header }: Executed): { readonly id: MessageId }[] {
    return content.skipped.flatMap(({ batch, message }) => {
      const skipped = content.batches[batch]
      const id = skipped?.messageIds[message]
      const { expiresAt = Infinity } = skipped?.messages[message] ?? {}
      if (id === undefined || expiresAt >= header.height) return []
      return mayHaveForgotten(this.#state.set, this.#store.firstHeight, expiresAt) ? [] : { id }
    })
  }

  /** A block also skips a late copy of a final message, which is neither expired nor refused. */
  async #withoutFinal<T extends { readonly id: MessageId }>(skipped: readonly T[]): Promise<T[]> {
    if (skipped.length === 0) return []
    const positions = await this.#store.messagePositions(skipped.map(({ id }) => id))
    return skipped.filter((_, at) => positions[at] === undefined)
  }

  async #appendToTrie({ state, content }: Executed): Promise<TrieWrites> {
    const writes = await this.#trie.append(state)
    if (writes !== undefined) return writes
    // The trie keeps only a bounded number of execution results and has evicted this one, so execute the block again.
    const data = content.messages.map(({ message }) => message.data)
    const again = await this.#trie.execute(state.height - 1, data, trieRulesAt(this.#state.set, state.height))
    assert(again?.stateRoot === state.stateRoot, 'a final block executed again gives another trie')
    const written = await this.#trie.append(again)
    assert(written !== undefined, 'a final block that does not follow the trie')
    return written
  }
}

const expiredReason = 'its expiresAt passed'
