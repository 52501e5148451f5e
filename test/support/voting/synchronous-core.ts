// One validator's core in the synchronous model, with a clock of the test's own.
import { createState, type Input, type Output, step } from '../../../src/core/consensus/index.ts'
import { thresholdsOf } from '../../../src/core/quorum/index.ts'
import { aBlock, aCertificate, aPoolCommitment, aProposal } from '../consensus.ts'

export const deltaMs = 1_000
const powers = [1, 1, 1, 1, 1]
export const all = [0, 1, 2, 3, 4]

/** Validator 4's core, present and at the start of height 1, at time 0. Validator v leads view v. */
export class SynchronousCore {
  readonly state
  readonly said: Output[] = []
  #nowMs = -10 * deltaMs
  readonly #voters

  constructor({ self = 4, isPresent = true } = {}) {
    this.#voters = { powers, thresholds: thresholdsOf(powers, 'synchronous'), self }
    this.state = createState(this.#voters, deltaMs)
    if (isPresent) this.at(-9 * deltaMs, { kind: 'back' })
    this.at(0)
    this.startsHeight(1)
  }

  startsHeight(height: number) {
    const context = {
      height,
      leaders: all,
      demoted: new Set<number>(),
      voters: this.#voters,
      nextVoters: this.#voters,
    }
    return this.gets({ kind: 'start-height', context })
  }

  /** Lets time pass, waking the core whenever it asked for it. */
  at(nowMs: number, ...inputs: readonly Input[]) {
    const outputs = []
    for (let wakeMs = this.state.synchrony?.wakeMs; wakeMs !== undefined && wakeMs <= nowMs;) {
      this.#nowMs = wakeMs
      outputs.push(...this.gets({ kind: 'woken' }))
      wakeMs = this.state.synchrony?.wakeMs
    }
    this.#nowMs = nowMs
    return [...outputs, ...this.gets(...inputs)]
  }

  gets(...inputs: readonly Input[]): Output[] {
    const outputs = inputs.flatMap((input) => step(this.state, input, this.#nowMs))
    this.said.push(...outputs)
    return outputs
  }

  getsCommitments(validators = all, height = 1) {
    return this.gets(
      ...validators.map((validator) => ({
        kind: 'pool-commitment' as const,
        commitment: aPoolCommitment({ validator, height }),
      })),
    )
  }

  getsProposal({
    name = 'A',
    height = 1,
    view = 0,
    madeIn = view,
    attached = all,
  }: {
    name?: string
    height?: number
    view?: number
    madeIn?: number
    attached?: readonly number[]
  } = {}) {
    const commitments = attached.map((validator) => aPoolCommitment({ validator, height }))
    const block = { ...aBlock({ name, height, view: madeIn }), commitments }
    const outputs = this.gets({ kind: 'proposal', proposal: aProposal({ block, view }) })
    return [...outputs, ...this.gets({ kind: 'block-checked', blockId: block.id, valid: true })]
  }

  getsCertificate(options: Parameters<typeof aCertificate>[0]) {
    return this.gets({ kind: 'certificate', certificate: aCertificate(options) })
  }
}
