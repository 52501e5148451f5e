// Makes a real chain without a network. It has the keys of all validators and uses the node's own code, so every
// signature and VRF proof is genuine. For tests of proofs, the API, light clients and `diseq check`.
import assert from 'node:assert/strict'
import { type ChainState, genesisState } from '../../src/core/chain/index.ts'
import {
  commitmentEntriesMax,
  decodeBatch,
  decodePoolCommitment,
  defaultLimits,
  encodeBatchBody,
  encodePoolCommitmentBody,
  encodeProposalBody,
  encodeVoteBody,
  type FinalBlock,
  peerIdOf,
  withHashes,
  messageIdOf,
} from '../../src/core/codec/index.ts'
import { leaderOf } from '../../src/core/consensus/index.ts'
import {
  createSigner,
  createVrfProver,
  type SigningKind,
  sha256,
  signingInput,
  vrfInput,
  vrfSeedFromVotingSeed,
} from '../../src/core/crypto/native/index.ts'
import { type NodeKeys, publicKeysOf } from '../../src/state/home/keys.ts'
import { Mempool } from '../../src/core/mempool/index.ts'
import { ChainHead, type FinalEvent } from '../../src/node/replica/blocks/chain-head.ts'
import { BlockExecution, type Executed } from '../../src/node/replica/blocks/execution.ts'
import { openStateTrie, openTrie } from '../../src/node/replica/blocks/open-trie.ts'
import { loadChain, ValidatorSets } from '../../src/node/replica/index.ts'
import { nativeSchemes, createSignedVerifier } from '../../src/node/replica/signature-schemes.ts'
import { lastHeightOf, makeEvidence, messageOfEvidence } from '../../src/core/sequencing/index.ts'
import {
  ChainStore,
  defaultPartMessages,
  type KeyValueStore,
  type LogEntry,
} from '../../src/state/storage/index.ts'
import type { CheckpointRule, LocalStateTrie } from '../../src/core/trie/index.ts'
import type {
  Batch,
  BatchId,
  Block,
  BlockId,
  Certificate,
  CertificateSignature,
  Evidence,
  FaultModel,
  Genesis,
  Height,
  Message,
  PoolCommitment,
  ProtocolLimits,
  ValidatorIndex,
  View,
  Vote,
  VoteBody,
} from '../../src/core/types/index.ts'
import { assertKnownOptions } from './known-options.ts'
import { MemoryStore } from './memory-store.ts'

export interface ChainBuilderOptions {
  /** Default 4. */
  readonly validatorCount?: number
  /** Powers by index; default 1 each. */
  readonly powers?: readonly number[]
  /** Another seed gives other keys. */
  readonly seed?: number
  readonly chainId?: string
  /** Default `byzantine`; `synchronous` with a delay of a second. */
  readonly faultModel?: FaultModel
  readonly limits?: Partial<ProtocolLimits>
  /** By default protocol 1. */
  readonly rules?: Pick<Genesis, 'protocol' | 'eraBlocks'>
  /** Leaves at which a trie is closed; by default as in a real chain. */
  readonly fullTrieLeaves?: number
  /** Store of the chain; by default in memory. */
  readonly store?: KeyValueStore
  /** Rule for writing the trie; by default it is written often. */
  readonly checkpointRule?: CheckpointRule
  /** Option of `ChainStore.open`; by default that of a node. */
  readonly partMessages?: number
}

export interface BlockOptions {
  /** Messages of one more batch of validator 0's node, after `batches`. */
  readonly messages?: readonly Message[]
  readonly batches?: readonly Batch[]
  /** View in which the block is made; default 0. */
  readonly view?: View
  /** By default the validator whose turn it is. With another leader nobody may accept the block. */
  readonly leader?: ValidatorIndex
  /** View in which the block becomes final; default `view`. */
  readonly finalView?: View
  /** Validators with attached commitments, ascending; default all. */
  readonly attached?: readonly ValidatorIndex[]
  /** Signers of the finalization, ascending; default all. */
  readonly signers?: readonly ValidatorIndex[]
  /** Time of the commitments; default 1 s after the block before. */
  readonly timeMs?: number
}

