// A simulated remote signer, which holds one validator's signing record for several nodes. It runs the real request
// handler (node/signer/service.ts); only its sockets are simulated (signer-link.ts).
import { Failover, SignerService, type SignerState } from '../../node/signer/index.ts'
import { SigningRecord } from '../../state/storage/index.ts'
import type { Genesis, SignedKind } from '../../core/types/index.ts'
import type { Identity } from '../schemes.ts'
import type { Hardware } from './hardware.ts'
import type { Random } from './random.ts'
import { type ArmedCrash, isCrashDue, SimulatedRecordFile } from './record-disk.ts'
import type { Scheduler } from './scheduler.ts'
import { SignerLink } from './signer-link.ts'

interface SimulatedSignerOptions {
  readonly genesis: Genesis
  readonly identity: Identity
  readonly scheduler: Scheduler
  readonly hardware: Hardware
  readonly random: Random
  readonly sign: (kind: SignedKind, bytes: Uint8Array) => Uint8Array
  /** Called if a restart has enabled signing again, although the signer had told a node that it was halted. */
  readonly onHaltLost: () => void
}

export class SimulatedSigner {
  readonly record: SimulatedRecordFile
  crashAtWrite: ArmedCrash | undefined
  /** Whether the record was restored from an old copy, and no node has shown the signer a later signing number yet. */
  isStaleUnnoticed = false
  readonly #options: SimulatedSignerOptions
  /** Identifies the running process; undefined while the signer is down. */
  #process: object | undefined
  /** Undefined while the signer is down or starting. */
  #service: SignerService | undefined
  #numberAtStart = 0
  #hasReportedHalt = false

  constructor(options: SimulatedSignerOptions) {
    const { scheduler, hardware, random } = options
    this.#options = options
    const onWrite = (moment: ArmedCrash['moment']) => {
      if (!isCrashDue(this.crashAtWrite, moment)) return false
      this.stop()
      return true
    }
    const disk = { scheduler, hardware, random, pageRandom: random, lagMs: () => 0, onWrite }
    this.record = new SimulatedRecordFile(disk)
    this.start()
  }

  /** Connects a process. Close the link when the process exits.
   *
   *  An old copy of the record looks intact, so the protocol promises nothing if the first node to connect is as old as
   *  the copy (D6). Such a node therefore connects only after one that knows of later signatures. */
  connect(node: {
    readonly databaseNumber: () => number
    readonly onNumber: (number: number) => void
    readonly isCut: () => boolean
  }): SignerLink {
    const isHeldBack = () => this.isStaleUnnoticed && node.databaseNumber() <= this.#numberAtStart
    return new SignerLink({
      ...this.#options,
      databaseNumber: node.databaseNumber,
      service: () => (node.isCut() || isHeldBack() ? undefined : this.#service),
      onState: (state) => {
        this.isStaleUnnoticed = false
        this.#hasReportedHalt ||= isHalted(state)
        node.onNumber(state.number)
      },
    })
  }

  /** Does nothing if the signer is running. */
  start(): void {
    if (this.#process === undefined) void this.#run(async () => undefined)
  }

  /** Kills the process, in the middle of whatever it is doing. */
  stop(): void {
    this.#process = undefined
    this.#service = undefined
    this.crashAtWrite = undefined
    this.record.crash()
  }

  /** Replaces the record with an earlier copy, or deletes it. The signer must be down. */
  restore(content: Uint8Array | undefined): void {
    this.record.restore(content)
    this.isStaleUnnoticed = true
    this.#hasReportedHalt = false
  }

  /** Stops the signer, runs `diseq signing resume` on its home, and starts it. */
  resume({ isDecided }: { readonly isDecided: boolean }): Promise<void> {
    this.stop()
    this.#hasReportedHalt = false
    return this.#run(async (record) => {
      await record.startRecovery(0, { isDecided })
      this.isStaleUnnoticed = false
    })
  }

  async #run(prepare: (record: SigningRecord) => Promise<void>): Promise<void> {
    const { genesis, identity, scheduler, sign, onHaltLost } = this.#options
    const { hash: genesisHash, faultModel } = genesis
    const { votingKey, vrfKey } = identity
    const process = {}
    this.#process = process
    const file = this.record.open()
    const record = await SigningRecord.open({ file, genesisHash, faultModel, votingKey, sign })
    await prepare(record)
    if (this.#process !== process) return
    const silent = () => undefined
    this.#numberAtStart = record.number
    this.#service = new SignerService({
      record,
      genesisHash,
      votingKey,
      vrfKey,
      prove: (alpha) => alpha,
      vouch: () => ({ until: 0, signature: new Uint8Array() }),
      isOwn: ({ kind, bytes, signature }) => Buffer.compare(sign(kind, bytes), signature) === 0,
      log: { info: silent, warn: silent, error: silent },
      elapsedMs: () => scheduler.nowMs,
      failover: new Failover({ schedule: (delayMs, action) => scheduler.after(delayMs, action) }),
    })
    if (this.#hasReportedHalt && !isHalted(this.#service.stateFor({ name: '', isKnown: false }))) onHaltLost()
  }
}

function isHalted({ halted, isRecordOld }: SignerState): boolean {
  return halted !== undefined || isRecordOld
}
