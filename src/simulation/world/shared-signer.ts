// A signer of its own on the simulated network: it holds the record of one validator for several nodes. It answers as the
// real one does (signer/desk.ts); only its sockets are imagined. It never fails, because the nodes' crashes are the point.
import type { SharedSigner } from '../../replica/index.ts'
import { type Client, SignerDesk, signerProtocol, Turns } from '../../signer/index.ts'
import { SigningRecord } from '../../storage/index.ts'
import type { Genesis, SignedKind, SignedPayload } from '../../types/index.ts'
import type { Identity } from '../schemes.ts'
import type { Random } from './random.ts'
import { SimulatedRecordFile } from './record-disk.ts'
import type { Scheduler } from './scheduler.ts'

interface SimulatedSignerOptions {
  readonly genesis: Genesis
  readonly identity: Identity
  readonly scheduler: Scheduler
  readonly random: Random
  readonly sign: (kind: SignedKind, bytes: Uint8Array) => Uint8Array
}

export class SimulatedSigner {
  readonly #options: SimulatedSignerOptions
  readonly #desk: Promise<SignerDesk>

  constructor(options: SimulatedSignerOptions) {
    this.#options = options
    this.#desk = this.#open()
  }

  /** Connects a process. Call `leave` when it ends. */
  async connect(
    databaseNumber: number,
  ): Promise<{ signer: SharedSigner; entries: readonly SignedPayload[]; leave: () => void }> {
    const { scheduler, random, genesis } = this.#options
    const desk = await this.#desk
    const client: Client = { name: 'a node', isKnown: false }
    const travel = () =>
      new Promise<void>((resolve) => {
        scheduler.after(random.within(0.05, 1), resolve)
      })
    const hello = { ask: 'hello', protocol: signerProtocol, genesis: genesis.hash, databaseNumber } as const
    const { entries } = await desk.answer(hello, client)
    let state = desk.stateFor(client)
    const ask: SignerDesk['answer'] = async (question) => {
      await travel()
      const answer = await desk.answer(question, client)
      const then = desk.stateFor(client)
      await travel()
      state = then
      return answer
    }
    const signer: SharedSigner = {
      get state() {
        return state
      },
      awayReason: undefined,
      sign: (requests) => ask({ ask: 'sign', requests }, client),
      tellSeen: (signed, isEvidence) => void ask({ ask: 'seen', signed, isEvidence }, client),
      closeGap: async (end) => {
        await ask({ ask: 'close-gap', ...end }, client)
      },
      strike: async (signature) => {
        await ask({ ask: 'strike', signature }, client)
      },
      settle: () => undefined,
    }
    return { signer, entries, leave: () => desk.leave(client) }
  }

  async #open(): Promise<SignerDesk> {
    const { genesis, identity, scheduler, random, sign } = this.#options
    const { hash: genesisHash, faultModel } = genesis
    const { votingKey, vrfKey } = identity
    const disk = { scheduler, random, pageRandom: random, lagMs: () => 0, onWrite: () => false }
    const file = new SimulatedRecordFile(disk).open()
    const record = await SigningRecord.open({ file, genesisHash, faultModel, votingKey, sign })
    const silent = () => undefined
    return new SignerDesk({
      record,
      ...{ genesisHash, votingKey, vrfKey },
      prove: (alpha) => alpha,
      vouch: () => ({ until: 0, signature: new Uint8Array() }),
      isOwn: ({ kind, bytes, signature }) => Buffer.compare(sign(kind, bytes), signature) === 0,
      log: { info: silent, warn: silent, error: silent },
      turns: new Turns({ schedule: (delayMs, action) => scheduler.after(delayMs, action) }),
    })
  }
}
