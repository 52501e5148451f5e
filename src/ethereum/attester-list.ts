// Checks a list of attesters by the genesis that the caller trusts. A contract believes its first list without a signature, so
// everything in that one has to be checked here.
import {
  type AttestersReply,
  Client,
  ClientError,
  type ClientOptions,
  fromBase64,
  VerifiedClient,
} from '../client/index.ts'
import {
  type Attester,
  type AttesterList,
  attesterListOf,
  bytesToHex,
  type Card,
  contentOfList,
  decodeAttesters,
  hexToBytes,
  powerOfAttesters,
} from '../codec/index.ts'
import { signingInput } from '../crypto/domain.ts'
import { type Trust, verifySets } from '../proofs/index.ts'
import { type BytesLike, toListBytes } from './arguments.ts'
import { encodeValues } from './calldata.ts'
import { keptLists } from './replies.ts'

export interface CheckedList {
  readonly list: Uint8Array
  /** These follow the code of `DiseqLightClient` in the transaction that makes it: genesis hash and list. */
  readonly constructorData: Uint8Array
  /** The list has validators of the second block after this one. */
  readonly height: number
  readonly threshold: number
  /** Power of the listed ones, at least the threshold. */
  readonly power: number
  readonly attesters: readonly {
    readonly validator: number
    readonly address: string
    readonly power: number
  }[]
  /** Validators of that block that are not listed. */
  readonly missing: readonly number[]
  /** Whether the newest validators and powers that the nodes prove are still those of that block. */
  readonly isNewest: boolean
}

type TrustedSet = Trust['sets'][number]

/** Checks `list`, by default the one of the newest validators. Undefined if the nodes have none of them yet.
 *  @throws ClientError `bad-proof` unless the nodes prove that it is a list of this chain. */
export async function attesterList({
  trust,
  list: given,
  ...options
}: ClientOptions & { readonly trust: Trust; readonly list?: BytesLike | undefined }): Promise<
  CheckedList | undefined
> {
  const refused = (why: string) =>
    new ClientError('bad-proof', `not a valid attester list for this chain: ${why}`, {
      node: options.nodes[0] ?? '',
    })
  const kept = await keptLists(new Client(options))
  const chosen = given ?? (kept.newest && fromBase64(kept.newest.list))
  if (chosen === undefined) return undefined
  const list = toListBytes(chosen)
  const decoded = decodeAttesters(list)
  if (!decoded.ok) throw refused(decoded.reason)
  const { height, threshold } = decoded.value
  const { sets, finalHeight } = await provenSets(trust, options)
  // A contract that began at a height of the future would refuse every change until then.
  if (height > finalHeight) throw refused(`block ${height} is not final`)
  const set = sets.findLast(({ from }) => from <= height + 2)
  if (set === undefined) throw refused(`the validators of block ${height + 2} are not known`)
  const attesters = attestersOf(decoded.value, { trust, set, kept })
  if (attesters === undefined)
    throw refused(`its addresses, powers or threshold do not match the validators of block ${height + 2}`)
  const power = powerOfAttesters(attesters)
  if (power < threshold) throw refused(`it has only ${power} of the required ${threshold} voting power`)
  const listed = new Set(attesters.map(({ validator }) => validator))
  return {
    ...{ list, height, threshold, power },
    constructorData: encodeValues({ word: hexToBytes(trust.genesis.hash) }, list),
    attesters: attesters.map(({ validator, address, power }) => ({
      validator,
      address: bytesToHex(address),
      power,
    })),
    missing: set.powers.flatMap((each, at) => (each > 0 && !listed.has(at) ? [at] : [])),
    isNewest: String(sets.at(-1)?.powers) === String(set.powers),
  }
}

async function provenSets(trust: Trust, options: ClientOptions) {
  const client = new Client(options)
  const verified = new VerifiedClient({ ...options, trust })
  const { finalHeight: from } = await client.status()
  const proven = from === 0 ? undefined : await verified.headers({ from, limit: 1 })
  // The last block may be the last one of its validators.
  const proof = await client.setChain({ after: (verified.trust.sets.at(-1)?.from ?? 1) - 1 })
  const later = proof === undefined ? undefined : verifySets({ trust: verified.trust, proof })
  const { sets } = later?.ok === true ? later.trust : verified.trust
  return { sets, finalHeight: proven?.block.header.height ?? 0 }
}

/** Makes the list again of a proven set and cards that hold. A validator may have signed several cards, so those of a kept list
 *  with the same entries are tried first. */
function attestersOf(
  list: AttesterList<Attester>,
  { trust, set, kept }: { readonly trust: Trust; readonly set: TrustedSet; readonly kept: AttestersReply },
): AttesterList['attesters'] | undefined {
  const content = contentOfList(list)
  const addresses = new Set(list.attesters.map(({ address }) => bytesToHex(address)))
  const holds = ({ validator, address: bytes, card: signature }: Card) => {
    const message = signingInput({ kind: 'ethereum-address', genesisHash: trust.genesis.hash, bytes })
    const publicKey = set.set.validators[validator]?.votingKey
    return publicKey !== undefined && trust.verifySignature({ publicKey, message, signature })
  }
  for (const { cards } of [...kept.changes, kept]) {
    const named = cards
      .filter(({ address }) => addresses.has(address))
      .map(({ validator, address, card }) => ({
        validator,
        address: hexToBytes(address),
        card: hexToBytes(card),
      }))
    const made = attesterListOf(list.height, set, named)
    if (contentOfList(made) === content && made.attesters.every(holds)) return made.attesters
  }
  return undefined
}
