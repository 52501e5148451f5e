// Block execution: derives a block from the preceding chain and the attached pool commitments (validators' signed lists
// of pending batches). The leader runs this derivation to build a block; every voter and block sync rerun it to
// validate the block. No header field is trusted (protocol §3.3 to §3.5). Does not modify the store or the pool.
import { type ChainState, trieRulesAt } from '../../../core/chain/index.ts'
import { decodingLimits, isListable, rulesOf, type Sha256 } from '../../../core/codec/index.ts'
import { beaconOf, merkleRootOfIds, vrfInput } from '../../../core/crypto/native/index.ts'
import {
  blockTime,
  checkAttached,
  checkHeader,
  checkReservedMessage,
  makeHeader,
  type NamespaceLeaf,
  namespaceTreeInSteps,
  oldestThatCounts,
  orderBatches,
  type SelectedContent,
  selectContent,
  takesRequests,
} from '../../../core/sequencing/index.ts'
import type { ChainStore } from '../../../state/storage/index.ts'
import type { ExecutedTrie, StateTrie } from '../../../core/trie/index.ts'
import type {
  Batch,
  BatchId,
  Block,
  BlockId,
  Genesis,
  Hash,
  Header,
  Height,
  MessageId,
  PoolCommitment,
  ValidatorIndex,
  View,
} from '../../../core/types/index.ts'
import { type Pace, paced, unpaced } from '../../../util/steps.ts'
import { nativeSchemes, type Schemes } from '../signature-schemes.ts'

/** A block's content, and its effect on the state. */
export interface Executed {
  readonly kind: 'executed'
  readonly id: BlockId
  readonly header: Header
  readonly headerBytes: Uint8Array
  readonly content: SelectedContent
  /** The leaves of its messages' namespaces. */
  readonly leaves: readonly NamespaceLeaf[]
  readonly beacon: Hash
  readonly state: ExecutedTrie
}

export type Execution =
  | Executed
  /** These batches must be fetched first. */
  | { readonly kind: 'missing'; readonly batchIds: readonly BatchId[] }
  | { readonly kind: 'invalid'; readonly reason: string }
  /** The chain has advanced, and the trie for this execution may be gone. */
  | { readonly kind: 'overtaken' }

export interface ExecutionOptions {
  readonly genesis: Genesis
  readonly store: ChainStore
  readonly trie: Pick<StateTrie, 'execute'>
  readonly sha256: Sha256
  /** The signature scheme and VRF. Defaults to the native implementations. */
  readonly schemes?: Schemes
  /** Verifies a validator's signature, such as those in double-sign evidence that the block includes. */
  readonly verifySigned: Parameters<typeof checkReservedMessage>[0]['verify']
  /** Returns a batch from the pool, or one fetched for the block. */
  readonly batchOf: (id: BatchId) => Batch | undefined
  /** Returns true only for a message that is known not to be in the chain, such as a pending one. If omitted, every
   *  message is looked up. */
  readonly isPending?: (id: MessageId) => boolean
  /** Minimum length of an era, in blocks; defaults to the production minimum. */
  readonly fewestEraBlocks?: number | undefined
  /** Lets other work run while a large block is hashed. By default nothing interrupts that. */
  readonly newPace?: (() => Pace) | undefined
}

interface BlockParts {
  readonly view: View
  readonly leader: ValidatorIndex
  readonly vrfProof: Uint8Array
  readonly beacon: Hash
  readonly commitments: readonly PoolCommitment[]
}

/** `trust` is only for a block whose finalization is verified, which covers the VRF proof. */
type VrfCheck = 'verify' | 'trust'

export class BlockExecution {
  readonly #options: ExecutionOptions
  readonly #schemes: Schemes
  /** Stand-in for a missing batch in `checkFinal`. Allocated lazily, because it is as large as a block. */
  #oversized: Batch | undefined

  constructor(options: ExecutionOptions) {
    this.#options = options
    this.#schemes = options.schemes ?? nativeSchemes
  }

