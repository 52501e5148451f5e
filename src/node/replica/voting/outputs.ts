// Performs the consensus core's outputs in a fixed order: persist, sign, send, and finally start timers and
// asynchronous work. The results of that work return to the core as inputs. pool-commitments.ts builds pool commitments
// (signed lists of pending batches), and core-timers.ts sets timers.
import { heightOf } from '../../../core/codec/index.ts'
import type { Output } from '../../../core/consensus/index.ts'
import type { ChainStore, HeightFrame } from '../../../state/storage/index.ts'
import type { Block, BlockId, Statement, ValidatorIndex, Vote } from '../../../core/types/index.ts'
import { InvariantBroken } from '../../../util/assert.ts'
import type { BlockWork } from '../blocks/block-work.ts'
import type { ChainHead } from '../blocks/chain-head.ts'
import type { HeldBatches } from '../blocks/held-batches.ts'
import { isUnsigned } from '../blocks/unsigned.ts'
import { type Transport, trustedFrame } from '../ports.ts'
import type { Unsigned } from '../signing/own-statements.ts'
import type { AnySigning } from '../signing/signing.ts'
import type { BlockRest } from '../pool/block-rest.ts'
import type { CommitmentTiming } from './commitment-timing.ts'
import type { CoreTimers } from './core-timers.ts'
import type { InputQueue } from './input-queue.ts'
import type { LeaderTurns } from './leader-turns.ts'
import type { PoolCommitments } from './pool-commitments.ts'
import type { UnbackedCommitments } from './unbacked-commitments.ts'
import type { VrfProofs } from './vrf-proofs.ts'

export interface OutputsOptions {
  readonly inputs: InputQueue
  readonly timers: Pick<CoreTimers, 'arm'>
  readonly turns?: Pick<LeaderTurns, 'onCommitment'> | undefined
  readonly rest?: Pick<BlockRest, 'onOutput' | 'holdsBatch'> | undefined
  readonly timing?: Pick<CommitmentTiming, 'isWorthwhile' | 'startSigning'> | undefined
  readonly batches: Pick<HeldBatches, 'keep' | 'save'>
  readonly commitments: PoolCommitments
  readonly unbacked: Pick<UnbackedCommitments, 'onUnbuildable' | 'isReplacement'>
  readonly proofs: VrfProofs
  /** Undefined if the node is not a validator. */
  readonly signing: AnySigning | undefined
  /** Returns the statements that may be signed now. Defaults to all of them. */
  readonly allowed?: ((wanted: readonly Unsigned[]) => readonly Unsigned[]) | undefined
  readonly transport: Pick<Transport, 'publish'>
  readonly store: Pick<ChainStore, 'noteSigningNumber'>
  readonly head: Pick<ChainHead, 'state'>
  readonly work: Pick<BlockWork, 'execute' | 'batchesOf' | 'build' | 'appendFinal'>
  /** Asks peers for the current height's blocks and frames that this node lacks. */
  readonly gossipRepair: {
    awaitFinalBlock(blockId: BlockId, onBlock: (block: Block) => void): void
    fetchBlock(blockId: BlockId, holders: readonly ValidatorIndex[]): void
    /** Schedules a request for the missing frames. The request also pushes this node's own frames. */
    soon(): void
  }
  readonly submissions: { onVote(): void }
  readonly admission: { settled(): Promise<void> }
  readonly evidence: { report(pair: readonly [Statement, Statement]): void }
  /** Called on an invariant violation or a disk failure. The process must stop. */
  readonly onFatal: (error: unknown) => void
}

export class Outputs {
  readonly #options: OutputsOptions
  /** Blocks and certificates to save before the next signature. */
  #frames: HeightFrame[] = []

  constructor(options: OutputsOptions) {
    this.#options = options
  }

