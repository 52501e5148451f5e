// The chain state that the next height depends on (protocol §3). Each final block produces a new `ChainState`. The
// state is not persisted: on restart it is recomputed from the last 16 blocks and the list of validators convicted of
// equivocation.
import { bytesToHex, concatBytes, hexToBytes, utf8ToBytes } from '@noble/hashes/utils.js'
import { protocolOfForest, setOfGenesis } from '../codec/index.ts'
import { absenceWindowBlocks, beginsEra, evidenceNamespace, evidenceOfMessage } from '../sequencing/index.ts'
import { EMPTY_TRIE, type Hasher, stateRootOf, type TrieRules, type TrieTop, topOf } from '../trie/index.ts'
import type {
  BatchId,
  Block,
  BlockId,
  Genesis,
  Hash,
  Height,
  SequencedMessage,
  TimeMs,
  ValidatorIndex,
  ValidatorSet,
} from '../types/index.ts'
import { noSummaries, type Summaries } from './summaries.ts'

/** Number of final blocks from which `restoreState` computes the state. */
export const restoreWindowBlocks = absenceWindowBlocks

export interface ChainState {
  /** Height of the last final block; 0 is genesis. */
  readonly height: Height
  readonly blockId: BlockId
  /** beacon(height): the random value that seeds leader election for the next height. */
  readonly beacon: Hash
  readonly time: TimeMs
  /** The trie after the block. */
  readonly trie: TrieTop
  readonly stateRoot: Hash
  /** For each of the last 16 blocks, the validators whose pool commitments it carries; newest block last. */
  readonly recentAttached: readonly ReadonlySet<ValidatorIndex>[]
  /** The commitments and batches of the last block. Validators use them when choosing batches for the next commitment
   *  (the listing rule, K2). */
  readonly lastBlock: {
    readonly commitments: Block['commitments']
    readonly batchIds: readonly BatchId[]
  }
  /** Validators with evidence against them in the chain. */
  readonly convicted: ReadonlySet<ValidatorIndex>
  /** The validator set of the next height. */
  readonly set: ValidatorSet
  /** The set for the height after that. Later sets are not yet determined. */
  readonly nextSet: ValidatorSet
  /** The namespace summaries before the next block, shared by all of its views (protocol NS5). */
  readonly summaries: Summaries
}

/** A final block and its results. */
export interface ChainStep {
  readonly block: Block
  /** beacon(block height), from its VRF proof. */
  readonly beacon: Hash
  readonly batchIds: readonly BatchId[]
  /** The trie after the block. */
  readonly trie: TrieTop
  /** Result of `convictedBy` for the block's messages. */
  readonly convicted: readonly ValidatorIndex[]
  /** The validator set that applies two heights after the block (`nextSet` in sequencing). */
  readonly nextSet: ValidatorSet
  /** Result of `summariesAfter`; none by default. */
  readonly summaries?: Summaries
}

/** The state before the first block (protocol §3): the block id is the genesis hash, and the beacon is the SHA-256 of a
 *  label and that hash. */
export function genesisState(genesis: Genesis, sha256: Hasher): ChainState {
  const seed = concatBytes(utf8ToBytes('diseq/1/beacon'), hexToBytes(genesis.hash))
  const set = setOfGenesis(genesis)
  return {
    height: 0,
    blockId: genesis.hash as BlockId,
    beacon: bytesToHex(sha256(seed)) as Hash,
    time: genesis.time,
    trie: topOf(EMPTY_TRIE),
    stateRoot: stateRootOf(EMPTY_TRIE),
    recentAttached: [],
    lastBlock: { commitments: [], batchIds: [] },
    convicted: new Set(),
    set,
    nextSet: set,
    summaries: noSummaries,
  }
}

/** Returns the state after the next block.
 *  @throws RangeError unless the block follows `state` and `trie` matches its header. */
