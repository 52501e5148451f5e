// A simulated node: a machine with a disk, signing record and clock, and the process that runs on it. It can crash at
// any point and restart from its disk.

import type { RequestName } from '../core/codec/index.ts'
import { protocolNumber } from '../core/codec/index.ts'
import { type SigningKind, signingInput } from '../core/crypto/native/index.ts'
import type { References } from '../node/network/inbound.ts'
import type { AnySigning, ChainReplica, Submission } from '../node/replica/index.ts'
import {
  type ChainStore,
  readRecord,
  readSigningNumber,
  SigningRecord,
  StorageError,
} from '../state/storage/index.ts'
import { TrieError } from '../core/trie/index.ts'
import type { Message, PeerId, SignedKind, ValidatorIndex } from '../core/types/index.ts'
import { errorMessage } from '../util/errors.ts'
import { Behaviours } from './behaviours.ts'
import { nodeOfPeerId } from './genesis.ts'
import { SimulatedHistory } from './history.ts'
import { type Common, type Machine, type ProcessEvents, SimulatedProcess } from './process.ts'
import type { Identity } from './schemes.ts'
import { SimulatedDisk } from './world/disk.ts'
import type { Guard } from './world/guard.ts'
import { Hardware } from './world/hardware.ts'
import type { Random } from './world/random.ts'
import { type ArmedCrash, isCrashDue, SimulatedRecordFile } from './world/record-disk.ts'
import type { SimulatedSigner } from './world/shared-signer.ts'

/** Events that a node reports to its run. */
interface NodeEvents extends ProcessEvents {
  readonly onFatal: (error: unknown) => void
  readonly onCrashed: () => void
}

interface NodeOptions {
  readonly number: number
  /** The index that its keys have, or would have, in the validator registry. */
  readonly validator: ValidatorIndex
  readonly peerId: PeerId
  readonly identity: Identity
  /** A remote signer that holds the signing record instead of this node. */
  readonly signer?: SimulatedSigner | undefined
  readonly common: Common
  readonly random: Random
  /** Decides which unsynced pages the disk loses. */
  readonly pageRandom: Random
  /** Decides whether and when the trie responds late. */
  readonly trieRandom: Random
  readonly events: NodeEvents
}

export class SimulatedNode implements Machine {
  readonly number: number
  /** The index that its keys have, or would have, in the validator registry. */
  readonly validator: ValidatorIndex
  readonly peerId: PeerId
  readonly hardware: Hardware
  readonly disk: SimulatedDisk
  readonly record: SimulatedRecordFile
  readonly history: SimulatedHistory
  readonly signer: SimulatedSigner | undefined
  /** The node's Byzantine behaviors; an honest node has none. */
  behaviours = new Behaviours()
  /** Clock skew: wall-clock time minus true time. */
  clockOffsetMs = 0
  /** The latest protocol version that its release supports. Takes effect at the next start. */
  knownProtocol = protocolNumber
  /** Extra delay added to everything that the node waits for. */
  lagMs = 0
  crashAtWrite: (ArmedCrash & { readonly losesPower: boolean }) | undefined
  /** The node refuses to sign, because its record is older than its database. */
  refusesToSign = false
  isCutFromSigner = false
  attestingKey: Machine['attestingKey']
  readonly #options: NodeOptions
  #process: SimulatedProcess | undefined

  constructor(options: NodeOptions) {
    const { number, validator, peerId, common, random, pageRandom } = options
    this.number = number
    this.validator = validator
    this.peerId = peerId
    this.#options = options
    this.signer = options.signer
    this.hardware = new Hardware(common.scheduler, common.hardware)
    const disk = {
      scheduler: common.scheduler,
      random,
      pageRandom,
      lagMs: () => this.lagMs,
      hardware: this.hardware,
      onWrite: (moment: 'before' | 'after') => this.#onWrite(moment),
    }
    this.disk = new SimulatedDisk(disk)
    this.record = new SimulatedRecordFile(disk)
    this.history = new SimulatedHistory(this.disk, disk)
  }

  get isUp(): boolean {
    return this.#process !== undefined
  }

  /** Whether it has direct streams to the validators among its peers. */
  get isValidator(): boolean {
    return this.replica?.sets.members.has(this.peerId) === true
  }

  get isByzantine(): boolean {
    return !this.behaviours.isEmpty
  }

  get detectsDoppelganger(): boolean {
    return this.behaviours.detectsDoppelganger
  }

  /** The node has stopped signing until an operator decides. */
  get isHalted(): boolean {
    return this.signing?.halted !== undefined
  }

  /** The number of the last signature in its own record; undefined with a remote signer. */
  get recordNumber(): number | undefined {
    return this.signer === undefined ? this.signing?.number : undefined
  }

  /** Undefined while the node is down or starting. */
  get replica(): ChainReplica | undefined {
    return this.#process?.replica
  }

  get signing(): AnySigning | undefined {
    return this.#process?.signing
  }

  get store(): ChainStore | undefined {
    return this.#process?.store
  }

