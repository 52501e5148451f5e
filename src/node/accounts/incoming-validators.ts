// The incoming validators of the change requests that this node's validator has signed (protocol C10). The signature is
// the authority, so it does not matter where the voting key is. A lost or damaged file admits nobody.
import { readFileSync } from 'node:fs'
import { isDeepStrictEqual } from 'node:util'
import { decodeSetRequest, maxValidators } from '../../codec/index.ts'
import { sha256Hex, signingInput, verifySignature } from '../../crypto/native/index.ts'
import { whyInvalid } from '../../membership/current-set.ts'
import { incomingOf, outgoingPeersOf } from '../../membership/difference.ts'
import type { ValidatorSets } from '../../replica/index.ts'
import { replaceFile } from '../../storage/whole-file.ts'
import type { Genesis, Hash, PeerId, TimeMs, ValidatorIndex } from '../../types/index.ts'

interface Incoming {
  readonly peerId: PeerId
  readonly name: string
  /** The request's number and expiry. */
  readonly number: number
  readonly until: TimeMs
  /** The request's id, and the index of this node's validator. Release 0.8.0 recorded neither. */
  readonly id?: Hash
  readonly signer?: ValidatorIndex | undefined
  /** The validators that any signed request with this key removes. Absent if unknown, as under release 0.8.0. */
  readonly outgoing?: readonly PeerId[]
}

interface Sources {
  readonly genesis: Pick<Genesis, 'hash'>
  readonly sets: Pick<ValidatorSets, 'newest'>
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

  /** Those whose request can still take effect, each with its latest expiry. Any change ends all requests, because it
   *  takes their number. */
  get open(): ReadonlyMap<PeerId, Incoming> {
    return this.#openAmong(this.#all)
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
    const request = { number, until, id: sha256Hex(bytes), signer: own }
    const outgoing = outgoingPeersOf(set, decoded.value)
    const added = incomingOf(set, decoded.value).map(({ validator: { peerId, name } }) => ({
      peerId,
      name,
      ...request,
      outgoing,
    }))
    const saved = this.#saving.then(() => this.#add(added))
    this.#saving = saved.catch(() => undefined)
    return (await saved)
      ? { peers: added.map(({ peerId }) => peerId) }
      : { refusal: `At most ${maxValidators} incoming validators can be admitted at a time.` }
  }

  async #add(added: readonly Incoming[]): Promise<boolean> {
    const entries = [...this.open.values(), ...added]
    // A key has one entry, which must not lose what its other requests remove: their signatures are still valid.
    const all = [...this.#openAmong(entries).values()].map((entry) => {
      const removed = entries.flatMap(({ peerId, outgoing = [] }) =>
        peerId === entry.peerId ? outgoing : [],
      )
      return entry.outgoing || removed.length > 0 ? { ...entry, outgoing: [...new Set(removed)] } : entry
    })
    if (all.length > maxValidators) return false
    if (isDeepStrictEqual(all, this.#all)) return true
    await replaceFile(this.#path, Buffer.from(`${JSON.stringify(all, null, 2)}\n`))
    this.#all = all
    return true
  }

  #openAmong(all: readonly Incoming[]): Map<PeerId, Incoming> {
    const { sets, nowMs } = this.#sources
    const open = all.filter(({ number, until }) => number === sets.newest.set.number + 1 && nowMs() <= until)
    return new Map(open.sort((one, other) => one.until - other.until).map((each) => [each.peerId, each]))
  }
}

function read(path: string): Incoming[] {
  try {
    return (JSON.parse(readFileSync(path, 'utf8')) as Incoming[]).filter(
      ({ peerId, name, number, until }) =>
        typeof peerId === 'string' && typeof name === 'string' && [number, until].every(Number.isSafeInteger),
    )
  } catch {
    return []
  }
}
