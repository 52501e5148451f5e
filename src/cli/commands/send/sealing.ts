// `diseq send --opens-at` and `--seller`: seals each group of messages just before it is sent, and checks afterwards
// that they count.
import { type MessageState, type OutgoingMessage, VerifiedClient } from '../../../client/index.ts'
import { nativeCrypto } from '../../../home/senders.ts'
import { rejectionOf, requireAdmission, type Terms } from '../../../sealed/bidding.ts'
import { BidError, seal } from '../../../sealed/index.ts'
import { Failure, UsageError } from '../../errors.ts'
import { loadSealingTrust, readAnnouncement } from '../../sealing.ts'
import type { Terminal } from '../../terminal.ts'
import { RejectedMessage } from './input-position.ts'
import { type SigningOptions, signingOf } from './signing.ts'

interface SealingOptions extends Omit<SigningOptions, 'sign'> {
  readonly opensAt?: number
  readonly seller?: string
  readonly from?: number
  readonly namespace?: string
  readonly checkpoint?: string
  readonly sign?: string
}

type Signing = ReturnType<typeof signingOf>

/** Takes the terms from `--opens-at`, or from the announcement of `--seller`.
 *  @throws UsageError; Failure if the announced auction would ignore the messages. */
export async function sealingOf(options: SealingOptions, terminal: Terminal): Promise<Sealing> {
  const { nodes, namespace, opensAt = Infinity, seller, from, sign } = options
  if (opensAt <= Date.now()) throw new UsageError(`--opens-at: ${new Date(opensAt).toISOString()} has passed`)
  if (namespace === undefined)
    throw new UsageError('sealing requires --namespace, because bids are opened by namespace')
  const trust = loadSealingTrust(options)
  const client = new VerifiedClient({ nodes, trust })
  const signing = sign === undefined ? undefined : signingOf({ ...options, sign })
  if (seller === undefined) return new Sealing(client, { opensAt, bidders: undefined }, signing)
  try {
    const terms = await readAnnouncement({ nodes, trust, namespace }, { seller, from }, terminal)
    if (opensAt !== Infinity && opensAt !== terms.opensAt)
      throw new Failure(`--opens-at: ${new Date(opensAt).toISOString()} is not the announced deadline`)
    await requireAdmission(terms, signing?.sender, { nodes, trust })
    return new Sealing(client, terms, signing)
  } catch (error) {
    if (!(error instanceof BidError || error instanceof RangeError)) throw error
    const hint = error instanceof BidError && error.code === 'not-signed' ? ' (--sign)' : ''
    throw new Failure(`${error.message}${hint}; nothing was sent`)
  }
}

class Sealing {
  readonly #client: VerifiedClient
  readonly #terms: Terms
  readonly #signing: Signing | undefined

  constructor(client: VerifiedClient, terms: Terms, signing: Signing | undefined) {
    this.#client = client
    this.#terms = terms
    this.#signing = signing
  }

  async *groups(
    groups: AsyncIterable<readonly OutgoingMessage[]>,
  ): AsyncGenerator<readonly OutgoingMessage[]> {
    for await (const group of groups) {
      const trust = { ...(await this.#client.updateTrust()), ...nativeCrypto }
      const expiry = this.#signing && { expiresAt: await this.#signing.expiry() }
      const terms = { trust, opensAt: this.#terms.opensAt, sender: this.#signing?.sender }
      const sealed: OutgoingMessage[] = []
      try {
        for (const message of group) sealed.push(await seal({ ...terms, message: { ...message, ...expiry } }))
      } catch (error) {
        if (!(error instanceof RangeError)) throw error
        throw new RejectedMessage(new UsageError(`cannot seal: ${error.message}`))
      } finally {
        if (sealed.length > 0) yield sealed
      }
    }
  }

  /** Checks from its proof whether a final sealed message counts, and explains why if it does not. */
  async check({ id }: MessageState): Promise<{ placement: string; problem: string | undefined }> {
    const proven = await this.#client.message(id)
    if (proven === undefined) throw new Failure(`no node proves that message ${id} is final`)
    const rejection = rejectionOf(this.#client.trust, this.#terms, proven)
    return { placement: rejection?.code ?? 'placed', problem: rejection?.message }
  }
}
