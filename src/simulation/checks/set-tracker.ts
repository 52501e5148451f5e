// Tracks the validators and limits at each height from the final blocks, independently of the code under test.
import { setChangeOfMessage, validatorsNamespace } from '../../core/sequencing/index.ts'
import type { Genesis, Height, ProtocolLimits, PublicKey } from '../../core/types/index.ts'
import { type FinalEvent, type KnownPowers, type Report, thresholdsOfModel } from './context.ts'

interface Voters {
  readonly from: Height
  readonly number: number
  readonly protocol: number
  readonly powers: readonly number[]
  readonly keys: readonly PublicKey[]
  readonly limits: ProtocolLimits
  readonly eraBlocks: number
  readonly firstEra: Height
}

export class SetTracker implements KnownPowers {
  readonly #genesis: Genesis
  readonly #report: Report
  readonly #sets: [Voters, ...Voters[]]

  constructor(genesis: Genesis, report: Report) {
    this.#genesis = genesis
    this.#report = report
    const { validators, limits, protocol = 1, eraBlocks = 0 } = genesis
    this.#sets = [
      {
        from: 1,
        number: 0,
        protocol,
        powers: validators.map(({ power }) => power),
        keys: validators.map(({ votingKey }) => votingKey),
        limits,
        eraBlocks,
        firstEra: eraBlocks === 0 ? 0 : 1 + eraBlocks,
      },
    ]
  }

  /** Number of changes so far. */
  get changeCount(): number {
    return this.#sets.length - 1
  }

  /** The set with this number; undefined if no final block has led to it. */
  numbered(number: number): Pick<Voters, 'powers' | 'keys'> | undefined {
    return this.#sets[number]
  }

  /** Voting powers at a height, by validator index. */
  powersAt(height: Height): readonly number[] {
    return this.#at(height).powers
  }

  thresholdsAt(height: Height): ReturnType<typeof thresholdsOfModel> {
    return thresholdsOfModel(this.powersAt(height), this.#genesis.faultModel)
  }

  keysAt(height: Height): readonly PublicKey[] {
    return this.#at(height).keys
  }

  limitsAt(height: Height): ProtocolLimits {
    return this.#at(height).limits
  }

  erasAt(height: Height): { readonly eraBlocks: number; readonly firstEra: Height } {
    return this.#at(height)
  }

  rulesAt(height: Height): Pick<Voters, 'protocol' | 'eraBlocks' | 'firstEra'> {
    return this.#at(height)
  }

  /** Call with each final block, in order. Its change request takes effect two heights later. */
  onBlock({ height, messages }: Pick<FinalEvent, 'height' | 'messages'>): void {
    for (const { message } of messages) {
      if (message.namespace !== validatorsNamespace) continue
      const change = setChangeOfMessage(message)
      if (!change.ok) continue
      const { number, protocol, validators, limits, eraBlocks } = change.value.request
      const last = this.#sets.at(-1) ?? this.#sets[0]
      const before = last.number
      if (number !== before + 1)
        this.#report(
          'validator sets',
          `block ${height} accepts a change request for set ${number} after set ${before}`,
        )
      this.#sets.push({
        from: height + 2,
        number,
        protocol,
        powers: validators.map(({ power }) => power),
        keys: validators.map(({ votingKey }) => votingKey),
        limits,
        eraBlocks,
        firstEra: last.eraBlocks === eraBlocks ? last.firstEra : height + 2 + eraBlocks,
      })
    }
  }

  #at(height: Height): Voters {
    return this.#sets.findLast(({ from }) => from <= height) ?? this.#sets[0]
  }
}
