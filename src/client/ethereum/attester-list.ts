// Verifies an attester list against the caller's trusted genesis file. A contract trusts its first list without
// signatures, so that list must be fully verified here.
import { parseNode } from '../transport/credentials.ts'
import { callContextOf } from '../transport/options.ts'
import { withSignal } from '../transport/retries.ts'
import {
  type AttestersReply,
  type Cancellable,
  Client,
  ClientError,
  type ClientOptions,
  fromBase64,
  VerifiedClient,
} from '../index.ts'
import { highestOf, survey } from '../reading/latest.ts'
import {
  type AddressBinding,
  type Attester,
  type AttesterList,
  attesterListOf,
  bytesToHex,
  contentOfList,
  decodeAttesters,
  hexToBytes,
  powerOfAttesters,
} from '../../core/codec/index.ts'
import { signingInput } from '../../core/crypto/domain.ts'
import { type ProvenHeaders, type Trust, verifySets } from '../../proofs/index.ts'
import { type BytesLike, toListBytes } from './arguments.ts'
import { encodeValues } from './calldata.ts'
import { keptLists } from './replies.ts'

export interface CheckedList {
  readonly list: Uint8Array
  /** The constructor arguments (genesis hash and list), appended to the bytecode of `DiseqLightClient` at
   *  deployment. */
  readonly constructorData: Uint8Array
  /** The list holds the validators of block `height + 2`. */
  readonly height: number
  readonly threshold: number
  /** Total voting power of the listed validators; at least the threshold. */
  readonly power: number
  readonly attesters: readonly {
    readonly validator: number
    readonly address: string
    readonly power: number
  }[]
  /** Validators of that block that are not listed. */
  readonly missing: readonly number[]
  /** Whether that block's validators and powers match the latest set that the nodes can prove. */
  readonly isNewest: boolean
}

type TrustedSet = Trust['sets'][number]

/** Verifies `list`, by default the one for the latest validator set. Undefined if the nodes do not have that list yet.
 *  @throws ClientError `bad-proof` unless the nodes prove that the list belongs to this chain; `busy` if
 *  the result depends on the latest block, and no node is current. */
export async function attesterList({
  trust,
  list: given,
  signal,
  ...options
}: ClientOptions & Cancellable & { readonly trust: Trust; readonly list?: BytesLike | undefined }): Promise<
  CheckedList | undefined
> {
  const kept = await keptLists(options, { signal })
  // A stale node may lack the list's block, or its address bindings.
  const refused = (why: string) =>
    kept.shortfall ??
    new ClientError('bad-proof', `not a valid attester list for this chain: ${why}`, {
      node: parseNode(options.nodes[0] ?? '').url,
    })
  if (given === undefined && kept.shortfall !== undefined) throw kept.shortfall
  const chosen = given ?? (kept.newest && fromBase64(kept.newest.list))
  if (chosen === undefined) return undefined
  const list = toListBytes(chosen)
  const decoded = decodeAttesters(list)
  if (!decoded.ok) throw refused(decoded.reason)
  const { height, threshold } = decoded.value
  const { sets, finalHeight } = await provenSets(trust, options, { signal })
  // A contract deployed with a future height would reject every change until then.
  if (height > finalHeight) throw refused(`block ${height} is not final`)
  const set = sets.findLast(({ from }) => from <= height + 2)
  if (set === undefined) throw refused(`the validators of block ${height + 2} are not known`)
  const attesters = attestersOf(decoded.value, { trust, set, kept })
  if (attesters === undefined)
    throw refused(`its addresses, powers or threshold do not match the validators of block ${height + 2}`)
  const power = powerOfAttesters(attesters)
  if (power < threshold) throw refused(`it has only ${power} of the required ${threshold} voting power`)
  const isNewest = String(sets.at(-1)?.powers) === String(set.powers)
  if (isNewest && kept.shortfall !== undefined) throw kept.shortfall
  const listed = new Set(attesters.map(({ validator }) => validator))
  return {
    list,
    height,
    threshold,
    power,
    constructorData: encodeValues({ word: hexToBytes(trust.genesis.hash) }, list),
    attesters: attesters.map(({ validator, address, power }) => ({
      validator,
      address: bytesToHex(address),
      power,
    })),
    missing: set.powers.flatMap((each, at) => (each > 0 && !listed.has(at) ? [at] : [])),
    isNewest,
  }
}

/** The validator sets and the latest block that the nodes prove. @throws ClientError */
export async function provenSets(trust: Trust, options: ClientOptions, call: Cancellable) {
  const client = new Client(options)
  const verified = new VerifiedClient({ ...options, trust })
  const { reports } = highestOf(await survey(withSignal(callContextOf(options), call)))
  let proven: ProvenHeaders | undefined
  for (const { height: from } of reports)
    if (from > 0) proven ??= await verified.headers({ ...call, from, limit: 1 })
  // The validator set may change right after the latest block.
  const proof = await client.setChain({ ...call, after: (verified.trust.sets.at(-1)?.from ?? 1) - 1 })
  const later = proof === undefined ? undefined : verifySets({ trust: verified.trust, proof })
  const { sets } = later?.ok === true ? later.trust : verified.trust
  return { sets, finalHeight: proven?.block.header.height ?? 0 }
}

/** Rebuilds the list from a proven validator set and valid address bindings. A validator may have signed several
 *  bindings, even for another's address. So the validators with only one are tried first, and then the retained lists. */
function attestersOf(
  list: AttesterList<Attester>,
  { trust, set, kept }: { readonly trust: Trust; readonly set: TrustedSet; readonly kept: AttestersReply },
): AttesterList['attesters'] | undefined {
  const content = contentOfList(list)
  const addresses = new Set(list.attesters.map(({ address }) => bytesToHex(address)))
  const holds = ({ validator, address: bytes, card: signature }: AddressBinding) => {
    const message = signingInput({ kind: 'ethereum-address', genesisHash: trust.genesis.hash, bytes })
    const publicKey = set.set.validators[validator]?.votingKey
    return publicKey !== undefined && trust.verifySignature({ publicKey, message, signature })
  }
  const counts = new Map<number, number>()
  for (const { validator } of kept.cards) counts.set(validator, (counts.get(validator) ?? 0) + 1)
  const uncancelled = kept.cards.filter(({ validator }) => counts.get(validator) === 1)
  for (const { cards } of [{ cards: uncancelled }, ...kept.changes, kept]) {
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