  /** Resolves when everything is persisted and sent. Timers and asynchronous work have been started by then. */
  async perform(outputs: readonly Output[]): Promise<void> {
    const { transport, head, commitments, submissions, admission, rest } = this.#options
    if (rest !== undefined) for (const output of outputs) rest.onOutput(output)
    // Let the pool finish admitting batches, so that the commitment also lists those that arrived with the last votes.
    if (outputs.some(({ kind }) => kind === 'make-commitment')) await admission.settled()
    const unsigned: Unsigned[] = []
    const later: Output[] = []
    for (const output of outputs) {
      switch (output.kind) {
        case 'forward-certificate':
          transport.publish({ kind: 'certificate', certificate: output.certificate })
          break
        case 'save-certificate':
          this.#frames.push({ kind: 'certificate', certificate: output.certificate })
          break
        case 'save-block':
          this.#saveBlock(output.block)
          break
        case 'sign-vote':
          unsigned.push({ kind: 'vote', body: output.body })
          if (this.#takesBatches(output.body)) submissions.onVote()
          break
        case 'sign-proposal':
          unsigned.push({ kind: 'proposal', proposal: output.proposal })
          break
        case 'make-commitment': {
          const commitment = commitments.make(output)
          if (commitment === undefined) break
          unsigned.push({ kind: 'pool-commitment', commitment })
          this.#options.turns?.onCommitment(commitment.height)
          break
        }
        default:
          later.push(output)
      }
    }
    this.#frames = this.#frames.filter((frame) => heightOf(frame) > head.state.height)
    await this.#sign(unsigned)
    for (const output of later) this.#performLater(output)
  }

  /** Whether batches that are sent with this vote are just in time for the next block. */
  #takesBatches({ kind }: Pick<Vote, 'kind'>): boolean {
    if (this.#options.rest?.holdsBatch === true) return false
    return kind === 'notarize' || (kind === 'finalize' && this.#options.timing?.isWorthwhile === true)
  }

  #performLater(output: Output): void {
    const { timers, gossipRepair, evidence, unbacked, onFatal } = this.#options
    switch (output.kind) {
      case 'arm-timer':
        timers.arm(output.timer, output.growth)
        return
      case 'build-block':
        this.#build(output).catch(onFatal)
        return
      case 'check-block':
        this.#check(output.block).catch(onFatal)
        return
      case 'fetch-block':
        gossipRepair.fetchBlock(output.blockId, output.holders)
        return
      case 'fetch-view':
      case 'resend-own':
        gossipRepair.soon()
        return
      case 'append-block':
        this.#append(output)
        return
      case 'evidence':
        if (!unbacked.isReplacement(output.pair)) evidence.report(output.pair)
    }
  }

  #append({ finalization, block }: Extract<Output, { kind: 'append-block' }>): void {
    const { work, gossipRepair, onFatal } = this.#options
    const append = (final: Block) => void work.appendFinal(finalization, final).catch(onFatal)
    // A block without content or signature must be fetched, unless block sync gets it first.
    if (block === undefined || isUnsigned(block)) gossipRepair.awaitFinalBlock(finalization.blockId, append)
    else append(block)
  }

  /** D1, the write-ahead rule: persist the data that the signatures depend on, then sign through the signing record
   *  (double-sign protection), then send the frames. Only then are the signed statements fed back to the core. */
  async #sign(unsigned: readonly Unsigned[]): Promise<void> {
    const { signing, batches, allowed, timing, onFatal } = this.#options
    if (unsigned.length === 0 || signing === undefined) return
    const onSigned = timing?.startSigning()
    await batches.save(this.#frames.splice(0))
    const signed = signing.signAll(allowed?.(unsigned) ?? unsigned)
    const send = (statements: readonly Statement[]): Promise<void> => {
      onSigned?.()
      return this.#send(statements, signing)
    }
    // Do not wait for a remote signer, which may be offline. The node keeps following the chain, and the core accepts
    // this validator's votes whenever they arrive.
    if (signing.answersLater === true) signed.then(send).catch(onFatal)
    else await send(await signed)
  }

  async #send(signed: readonly Statement[], signing: AnySigning): Promise<void> {
    const { store, transport, inputs } = this.#options
    if (inputs.isClosed) return
    // D3: if the process dies once a signature has left, the number must expose a record that lacks that signature.
    await store.noteSigningNumber(signing.number)
    if (inputs.isClosed) return
    for (const item of signed) {
      if (item.kind === 'proposal') fillBlockSignature(item)
      transport.publish(item)
    }
    inputs.addFirst(...signed.map(trustedFrame))
  }

  /** D1: the block must be on disk before it is voted for or proposed. */
  #saveBlock(block: Block): void {
    const { head, work, batches } = this.#options
    const { height } = block.header
    // No peer will request data for a height that has been finalized in the meantime.
    if (height <= head.state.height) return
    const content = work.batchesOf(block.id)
    if (content === undefined) throw new InvariantBroken(`would sign block ${block.id} without its batches`)
    this.#frames.push({ kind: 'block', block })
    for (const batch of content) batches.keep(batch, height)
  }

  async #check(block: Block): Promise<void> {
    const executed = await this.#options.work.execute(block)
    if (executed === undefined) return
    this.#options.inputs.add({ kind: 'block-checked', blockId: block.id, valid: executed !== 'invalid' })
  }

  async #build(output: Extract<Output, { kind: 'build-block' }>): Promise<void> {
    const { height, view, commitments } = output
    const { proofs, work, inputs, unbacked } = this.#options
    const proof = proofs.prove()
    const vrfProof = proof instanceof Uint8Array ? proof : await proof.catch(() => undefined)
    const block = vrfProof && (await work.build({ height, view, vrfProof, commitments }))
    if (block !== undefined) return inputs.add({ kind: 'block-built', height, view, block })
    inputs.add({ kind: 'block-unbuildable', height, view })
    unbacked.onUnbuildable(height)
  }
}

/** A leader's block is saved before it is signed, so the signature is filled in later. */
function fillBlockSignature({ proposal }: Extract<Statement, { kind: 'proposal' }>): void {
  if (proposal.block?.header.view === proposal.view) proposal.block.signature.set(proposal.signature)
}