  /** Builds the block that these commitments determine on top of `chain`. */
  async build(chain: ChainState, parts: Omit<BlockParts, 'beacon'>): Promise<Execution> {
    const output = this.#schemes.vrfOutputOf(parts.vrfProof)
    if (output === undefined) return { kind: 'invalid', reason: 'the VRF proof is malformed' }
    return this.#execute(chain, { ...parts, beacon: beaconOf(output) }, this.#options.batchOf)
  }

  /** Re-executes a block on `chain`. Returns `executed` if the block is the one that its commitments determine.
   *  Signatures are checked earlier, and the consensus core checks that the proposer is the leader. */
  async check(
    chain: ChainState,
    block: Block,
    batchOf = this.#options.batchOf,
    vrf: VrfCheck = 'verify',
  ): Promise<Execution> {
    const { genesis } = this.#options
    const { header } = block
    if (header.height !== chain.height + 1) return { kind: 'invalid', reason: 'not the next height' }
    const publicKey = chain.set.validators[header.leader]?.vrfKey
    if (publicKey === undefined) return { kind: 'invalid', reason: 'unknown leader' }
    const alpha = vrfInput({ genesisHash: genesis.hash, height: header.height, beacon: chain.beacon })
    const output =
      vrf === 'trust'
        ? this.#schemes.vrfOutputOf(header.vrfProof)
        : this.#schemes.verifyVrf({ publicKey, alpha, proof: header.vrfProof })
    if (output === undefined) return { kind: 'invalid', reason: 'the VRF proof is wrong' }
    const { view, leader, vrfProof } = header
    const parts = { view, leader, vrfProof, beacon: beaconOf(output), commitments: block.commitments }
    const execution = await this.#execute(chain, parts, batchOf)
    if (execution.kind !== 'executed') return execution
    const differs = checkHeader({ header, expected: execution.header })
    return differs === undefined
      ? execution
      : { kind: 'invalid', reason: `another ${differs} than the commitments allow` }
  }

  /** Re-executes a final block using only the batches that came with it. A full block ends before the first batch that
   *  did not fit (B3). That batch does not come with the block, so its size cannot be checked. A missing batch is
   *  therefore assumed to be too large. This is safe because the quorum signed a header that identifies the block's
   *  batches. */
  async checkFinal(
    chain: ChainState,
    block: Block,
    batches: ReadonlyMap<BatchId, Batch>,
    vrf: VrfCheck = 'verify',
  ): Promise<Execution> {
    const whole = await this.check(chain, block, (id) => batches.get(id), vrf)
    if (whole.kind !== 'missing') return whole
    this.#oversized ??= oversizedBatch(this.#options.genesis)
    const oversized = this.#oversized
    const cut = await this.check(chain, block, (id) => batches.get(id) ?? oversized, vrf)
    return cut.kind === 'executed' ? cut : whole
  }

