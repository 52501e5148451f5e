// Keeps a node's delegation from its remote signer current (protocol §4). A delegation's expiry also shows the signer's
// clock, which nothing else would: peers silently ignore one that has expired, and take the validator for offline.
import type { WarningView } from '../../api/index.ts'
import type { Network } from '../../network/index.ts'
import type { ValidatorSets } from '../../replica/index.ts'
import type { Log } from '../../replica/ports.ts'
import type { SignerClient } from '../../signer/index.ts'
import type { PublicKey } from '../../../core/types/index.ts'
import { skewWarning } from '../clock-watch.ts'

/** Lifetime of a delegation, in every release. */
export const delegationMs = 86_400_000
/** Far shorter than the lifetime, so the signer can be offline for hours. */
const renewEveryMs = 3_600_000
/** After a failure, or while the signer's clock is off. */
const retryMs = 10_000
/** Polling interval until a node with a fresh database has synced the block in which its validator joined. */
const membershipPollMs = 1_000

interface RenewalOptions {
  readonly signer: Pick<SignerClient, 'ask'>
  readonly votingKey: PublicKey
  readonly sets: Pick<ValidatorSets, 'indexOf' | 'newest'>
  readonly log: Log
}

export class DelegationRenewal {
  /** Set while the signer's clock differs from this node's. */
  clockWarning: WarningView | undefined
  readonly #options: RenewalOptions

  constructor(options: RenewalOptions) {
    this.#options = options
  }

  /** @returns a function that stops it. */
  start(network: Pick<Network, 'present' | 'peerId'>): () => void {
    let timer: NodeJS.Timeout | undefined
    let isStopped = false
    const renew = async () => {
      const waitMs = await this.#renew(network).catch((error: unknown) => {
        this.#options.log.debug({ error }, 'could not obtain a delegation')
        return retryMs
      })
      if (!isStopped) timer = setTimeout(renew, waitMs)
    }
    void renew()
    return () => {
      isStopped = true
      clearTimeout(timer)
    }
  }

  /** @returns the time until the next renewal. */
  async #renew(network: Pick<Network, 'present' | 'peerId'>): Promise<number> {
    const { signer, votingKey, sets } = this.#options
    const validator = sets.indexOf(votingKey)
    if (validator === undefined) return membershipPollMs
    const askedAt = Date.now()
    const delegation = await signer.ask('vouch', { peer: network.peerId })
    // The signer read its clock at some time between the request and the reply.
    const signedAt = delegation.until - delegationMs
    this.clockWarning = skewWarning(
      Math.min(Math.max(signedAt, askedAt), Date.now()) - signedAt,
      "its remote signer's clock; synchronize both machines with NTP, or peers may take this validator for offline",
    )
    if (sets.newest.set.validators[validator]?.peerId !== network.peerId)
      network.present({ validator, ...delegation })
    return this.clockWarning === undefined ? renewEveryMs : retryMs
  }
}
