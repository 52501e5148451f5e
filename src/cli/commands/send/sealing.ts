// `diseq send --opens-at`: seals each group of messages just before it is sent, and checks afterwards that they count.
import { type MessageState, type OutgoingMessage, VerifiedClient } from '../../../client/index.ts'
import { nativeCrypto } from '../../../home/senders.ts'
import { type Placement, placementOf, seal } from '../../../sealed/index.ts'
import { Failure, UsageError } from '../../errors.ts'
import { loadSealingTrust } from '../../sealing.ts'
import { RejectedMessage } from './input-position.ts'
import { type SigningOptions, signingOf } from './signing.ts'

interface SealingOptions extends Omit<SigningOptions, 'sign'> {
  readonly opensAt: number
  readonly namespace?: string
  readonly checkpoint?: string
  readonly sign?: string
}

const causes: Readonly<Record<Placement, string | undefined>> = {
  placed: undefined,
  late: 'became final after its deadline, so it does not count, and anybody can open it',
  'other-validators': 'does not count, because the validator set changed in the meantime: send it again',
  invalid: "does not count, because it is not a valid sealed message for its block's validators",
}

export class Sealing {
  readonly #opensAt: number
  readonly #client: VerifiedClient
  readonly #signing: ReturnType<typeof signingOf> | undefined

  /** @throws UsageError */
  constructor(options: SealingOptions) {
    const { nodes, sign } = options
    this.#opensAt = options.opensAt
    if (this.#opensAt <= Date.now())
      throw new UsageError(`--opens-at: ${new Date(this.#opensAt).toISOString()} has passed`)
    if (options.namespace === undefined)
      throw new UsageError('--opens-at requires --namespace, because bids are opened by namespace')
    this.#client = new VerifiedClient({ nodes, trust: loadSealingTrust(options) })
    this.#signing = sign === undefined ? undefined : signingOf({ ...options, sign })
  }

  async *groups(
    groups: AsyncIterable<readonly OutgoingMessage[]>,
  ): AsyncGenerator<readonly OutgoingMessage[]> {
    for await (const group of groups) {
      const trust = { ...(await this.#client.updateTrust()), ...nativeCrypto }
      const expiry = this.#signing && { expiresAt: await this.#signing.expiry() }
      const terms = { trust, opensAt: this.#opensAt, sender: this.#signing?.sender }
      const sealed: OutgoingMessage[] = []
      try {
        for (const message of group) sealed.push(await seal({ ...terms, message: { ...message, ...expiry } }))
      } catch (error) {
        if (!(error instanceof RangeError)) throw error
        throw new RejectedMessage(new UsageError(`--opens-at: ${error.message}`))
      } finally {
        if (sealed.length > 0) yield sealed
      }
    }
  }

  /** Checks from its proof whether a final sealed message counts, and explains why if it does not. */
  async check({ id }: MessageState): Promise<{ placement: Placement; problem: string | undefined }> {
    const proven = await this.#client.message(id)
    if (proven === undefined) throw new Failure(`no node proves that message ${id} is final`)
    const placement = placementOf({
      trust: this.#client.trust,
      message: proven.message,
      header: proven.block.header,
    })
    return { placement, problem: causes[placement] && `message ${id} ${causes[placement]}` }
  }
}