  async #execute(
    chain: ChainState,
    parts: BlockParts,
    batchOf: ExecutionOptions['batchOf'],
  ): Promise<Execution> {
    const { genesis, store, sha256, trie } = this.#options
    const { faultModel } = genesis
    const { set, nextSet } = chain
    const { powers, thresholds, limits } = rulesOf({ ...set, faultModel })
    const { commitments, beacon } = parts
    const height = chain.height + 1
    const fault = checkAttached({ commitments, height, powers, thresholds })
    if (fault !== undefined) return { kind: 'invalid', reason: `attached commitments: ${fault}` }
    const ordered = orderBatches({ commitments, powers, thresholds, beacon, sha256 })
    const oldest = oldestThatCounts(set, height)
    const inChain = await this.#batchesInChain(
      ordered.map(({ batchId }) => batchId),
      oldest,
    )
    const changeContext = {
      set: nextSet,
      faultModel,
      height,
      time: blockTime({ commitments, powers, previousTime: chain.time }),
      attached: commitments.map(({ validator }) => validator),
      blockIdAt: (at: Height) => store.blockIdAt(at),
      fewestEraBlocks: this.#options.fewestEraBlocks,
    }
    const rules = {
      ordered,
      batchOf,
      height,
      limits,
      eras: set,
      isInChain: (id: BatchId) => inChain.has(id),
    }
    // The first pass assumes that no message is in the chain yet. Its result shows which messages to look up.
    let hasReserved = false
    const noteReserved = () => {
      hasReserved = true
      return false
    }
    const draft = selectContent({ ...rules, isMessageInChain: () => false, isReservedValid: noteReserved })
    if (draft.kind === 'missing') return draft
    // No honest validator lists such a batch.
    if (!draft.content.batches.every((batch) => isListable(set, batch)))
      return { kind: 'invalid', reason: 'a batch that no honest validator lists at this height' }
    const { batches, messages } = draft.content
    const ids = hasReserved ? batches.flatMap(({ messageIds }) => messageIds) : messages.map(({ id }) => id)
    const known = await this.#messagesInChain(ids, oldest)
    const isFinal = known.size === 0 && !hasReserved
    const selection = isFinal
      ? draft
      : selectContent({
          ...rules,
          isMessageInChain: (id) => known.has(id),
          isReservedValid: (message) =>
            checkReservedMessage({
              message,
              isConvicted: (validator) => chain.convicted.has(validator),
              verify: this.#options.verifySigned,
              genesis: { validators: nextSet.validators, faultModel },
              ...(takesRequests(faultModel) ? { changeContext } : {}),
            }) === undefined,
        })
    if (selection.kind === 'missing') return selection
    const { content } = selection
    const pace = this.#options.newPace?.() ?? unpaced
    const namespaces = await paced(
      namespaceTreeInSteps(content.messages, sha256, chain.summaries.leaves, merkleRootOfIds),
      pace,
    )
    const state = await trie.execute(
      chain.height,
      content.messages.map(({ message }) => message.data),
      trieRulesAt(set, height),
      pace,
    )
    if (state === undefined) return { kind: 'overtaken' }
    const made = makeHeader({
      chainId: genesis.chainId,
      height,
      view: parts.view,
      leader: parts.leader,
      vrfProof: parts.vrfProof,
      commitments,
      powers,
      content,
      namespaces,
      previous: { id: chain.blockId, time: chain.time },
      stateHeight: height,
      stateRoot: state.stateRoot,
      validatorsHash: set.hash,
      nextValidatorsHash: nextSet.hash,
      sha256,
      sequenceRootOf: merkleRootOfIds,
    })
    return { kind: 'executed', ...made, content, beacon, state }
  }

  /** Returns those of `ids` that are already in the chain.
   *  @param oldest lowest height that counts for deduplication. */
  async #batchesInChain(ids: readonly BatchId[], oldest: Height): Promise<Set<BatchId>> {
    const heights = await this.#options.store.batchHeights(ids)
    return new Set(ids.filter((_, at) => (heights[at] ?? 0) >= oldest))
  }

  async #messagesInChain(ids: readonly MessageId[], oldest: Height): Promise<Set<MessageId>> {
    // Most messages were looked up when they entered the pool, and the pool has since dropped any that entered the
    // chain.
    const { isPending = () => false } = this.#options
    const unsure = ids.filter((id) => !isPending(id))
    if (unsure.length === 0) return new Set()
    return this.#options.store.messagesSince(unsure, oldest)
  }
}

/** A dummy batch that is larger than any block. Only its size is used. */
function oversizedBatch(genesis: Genesis): Batch {
  const { hash } = genesis
  return {
    id: hash as string as BatchId,
    author: hash as string as Batch['author'],
    messages: [],
    messageIds: [],
    bytes: new Uint8Array(decodingLimits(genesis).limits.maxBlockBytes + 1),
    signature: new Uint8Array(64),
  }
}
