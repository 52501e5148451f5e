// The remote signers of the validators that use one. A standby node shares the signer of its validator's primary node.
import { signingInput } from '../core/crypto/native/index.ts'
import type { Report } from './checks/context.ts'
import type { Common } from './process.ts'
import type { Scenario } from './scenario.ts'
import { identityOf } from './schemes.ts'
import { Hardware } from './world/hardware.ts'
import { Random } from './world/random.ts'
import { SimulatedSigner } from './world/shared-signer.ts'

interface StandbySignersOptions {
  readonly common: Common
  readonly seed: number
  readonly standbys: NonNullable<Scenario['standbys']>
  readonly signers: NonNullable<Scenario['signers']>
  readonly violate: Report
}

export class StandbySigners {
  readonly #options: StandbySignersOptions
  readonly #signers = new Map<number, SimulatedSigner>()

  constructor(options: StandbySignersOptions) {
    this.#options = options
  }

  /** Undefined for a validator that signs locally. */
  of(validator: number): SimulatedSigner | undefined {
    const { standbys, signers, seed, common, violate } = this.#options
    if (!signers.includes(validator) && !standbys.some((standby) => standby.validator === validator))
      return undefined
    const known = this.#signers.get(validator)
    if (known !== undefined) return known
    const { genesis, schemes, scheduler } = common
    const identity = identityOf(validator)
    const { sign } = schemes.secretsOf(identity, 'voting')
    const signer = new SimulatedSigner({
      genesis,
      identity,
      scheduler,
      hardware: new Hardware(scheduler, common.hardware),
      random: Random.stream(seed, `signer ${validator}`),
      sign: (kind, bytes) => sign(signingInput({ kind, genesisHash: genesis.hash, bytes })),
      onHaltLost: () =>
        violate('durability', `a restart has ended the halt of validator ${validator}'s signer`),
    })
    this.#signers.set(validator, signer)
    return signer
  }
}
