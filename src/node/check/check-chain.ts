// Replays a stored chain from genesis into another database, as block sync would. It uses only the stored blocks,
// verifies every signature in them and recomputes every header. `diseq check` then compares the two databases.
import { decodingLimits, type FinalBlock, type FrameContext } from '../../core/codec/index.ts'
import { leaderOf } from '../../core/consensus/index.ts'
import { sha256, sha256Hex, sha256OfAll, verifySignature } from '../../core/crypto/native/index.ts'
import { Mempool } from '../../core/mempool/index.ts'
import { FrameVerifier } from '../network/frames/verify.ts'
import {
  BlockExecution,
  ChainHead,
  type Executed,
  loadChain,
  nativeSchemes,
  openStateTrie,
  ValidatorSets,
  createSignedVerifier,
} from '../replica/index.ts'
import { conflictOf, type VerifySigned } from '../../core/sequencing/index.ts'
import {
  type ChainStore,
  type KeyValueStore,
  readPieces,
  type StoredPieces,
} from '../../state/storage/index.ts'
import type { LocalStateTrie } from '../../core/trie/index.ts'
import type { Batch, BatchId, Genesis, Height } from '../../core/types/index.ts'

/** Everything needed to check data of one network. */
export interface Network {
  readonly genesis: Genesis
  readonly context: FrameContext
  /** Validator sets, updated as blocks are replayed. */
  readonly sets: ValidatorSets
  readonly verifier: FrameVerifier
  readonly verifySigned: VerifySigned
  readonly fewestEraBlocks?: number | undefined
  readonly fullTrieLeaves?: number | undefined
}

/** @param sets defaults to the genesis set; pass others if the replay starts later. */
export function networkOf(genesis: Genesis, sets = new ValidatorSets(genesis)): Network {
  return {
    genesis,
    context: { ...decodingLimits(genesis), sha256 },
    sets,
    verifier: new FrameVerifier({
      genesis,
      sets,
      crypto: { sha256, sha256Hex, sha256OfAll, verifySignature },
      convicts: ({ first, second }) => conflictOf(first, second, genesis.faultModel) !== undefined,
    }),
    verifySigned: createSignedVerifier(genesis, nativeSchemes),
  }
}

export class Replay {
  readonly #trie: LocalStateTrie
  readonly #network: Network
  readonly #stored: KeyValueStore
  readonly #head: ChainHead
  readonly #execution: BlockExecution

  /** @param rebuilt receives the replayed blocks. It is empty, or holds the base of a chain that starts after
   *  genesis. */
  static async of(options: {
    network: Network
    stored: KeyValueStore
    rebuilt: ChainStore
  }): Promise<Replay> {
    const { network, rebuilt } = options
    const trie = await openStateTrie({ store: rebuilt, fullTrieLeaves: network.fullTrieLeaves })
    const state = await loadChain({ genesis: network.genesis, store: rebuilt, trie })
    return new Replay({ ...options, state, trie })
  }

  private constructor({
    network,
    stored,
    rebuilt,
    state,
    trie,
  }: {
    network: Network
    stored: KeyValueStore
    rebuilt: ChainStore
    state: ChainHead['state']
    trie: LocalStateTrie
  }) {
    const { genesis, sets, verifySigned, fewestEraBlocks } = network
    // This mempool stays empty: mempools are local to a node and are not compared.
    const mempool = new Mempool({ maxBytes: 0, maxBatches: 0, reservedAuthors: [], nextHeight: 1 })
    this.#network = network
    this.#stored = stored
    this.#trie = trie
    this.#head = new ChainHead({ store: rebuilt, mempool, sets, genesis, state, trie })
    this.#execution = new BlockExecution({
      genesis,
      store: rebuilt,
      trie,
      sha256,
      verifySigned,
      batchOf: () => undefined,
      fewestEraBlocks,
    })
  }

  /** Trie of the replayed blocks. */
  get trie(): LocalStateTrie {
    return this.#trie
  }

  /** Height of the last replayed block. */
  get height(): Height {
    return this.#head.state.height
  }

  /** Replays the next block. The chain ends at the first height without stored data.
   *  @returns `halted` if the block is invalid for the given reasons; nothing was stored. */
  async next(): Promise<
    { readonly kind: 'taken' | 'end' } | { readonly kind: 'halted'; readonly problems: readonly string[] }
  > {
    const pieces = await readPieces(this.#stored, this.height + 1, this.#network.context)
    const { name, final } = pieces.head
    const halted = (...problems: readonly string[]) => ({ kind: 'halted' as const, problems })
    if (final === undefined) return pieces.hasHeader ? halted(`${name}: missing`) : { kind: 'end' }

    const fault = final.ok ? this.#faultOfHead(final.value) : final.reason
    if (!final.ok || fault !== undefined) return halted(`${name}: ${fault}`)
    const { batches, problems } = this.#sortBatches(pieces)
    const executed = await this.#execute(final.value, batches)
    if (typeof executed === 'string')
      return halted(...(problems.length > 0 ? problems : [`${name}: ${executed}`]))

    // Extra stored batches are detected when the databases are compared.
    await this.#head.append({ ...final.value, batches: executed.content.batches }, executed)
    return { kind: 'taken' }
  }

  #faultOfHead(final: FinalBlock): string | undefined {
    const { block } = final
    const { height, leader, view, previousBlockId } = block.header
    if (height !== this.height + 1) return `a block of height ${height}`
    if (previousBlockId !== this.#head.state.blockId) return 'does not follow the previous block'
    const verified = this.#network.verifier.verifyFinalBlock(final)
    if (!verified.ok) return `${verified.rejected}: ${verified.detail}`
    const due = leaderOf(this.#head.context().leaders, view)
    return leader === due ? undefined : `proposed by validator ${leader}, but the leader was validator ${due}`
  }

  /** Separates the intact, validly signed batches from the rest, which are reported as problems. */
  #sortBatches(pieces: StoredPieces): { batches: Map<BatchId, Batch>; problems: string[] } {
    const batches = new Map<BatchId, Batch>()
    const problems: string[] = []
    for (const { name, batch } of pieces.batches) {
      const fault = batch.ok ? faultOfBatch(this.#network, batch.value) : batch.reason
      if (fault !== undefined) problems.push(`${name}: ${fault}`)
      else if (batch.ok) batches.set(batch.value.id, batch.value)
    }
    return { batches, problems }
  }

  /** Re-executes the block, or returns why the result differs. */
  async #execute({ block }: FinalBlock, batches: ReadonlyMap<BatchId, Batch>): Promise<Executed | string> {
    const result = await this.#execution.checkFinal(this.#head.state, block, batches)
    if (result.kind === 'executed') return result
    if (result.kind === 'missing') return `batches of the block are missing, such as ${result.batchIds[0]}`
    return result.kind === 'invalid' ? result.reason : 'it does not follow the previous block'
  }
}

export function faultOfBatch({ verifier }: Network, batch: Batch): string | undefined {
  const verified = verifier.verifyFrame({ kind: 'batch', batch })
  return verified.ok ? undefined : `${verified.rejected}: ${verified.detail}`
}