/** Time at which the chain begins. */
export const builderTimeMs = 1_700_000_000_000

const oftenRule: CheckpointRule = {
  dirtyBytesMax: 1e6,
  leavesMax: 1000,
  blocksMax: 4,
  pieceBytes: 1e6,
  slackBytes: 5_000,
}

type Signer = ReturnType<typeof createSigner>

export class ChainBuilder {
  readonly genesis: Genesis
  /** Secrets of the validators, by index. */
  readonly keys: readonly NodeKeys[]
  readonly store: ChainStore
  readonly trie: LocalStateTrie
  readonly mempool: Mempool
  readonly #voters: readonly Signer[]
  readonly #nodes: readonly Signer[]
  readonly #provers: ReturnType<typeof createVrfProver>[] = []
  readonly #head: ChainHead
  readonly #execution: BlockExecution
  readonly #batches = new Map<BatchId, Batch>()

  private constructor(
    genesis: Genesis,
    keys: readonly NodeKeys[],
    {
      store,
      trie,
      state,
      sets,
    }: { store: ChainStore; trie: LocalStateTrie; state: ChainState; sets: ValidatorSets },
  ) {
    this.genesis = genesis
    this.keys = keys
    this.store = store
    this.trie = trie
    this.mempool = new Mempool({
      maxBytes: 1 << 24,
      maxBatches: 1_000,
      reservedAuthors: [],
      nextHeight: state.height + 1,
      lastHeightOf: (message) => lastHeightOf(this.#head.state.set, message),
    })
    this.#voters = keys.map(({ votingSeed }) => createSigner(votingSeed))
    this.#nodes = keys.map(({ nodeSeed }) => createSigner(nodeSeed))
    this.#head = new ChainHead({
      store,
      mempool: this.mempool,
      sets,
      genesis,
      state,
      trie: this.trie,
    })
    this.#execution = new BlockExecution({
      genesis,
      store,
      trie: this.trie,
      sha256,
      verifySigned: createSignedVerifier(genesis, nativeSchemes),
      batchOf: (id) => this.#batches.get(id),
      fewestEraBlocks: 4,
    })
  }

  /** A chain at genesis, or the one that a builder with the same options left in `store`. */
  static async create(options: ChainBuilderOptions = {}): Promise<ChainBuilder> {
    assertKnownOptions(
      options,
      'validatorCount powers seed chainId faultModel limits rules fullTrieLeaves store checkpointRule partMessages',
    )
    const { validatorCount = options.powers?.length ?? 4, seed = 0, chainId = 'test' } = options
    const keys = Array.from({ length: validatorCount }, (_, index) => keysOf(seed, index))
    const validators = keys.map((own, index) => {
      const { votingKey, vrfKey, nodeKey } = publicKeysOf(own)
      const power = options.powers?.[index] ?? 1
      return { name: `v${index}`, votingKey, vrfKey, peerId: peerIdOf(nodeKey), nodeKey, power }
    })
    const limits = { ...defaultLimits, ...options.limits }
    const { faultModel = 'byzantine' } = options
    const model = faultModel === 'synchronous' ? { faultModel, deltaMs: 1_000 } : { faultModel }
    const genesis = withHashes(
      { chainId, time: builderTimeMs, ...model, limits, validators, ...options.rules },
      sha256,
    )
    const { store: disk = new MemoryStore(), partMessages = defaultPartMessages } = options
    const store = await ChainStore.open({ store: disk, genesis, partMessages })
    const { checkpointRule: rule = oftenRule } = options
    const settings = { store, rule, fullTrieLeaves: options.fullTrieLeaves }
    const isNew = store.tip.height === 0
    const trie = isNew ? openTrie(settings) : await openStateTrie(settings)
    const state = isNew ? genesisState(genesis, sha256) : await loadChain({ genesis, store, trie })
    const sets = isNew ? new ValidatorSets(genesis) : await ValidatorSets.of(genesis, store)
    return new ChainBuilder(genesis, keys, { store, trie, state, sets })
  }

  /** State after the last block. */
  get state(): ChainState {
    return this.#head.state
  }

  /** Leader of a view of the next height. */
  leaderOf(view: View): ValidatorIndex {
    return leaderOf(this.#head.context().leaders, view)
  }

  /** Makes, signs, finalises and stores the next block as `options` say. */
  async addBlock(options: BlockOptions = {}): Promise<FinalEvent> {
    const { block, executed } = await this.makeBlock(options)
    const { view = 0, finalView = view, signers = this.#everyone() } = options
    const { height } = block.header
    const body = { kind: 'finalize', height, view: finalView, blockId: block.id } as const
    const finalization = this.certificate(body, signers)
    assert(finalization.kind === 'finalization')
    const { batches } = executed.content
    for (const { id } of batches) this.#batches.delete(id)
    return this.#head.append({ block, finalization, batches }, executed)
  }

  /** Adds blocks up to `height`, each with one message whose data is `block <height>`. */
  async addBlocksUpTo(height: Height): Promise<void> {
    while (this.state.height < height) {
      await this.addBlock({ messages: [aMessage(`block ${this.state.height + 1}`)] })
    }
  }

  /** Makes a possible next block, signed by its leader. */
  async makeBlock(options: BlockOptions = {}): Promise<{ block: Block; executed: Executed }> {
    assertKnownOptions(options, 'messages batches view leader finalView attached signers timeMs')
    const { messages = [], view = 0, attached = this.#everyone() } = options
    const batches = [...(options.batches ?? []), ...(messages.length === 0 ? [] : [this.batch(messages)])]
    for (const batch of batches) this.#batches.set(batch.id, batch)
    const height = this.state.height + 1
    const timeMs = options.timeMs ?? this.state.time + 1_000
    const commitments = attached.map((validator) => this.commitment({ validator, height, batches, timeMs }))
    const leader = options.leader ?? this.leaderOf(view)
    const alpha = vrfInput({ genesisHash: this.genesis.hash, height, beacon: this.state.beacon })
    this.#provers[leader] ??= createVrfProver(this.#keysOf(leader).vrfSeed)
    const vrfProof = this.#provers[leader].prove(alpha)
    const made = await this.#execution.build(this.state, { view, leader, vrfProof, commitments })
    if (made.kind !== 'executed') assert.fail(`no block can be made: ${JSON.stringify(made)}`)
    const { id, header, headerBytes } = made
    const body = encodeProposalBody({ height, view, blockId: id })
    const signature = this.signVote(leader, 'proposal', body)
    return { block: { id, header, headerBytes, signature, commitments }, executed: made }
  }

  /** A batch by the validator's node. */
  batch(messages: readonly Message[], author: ValidatorIndex = 0): Batch {
    const signer = at(this.#nodes, author)
    const bytes = encodeBatchBody(signer.publicKey, messages, this.genesis.limits)
    const signature = signer.sign(this.#input('batch', bytes))
    const decoded = decodeBatch({ bytes, signature }, { limits: this.genesis.limits, sha256 })
    assert(decoded.ok)
    return decoded.value
  }

  /** A commitment that received all batches at `timeMs`. */
  commitment(options: {
    validator: ValidatorIndex
    height: Height
    batches?: readonly Batch[]
    timeMs?: number
  }): PoolCommitment {
    const { validator, height, batches = [], timeMs = builderTimeMs } = options
    const entries = batches.map(({ id }) => ({ batchId: id, receivedAt: timeMs }))
    entries.sort((a, b) => (a.batchId < b.batchId ? -1 : 1))
    const bytes = encodePoolCommitmentBody({ height, time: timeMs, entries })
    const signature = this.signVote(validator, 'pool-commitment', bytes)
    const entriesMax = commitmentEntriesMax(this.genesis.limits, this.keys.length)
    const decoded = decodePoolCommitment({ validator, bytes, signature }, entriesMax)
    assert(decoded.ok)
    return decoded.value
  }

  vote(validator: ValidatorIndex, body: VoteBody): Vote {
    return { ...body, validator, signature: this.signVote(validator, body.kind, encodeVoteBody(body)) }
  }

  /** Certificate of the signers' votes for `body`. */
  certificate(body: VoteBody, signers: readonly ValidatorIndex[] = this.#everyone()): Certificate {
    const { height, view } = body
    const signatures = signers.map(
      (validator): CertificateSignature => ({ validator, signature: this.vote(validator, body).signature }),
    )
    if (body.kind === 'nullify') return { kind: 'nullification', height, view, signatures }
    const kind = body.kind === 'notarize' ? 'notarization' : 'finalization'
    return { kind, height, view, blockId: body.blockId, signatures }
  }

  /** Evidence against a validator that voted for two blocks. `messageOfEvidence` makes a message of it. */
  evidence(validator: ValidatorIndex, { height = 1, view = 0 } = {}): Evidence {
    const payload = (name: string) => {
      const blockId = Buffer.from(sha256(Buffer.from(name))).toString('hex') as BlockId
      const bytes = encodeVoteBody({ kind: 'notarize', height, view, blockId })
      return {
        kind: 'notarize' as const,
        bytes,
        signature: this.signVote(validator, 'notarize', bytes),
      }
    }
    const evidence = makeEvidence({
      validator,
      payloads: [payload('one'), payload('another')],
      faultModel: 'byzantine',
    })
    assert(evidence !== undefined)
    return evidence
  }

  evidenceMessage(validator: ValidatorIndex, at: { height?: Height; view?: View } = {}): Message {
    return messageOfEvidence(this.evidence(validator, at))
  }

  /** Signs with the validator's voting key. */
  signVote(validator: ValidatorIndex, kind: SigningKind, bytes: Uint8Array): Uint8Array {
    return at(this.#voters, validator).sign(this.#input(kind, bytes))
  }

  async readFinal(height: Height): Promise<FinalBlock> {
    const final = await this.store.readFinal(height)
    assert(final !== undefined, `there is no block ${height}`)
    return final
  }

  #input(kind: SigningKind, bytes: Uint8Array): Uint8Array {
    return signingInput({ kind, genesisHash: this.genesis.hash, bytes })
  }

  /** Validators of the next height. */
  #everyone(): ValidatorIndex[] {
    return this.state.set.validators.flatMap(({ power }, index) => (power > 0 ? [index] : []))
  }

  #keysOf(validator: ValidatorIndex): NodeKeys {
    return at(this.keys, validator)
  }
}

/** An entry of the submission log with one message. */
export function aLogEntry(text: string): LogEntry {
  const message = { data: new TextEncoder().encode(text), timestamp: 0 }
  return { number: 1, receivedAt: 5, messages: [{ id: messageIdOf(message, sha256), message }] }
}

/** A message with this text as its data. */
export function aMessage(text: string, fields: Partial<Message> = {}): Message {
  return { data: new TextEncoder().encode(text), timestamp: 7, ...fields }
}

function keysOf(seed: number, index: number): NodeKeys {
  const secret = (purpose: number) => sha256(Uint8Array.of(seed, index, purpose))
  const votingSeed = secret(1)
  return { votingSeed, vrfSeed: vrfSeedFromVotingSeed(votingSeed), nodeSeed: secret(2) }
}

function at<T>(items: readonly T[], index: number): T {
  const item = items[index]
  assert(item !== undefined, `there is no validator ${index}`)
  return item
}
