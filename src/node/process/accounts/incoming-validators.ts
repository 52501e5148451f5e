// The incoming validators of the change requests that this node's validator has signed (protocol C10). The signature is
// the authority, so it does not matter where the voting key is. A lost or damaged file admits nobody.
import { readAllowed } from '../../../state/storage/owner-reads.ts'
import { decodeSetRequest, maxValidators } from '../../../core/codec/index.ts'
import { sha256Hex, signingInput, verifySignature } from '../../../core/crypto/native/index.ts'
import { whyInvalid } from '../../../state/membership/current-set.ts'
import type { PowerChange } from '../../../state/membership/denials.ts'
import { incomingOf, powerChangeOf } from '../../../state/membership/difference.ts'
import type { ValidatorSets } from '../../replica/index.ts'
import { replaceFile } from '../../../state/storage/whole-file.ts'
import type { Genesis, Hash, PeerId, TimeMs, ValidatorIndex } from '../../../core/types/index.ts'

/** A key to which a signed request gives voting power, or more of it. It has an entry for each such request. */
interface Incoming {
  readonly peerId: PeerId
  readonly name: string
  /** The request's number and expiry. */
  readonly number: number
  readonly until: TimeMs
  /** The request's id, and the validators that it removes. Release 0.8.0 recorded neither. */
  readonly id?: Hash
  readonly outgoing?: readonly PeerId[]
}

/** The chain judges expiry by a block's time, and this node's clock may be ahead. So denials count a request as open for longer. */
export const expiryMarginMs = 60_000

export type SignedRequest = PowerChange & { readonly id: Hash | null }

interface Sources {
  readonly genesis: Pick<Genesis, 'hash'>
  readonly sets: Pick<ValidatorSets, 'newest' | 'validatorPeers'>
  /** Never before the last block's time, by which the chain judges a request's expiry. */
  readonly nowMs: () => TimeMs
}

export class IncomingValidators {
  readonly #path: string
  readonly #sources: Sources
  #all: readonly Incoming[]
  #saving: Promise<unknown> = Promise.resolve()

  constructor(path: string, sources: Sources) {
    this.#path = path
    this.#sources = sources
    this.#all = read(path)
  }

  /** The incoming validators of the open requests, each with its latest expiry. */
  get open(): ReadonlyMap<PeerId, Incoming> {
    return this.#incomingAmong(this.#unexpired.filter(({ until }) => this.#sources.nowMs() <= until))
  }

  /** The signed requests that are open. One whose outgoing validators are unknown may remove any of them. */
  get requests(): SignedRequest[] {
    const all = this.#sources.sets.newest.set.validators.flatMap(({ power, peerId }) =>
      power > 0 ? peerId : [],
    )
    return [...Map.groupBy(this.#unexpired, ({ id, until }) => id ?? until).values()].map((entries) => {
      const { id = null, outgoing = all } = entries[0] ?? {}
      return { id, outgoing, beneficiaries: entries.map(({ name, peerId }) => ({ name, peerId })) }
    })
  }

  /** @param own this node's validator, if it has one. @throws if the file cannot be written. */
  async admit(
    bytes: Uint8Array,
    signature: Uint8Array,
    own: ValidatorIndex | undefined,
  ): Promise<{ readonly peers: readonly PeerId[] } | { readonly refusal: string }> {
    const { genesis, sets, nowMs } = this.#sources
    const { set } = sets.newest
    const signer = set.validators[own ?? -1]
    const message = signingInput({ kind: 'set-approval', genesisHash: genesis.hash, bytes })
    if (!signer?.power || !verifySignature({ publicKey: signer.votingKey, message, signature }))
      return { refusal: "The signature is not that of this node's validator." }
    const decoded = decodeSetRequest(bytes)
    if (!decoded.ok) return { refusal: `The request is not valid: ${decoded.reason}.` }
    const fault = whyInvalid({ request: decoded.value, bytes }, set, nowMs())
    if (fault !== undefined) return { refusal: `The request is not valid: ${fault}.` }
    const { number, until } = decoded.value
    const { beneficiaries, outgoing } = powerChangeOf(set, decoded.value)
    const added = beneficiaries.map((key) => ({ ...key, number, until, id: sha256Hex(bytes), outgoing }))
    const saved = this.#saving.then(() => this.#add(added))
    this.#saving = saved.catch(() => undefined)
    return (await saved)
      ? { peers: incomingOf(set, decoded.value).map(({ validator }) => validator.peerId) }
      : { refusal: `At most ${maxValidators} incoming validators can be admitted at a time.` }
  }

  async #add(added: readonly Incoming[]): Promise<boolean> {
    if (added.length === 0 || this.#all.some(({ id }) => id === added[0]?.id)) return true
    // Release 0.8.0 recorded no id. Its entry for a published request is replaced when the node reads that request again.
    const replaced = (old: Incoming) =>
      added.find(({ peerId, until }) => !old.id && peerId === old.peerId && until === old.until) ?? old
    // A node with an older database replays its own approvals, and must keep the files that it has signed since.
    const later = this.#all.filter(({ number }) => number > this.#sources.sets.newest.set.number + 1)
    const current = [...new Set([...this.#unexpired.map(replaced), ...added])]
    const all = [...current, ...later]
    if (this.#incomingAmong(current).size > maxValidators) return false
    await replaceFile(this.#path, Buffer.from(`${JSON.stringify(all, null, 2)}\n`))
    this.#all = all
    return true
  }

  /** Any change ends all requests, because it takes their number. */
  get #unexpired(): Incoming[] {
    const { sets, nowMs } = this.#sources
    return this.#all.filter(
      ({ number, until }) => number === sets.newest.set.number + 1 && nowMs() <= until + expiryMarginMs,
    )
  }

  #incomingAmong(entries: readonly Incoming[]): Map<PeerId, Incoming> {
    const incoming = entries.filter(({ peerId }) => !this.#sources.sets.validatorPeers.newest.has(peerId))
    return new Map(incoming.sort((one, other) => one.until - other.until).map((each) => [each.peerId, each]))
  }
}

function read(path: string): Incoming[] {
  try {
    return (JSON.parse(readAllowed(path).toString()) as Incoming[]).filter(
      ({ peerId, name, number, until }) =>
        typeof peerId === 'string' && typeof name === 'string' && [number, until].every(Number.isSafeInteger),
    )
  } catch {
    return []
  }
}