  /** Undefined while the node is down or starting, and in the synchronous model. */
  get references(): References | undefined {
    return this.#process?.inbound?.references
  }

  get guard(): Guard | undefined {
    return this.#process?.guard
  }

  hasBanned(peer: PeerId): boolean {
    return this.#process?.inbound?.peerScores.isBanned(peer) === true
  }

  nowMs(): number {
    const { scheduler, genesis } = this.#options.common
    return Math.max(0, Math.floor(genesis.time + scheduler.nowMs + this.clockOffsetMs))
  }

  start(): void {
    if (this.#process !== undefined) return
    this.#process = new SimulatedProcess({
      ...this.#options,
      machine: this,
      sign: (kind, bytes) => this.signAnything(kind, bytes),
      accepts: (frame, from) => !this.isByzantine || this.behaviours.accepts(frame, nodeOfPeerId(from)),
      onRecordRead: (refusesToSign) => {
        this.refusesToSign = refusesToSign
      },
      onJoined: () => {
        this.crash({ losesPower: false })
        this.start()
      },
      onFailed: (error) => this.#fail(error),
    })
    this.#process.start()
  }

  /** `diseq signing resume`, with `--now` if the operator has decided. The node must be down. */
  async resume({ isDecided }: { readonly isDecided: boolean }): Promise<void> {
    const record = await this.#openRecord()
    await record.startRecovery(this.#databaseNumber, { isDecided })
    this.refusesToSign = false
  }

  /** Whether the node's signing record, or its signer's, has a signature or has started a recovery. The existence of a
   *  file does not show that, because a halt creates one too. */
  get hasSigned(): boolean {
    const { hash: genesisHash, faultModel } = this.#options.common.genesis
    const { votingKey } = this.#options.identity
    const { content } = (this.signer ?? this).record
    return content !== undefined && readRecord({ genesisHash, faultModel, votingKey }, content).number > 0
  }

  get #databaseNumber(): number {
    return readSigningNumber({ get: (key) => this.disk.lastWritten(key) })
  }

  #openRecord(): Promise<SigningRecord> {
    const { hash: genesisHash, faultModel } = this.#options.common.genesis
    const { votingKey } = this.#options.identity
    const sign = (kind: SignedKind, bytes: Uint8Array) => this.signAnything(kind, bytes)
    const file = this.record.open()
    return SigningRecord.open({ file, genesisHash, faultModel, votingKey, sign })
  }

  /** Kills the process immediately, in the middle of whatever it is doing. */
  crash({ losesPower }: { losesPower: boolean }): void {
    const process = this.#process
    if (process === undefined) return
    process.kill()
    this.#process = undefined
    this.crashAtWrite = undefined
    this.disk.crash({ losesPower })
    this.record.crash()
    this.hardware.crash()
    this.#options.events.onCrashed()
  }

  /** Handles a frame from another node, given as bytes. @returns whether gossip may forward it. */
  receive(bytes: Uint8Array, how: { readonly from: PeerId; readonly isDirect: boolean }): boolean {
    return this.#process?.inbound?.receive(bytes, how) === true
  }

  /** The response records for a request; undefined if no response is sent. */
  async answer(
    name: RequestName,
    body: Uint8Array,
    from: PeerId,
  ): Promise<readonly Uint8Array[] | undefined> {
    const process = this.#process
    if (process?.replica === undefined) return undefined
    const answers = this.behaviours.answersOf(process.replica.answers)
    const records = await process.inbound?.answer(
      { name, body, from },
      process.guard?.answersOf(answers) ?? answers,
    )
    return process.isAlive ? records : undefined
  }

  /** @throws Error while the node is down. */
  async submit(
    messages: readonly Message[],
    how: { readonly isGroup?: boolean | undefined } = {},
  ): Promise<Submission> {
    const replica = this.replica
    if (replica === undefined) throw new Error('the node is down')
    return replica.submit(messages, how)
  }

  /** Signs anything with the voting key, for Byzantine behaviors. */
  signAnything(kind: SigningKind, bytes: Uint8Array): Uint8Array {
    const { common, identity } = this.#options
    return common.schemes
      .secretsOf(identity, 'voting')
      .sign(signingInput({ kind, genesisHash: common.genesis.hash, bytes }))
  }

  #onWrite(moment: 'before' | 'after'): boolean {
    const armed = this.crashAtWrite
    if (armed === undefined || !isCrashDue(armed, moment)) return false
    this.crash({ losesPower: armed.losesPower })
    return true
  }

  /** Stops the process after a disk failure or an invariant violation. */
  #fail(error: unknown): void {
    this.#options.events.onLog('fatal', errorMessage(error), {})
    const isDisk =
      error instanceof StorageError
        ? this.disk.isFull || this.record.isFull || this.disk.isDamaged || error.code === 'record-corrupted'
        : error instanceof TrieError && error.code === 'bad-page' && this.disk.isDamaged
    this.crash({ losesPower: false })
    if (!isDisk) this.#options.events.onFatal(error)
  }
}
