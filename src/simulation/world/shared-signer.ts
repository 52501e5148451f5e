// A simulated remote signer, which holds one validator's signing record for several nodes. It runs the real request
// handler (signer/service.ts); only its sockets are simulated (signer-link.ts).
import { SignerService, Failover } from '../../signer/index.ts'
import { SigningRecord } from '../../storage/index.ts'
import type { Genesis, SignedKind } from '../../types/index.ts'
import type { Identity } from '../schemes.ts'
import type { Hardware } from './hardware.ts'
import type { Random } from './random.ts'
import { SimulatedRecordFile } from './record-disk.ts'
import type { Scheduler } from './scheduler.ts'
import { SignerLink } from './signer-link.ts'

interface SimulatedSignerOptions {
  readonly genesis: Genesis
  readonly identity: Identity
  readonly scheduler: Scheduler
  readonly hardware: Hardware
  readonly random: Random
  readonly sign: (kind: SignedKind, bytes: Uint8Array) => Uint8Array
}

export class SimulatedSigner {
  readonly record: SimulatedRecordFile
  readonly #options: SimulatedSignerOptions
  /** Undefined while the signer is down. */
  #service: SignerService | undefined

  constructor(options: SimulatedSignerOptions) {
    const { scheduler, hardware, random } = options
    this.#options = options
    const disk = { scheduler, hardware, random, pageRandom: random, lagMs: () => 0, onWrite: () => false }
    this.record = new SimulatedRecordFile(disk)
    void this.#openRecord().then((record) => this.#serve(record))
  }

  /** Connects a process. Close the link when the process exits. */
  connect(node: { readonly databaseNumber: () => number; readonly isCut: () => boolean }): SignerLink {
    const service = () => (node.isCut() ? undefined : this.#service)
    return new SignerLink({ ...this.#options, databaseNumber: node.databaseNumber, service })
  }

  stop(): void {
    this.#service = undefined
    this.record.crash()
  }

  /** Runs `diseq signing resume` on the signer's home, then starts the signer. It must be down. */
  async resume({ isDecided }: { readonly isDecided: boolean }): Promise<void> {
    const record = await this.#openRecord()
    await record.startRecovery(0, { isDecided })
    this.#serve(record)
  }

  #openRecord(): Promise<SigningRecord> {
    const { genesis, identity, sign } = this.#options
    const { hash: genesisHash, faultModel } = genesis
    const file = this.record.open()
    return SigningRecord.open({ file, genesisHash, faultModel, votingKey: identity.votingKey, sign })
  }

  #serve(record: SigningRecord): void {
    const { genesis, identity, scheduler, sign } = this.#options
    const { votingKey, vrfKey } = identity
    const silent = () => undefined
    this.#service = new SignerService({
      record,
      genesisHash: genesis.hash,
      votingKey,
      vrfKey,
      prove: (alpha) => alpha,
      vouch: () => ({ until: 0, signature: new Uint8Array() }),
      isOwn: ({ kind, bytes, signature }) => Buffer.compare(sign(kind, bytes), signature) === 0,
      log: { info: silent, warn: silent, error: silent },
      elapsedMs: () => scheduler.nowMs,
      failover: new Failover({ schedule: (delayMs, action) => scheduler.after(delayMs, action) }),
    })
  }
}