export function advance(state: ChainState, step: ChainStep): ChainState {
  const { block, beacon, batchIds, trie, summaries = noSummaries } = step
  const { height, time, previousBlockId } = block.header
  if (height !== state.height + 1 || previousBlockId !== state.blockId) {
    throw new RangeError(`block ${height} does not follow block ${state.height}`)
  }
  const stateRoot = stateRootOf(trie)
  if (stateRoot !== block.header.stateRoot) throw new RangeError(`block ${height} has a different trie root`)

  const recentAttached = [...state.recentAttached, attachedTo(block)].slice(-absenceWindowBlocks)
  const convicted =
    step.convicted.length === 0 ? state.convicted : new Set([...state.convicted, ...step.convicted])
  const sets = { set: state.nextSet, nextSet: step.nextSet }
  return {
    height,
    blockId: block.id,
    beacon,
    time,
    trie,
    stateRoot,
    recentAttached,
    lastBlock: { commitments: block.commitments, batchIds },
    convicted,
    ...sets,
    summaries,
  }
}

/** The trie's rules at a height.
 *  @param set the validator set in effect at `height`. */
export function trieRulesAt(set: ValidatorSet, height: Height): TrieRules {
  return { beginsEra: beginsEra(set, height), isForest: set.protocol >= protocolOfForest }
}

/** Validators convicted by a block's messages. A block includes only valid evidence, and only against validators that
 *  are not convicted yet. */
export function convictedBy(messages: readonly SequencedMessage[]): ValidatorIndex[] {
  const convicted: ValidatorIndex[] = []
  for (const { message } of messages) {
    if (message.namespace !== evidenceNamespace) continue
    const evidence = evidenceOfMessage(message)
    if (evidence.ok) convicted.push(evidence.value.validator)
  }
  return convicted
}

/** Rebuilds, from a stored chain, the state that `advance` had reached.
 *  @param recent the last `restoreWindowBlocks` final blocks, oldest first; fewer only if the chain is shorter.
 *  @param beacon the last block's beacon.
 *  @param trie the trie after the last block.
 *  @param convicted validators with evidence against them anywhere in the chain.
 *  @param sets the sets for the two heights after the last block.
 *  @throws RangeError if blocks are missing or `trie` does not match the last header. */
export function restoreState({
  genesis,
  sha256,
  recent,
  beacon,
  trie,
  convicted,
  sets,
  summaries = noSummaries,
}: {
  readonly genesis: Genesis
  readonly sha256: Hasher
  readonly recent: readonly { readonly block: Block; readonly batchIds: readonly BatchId[] }[]
  readonly beacon: Hash
  readonly trie: TrieTop
  readonly convicted: Iterable<ValidatorIndex>
  readonly sets: Pick<ChainState, 'set' | 'nextSet'>
  readonly summaries?: Summaries
}): ChainState {
  const newest = recent.at(-1)
  if (newest === undefined) return genesisState(genesis, sha256)
  const last = newest.block
  if (recent.length < Math.min(last.header.height, restoreWindowBlocks)) {
    throw new RangeError(`${recent.length} blocks are too few to resume after block ${last.header.height}`)
  }
  const { height, time, stateRoot } = last.header
  // At the boundary between two eras, the previous era's trie may no longer be available.
  const isBetween = trie.hash === null && beginsEra(sets.set, height + 1)
  if (stateRootOf(trie) !== stateRoot && !isBetween)
    throw new RangeError(`block ${height} has a different trie root`)

  const lastBlock = { commitments: last.commitments, batchIds: newest.batchIds }
  const recentAttached = recent.slice(-absenceWindowBlocks).map(({ block }) => attachedTo(block))
  const { set, nextSet } = sets
  const ids = { height, blockId: last.id, beacon, time, summaries }
  return { ...ids, trie, stateRoot, recentAttached, lastBlock, convicted: new Set(convicted), set, nextSet }
}

function attachedTo(block: Block): Set<ValidatorIndex> {
  return new Set(block.commitments.map(({ validator }) => validator))
}
