// Creates and verifies signatures for contracts, rate-limited so that voting is never delayed.
import {
  type Attestation,
  type AttesterList,
  bytesToHex,
  encodeAttesters,
} from '../../../core/codec/index.ts'
import type { StatementKind } from '../../../core/crypto/domain.ts'
import { ethereumSignerOf, keccak256, statementHash } from '../../../core/crypto/portable/ethereum.ts'
import { BoundedMap } from '../../../util/bounded-map.ts'
import type { FormerAttester } from '../ports.ts'
import type { AttestingOptions } from './options.ts'
import { spaced, within } from './timing.ts'

export interface Statement {
  readonly kind: StatementKind
  readonly bytes: Uint8Array
}

/** Minimum interval between new signatures. Each takes about 1 ms on the voting thread. */
const signatureEveryMs = 50
/** Minimum interval between verifications. Each takes about 3 ms. */
const checkEveryMs = 10
/** Size of the signature cache, which makes repeated requests free. */
const keptMax = 1_024
/** Keeps a slow remote signer from delaying the other validators' replies. */
const signerTimeoutMs = 2_000

export function statementOfList(list: AttesterList): Statement {
  return { kind: 'attesters', bytes: keccak256(encodeAttesters(list, list.attesters)) }
}

export class Signatures {
  readonly #options: AttestingOptions
  readonly #signed = new BoundedMap<string, Uint8Array>(keptMax)
  readonly #untilSignature: () => Promise<void>
  readonly #untilCheck: () => Promise<void>
  #isHalted = false

  constructor(options: AttestingOptions) {
    this.#options = options
    this.#untilSignature = spaced(options.clock, signatureEveryMs)
    this.#untilCheck = spaced(options.clock, checkEveryMs)
  }

  halt(): void {
    this.#isHalted = true
  }

  /** Attests a statement that this node has verified itself. It signs even without voting power, because a contract may
   *  still trust an older list that includes this validator. Undefined if the node does not attest or its signer is
   *  offline. */
  async sign({ kind, bytes }: Statement, retired?: FormerAttester): Promise<Attestation | undefined> {
    const { attestingKey, sets, keys, anchor, clock, log } = this.#options
    const { votingKey, attestingKey: key } = retired ?? { votingKey: keys.votingKey, attestingKey }
    const validator = sets.indexOf(votingKey)
    if (key === undefined || validator === undefined || !anchor.isTied) return undefined
    const name = `${validator} ${kind} ${bytesToHex(bytes)}`
    let signature = this.#signed.touch(name)
    if (signature === undefined) {
      await this.#untilSignature()
      signature = await within(clock, signerTimeoutMs, key.sign(kind, bytes)).catch(
        (error: unknown) => void log.debug({ error }, 'the signer did not attest'),
      )
    }
    if (signature === undefined || this.#isHalted) return undefined
    this.#signed.set(name, signature)
    return { validator, address: key.address, card: key.card, signature }
  }

  /** Whether the address has signed the statement. */
  async holds({ kind, bytes }: Statement, { address, signature }: Attestation): Promise<boolean> {
    const { genesis } = this.#options
    await this.#untilCheck()
    const signer = ethereumSignerOf(statementHash(kind, genesis.hash, bytes), signature)
    return signer !== undefined && Buffer.compare(signer, address) === 0
  }
}
