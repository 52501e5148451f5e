// Extends a node's chain without consensus, using the node's own block execution and whatever keys the writer holds.
// A signature for which it lacks the key is made with another one.
import type { ChainState } from '../../core/chain/index.ts'
import {
  decodeBatch,
  encodeBatchBody,
  encodePoolCommitmentBody,
  encodeProposalBody,
  encodeReadyBody,
  encodeSetRequest,
  encodeVoteBody,
  type FinalBlock,
} from '../../core/codec/index.ts'
import { leaderOf } from '../../core/consensus/index.ts'
import {
  type SigningKind,
  sha256,
  sha256Hex,
  signingInput,
  vrfInput,
} from '../../core/crypto/native/index.ts'
import { BlockExecution, type ChainReplica } from '../../node/replica/index.ts'
import { messageOfSetChange } from '../../core/sequencing/index.ts'
import type { Batch, BatchId, Hash, Message, SetPlan, ValidatorSet } from '../../core/types/index.ts'
import { assert } from '../../util/assert.ts'
import { thresholdsOfModel } from '../checks/context.ts'
import type { SimulatedNode } from '../node.ts'
import { type Common, fewestEraBlocks } from '../process.ts'
import { identityOf } from '../schemes.ts'
import { outsider } from './stage.ts'

/** Whether a party holds the keys of a validator. */
export type Holds = (validator: number) => boolean

export function membersOf({ validators }: Pick<SetPlan, 'validators'>): number[] {
  return validators.flatMap(({ power }, index) => (power > 0 ? [index] : []))
}

export function holdsQuorum(holds: Holds, { validators }: ValidatorSet, { genesis }: Common): boolean {
  const powers = validators.map(({ power }) => power)
  const held = powers.reduce((sum, power, index) => sum + (holds(index) ? power : 0), 0)
  return held >= thresholdsOfModel(powers, genesis.faultModel).quorum
}

export class BlockWriter {
  readonly #common: Common
  readonly #holds: Holds
  readonly #head: ChainReplica['head']
  readonly #execution: BlockExecution
  #batches = new Map<BatchId, Batch>()

  constructor({ replica, store }: SimulatedNode, common: Common, holds: Holds) {
    assert(replica !== undefined && store !== undefined, 'the node is down')
    this.#common = common
    this.#holds = holds
    this.#head = replica.head
    const batchOf = (id: BatchId) => this.#batches.get(id)
    const parts = { store, trie: replica.trie, sha256, batchOf, fewestEraBlocks }
    this.#execution = new BlockExecution({ ...common, ...parts, verifySigned: () => true })
  }

  get state(): ChainState {
    return this.#head.state
  }

  /** Appends a block that consensus made. */
  async copy(final: FinalBlock): Promise<FinalBlock> {
    const batches = new Map(final.batches.map((batch) => [batch.id, batch]))
    const executed = await this.#execution.checkFinal(this.state, final.block, batches)
    assert(executed.kind === 'executed', 'a final block does not execute')
    return (await this.#head.append(final, executed)).final
  }

  /** Appends a new block. @param set signs it, even if the previous block names another set. */
  async write(batches: readonly Batch[], time: number, set = this.state.set): Promise<FinalBlock> {
    const { genesis, schemes } = this.#common
    const state = set === this.state.set ? this.state : { ...this.state, set, nextSet: set }
    const height = state.height + 1
    const signers = membersOf(set).filter(this.#holds)
    const { leaders } = this.#head.context()
    const view = [...leaders.keys()].find((each) => signers.includes(leaderOf(leaders, each)))
    const leader = view === undefined ? (signers[0] ?? leaderOf(leaders, 0)) : leaderOf(leaders, view)
    this.#batches = new Map(batches.map((batch) => [batch.id, batch]))
    const entries = [...this.#batches.keys()].sort().map((batchId) => ({ batchId, receivedAt: time }))
    const listed = { height, time, entries: entries.slice(0, set.limits.maxCommitmentEntries) }
    const bytes = encodePoolCommitmentBody(listed)
    const commitments = (holdsQuorum(this.#holds, set, this.#common) ? signers : membersOf(set)).map(
      (validator) => ({ ...listed, bytes, ...this.#signed(validator, 'pool-commitment', bytes) }),
    )
    const alpha = vrfInput({ genesisHash: genesis.hash, height, beacon: state.beacon })
    const vrfProof = schemes.secretsOf(this.#identityFor(leader), 'node').prove(alpha)
    const executed = await this.#execution.build(state, { view: view ?? 0, leader, vrfProof, commitments })
    assert(executed.kind === 'executed', `no block can be built: ${'reason' in executed && executed.reason}`)
    const { id, header, headerBytes, content } = executed
    const at = { height, view: header.view, blockId: id }
    const { signature } = this.#signed(leader, 'proposal', encodeProposalBody(at))
    const vote = encodeVoteBody({ kind: 'finalize', ...at })
    const signatures = commitments.map(({ validator }) => this.#signed(validator, 'finalize', vote))
    const block = { id, header, headerBytes, signature, commitments }
    const finalization = { kind: 'finalization', ...at, signatures } as const
    return (await this.#head.append({ block, finalization, batches: content.batches }, executed)).final
  }

  /** A batch with one message, for the next block. */
  batchOf(content: string | Message): Batch {
    const { genesis, schemes } = this.#common
    const { height, set } = this.state
    const lease = set.eraBlocks > 0 ? { lastHeight: height + 1 } : {}
    const message =
      typeof content === 'string'
        ? { namespace: 'log', data: Buffer.from(content), timestamp: height, ...lease }
        : content
    const author = identityOf(outsider)
    const bytes = encodeBatchBody(author.nodeKey, [message], set.limits)
    const input = signingInput({ kind: 'batch', genesisHash: genesis.hash, bytes })
    const signature = schemes.secretsOf(author, 'node').sign(input)
    const batch = decodeBatch({ bytes, signature }, { limits: set.limits, sha256 })
    assert(batch.ok, 'a batch does not decode')
    return batch.value
  }

  /** A change request for the next block. */
  request({ protocol, eraBlocks, limits, validators }: SetPlan): Batch {
    const { nextSet, height, blockId, time } = this.state
    const plan = { protocol, eraBlocks, limits, validators }
    const requestBytes = encodeSetRequest({ ...plan, number: nextSet.number + 1, until: 2 * time })
    const confirmation = { time, height, blockId }
    const ready = encodeReadyBody(sha256Hex(requestBytes) as Hash, confirmation)
    const approvers = membersOf(nextSet).filter(
      (each) => this.#holds(each) || !holdsQuorum(this.#holds, nextSet, this.#common),
    )
    const change = {
      requestBytes,
      approvals: approvers.map((each) => this.#signed(each, 'set-approval', requestBytes)),
      ready: membersOf(plan).map((each) => ({ ...confirmation, ...this.#signed(each, 'set-ready', ready) })),
    }
    return this.batchOf(messageOfSetChange(change, height))
  }

  #signed(validator: number, kind: SigningKind, bytes: Uint8Array) {
    const { genesis, schemes } = this.#common
    const input = signingInput({ kind, genesisHash: genesis.hash, bytes })
    return { validator, signature: schemes.secretsOf(this.#identityFor(validator), 'voting').sign(input) }
  }

  #identityFor(validator: number) {
    return identityOf(this.#holds(validator) ? validator : outsider)
  }
}
