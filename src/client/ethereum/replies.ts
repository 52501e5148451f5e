// Helpers that validate nodes' attestation responses and select the signatures for a contract call.
import { parseNode } from '../transport/credentials.ts'
import { requireKnownOptions } from '../transport/option-names.ts'
import { callContextOf, clientOptionNames } from '../transport/options.ts'
import { withSignal } from '../transport/retries.ts'
import { type AttestersReply, type Cancellable, ClientError, type ClientOptions } from '../index.ts'
import { type AttestersPage, readAttesters } from '../reading/attesting.ts'
import {
  type Attester,
  type AttesterList,
  bytesToHex,
  type Decoded,
  hexToBytes,
} from '../../core/codec/index.ts'
import { ethereumSignerOf } from '../../core/crypto/portable/ethereum.ts'
import { type BytesLike, decodeAttesters } from './arguments.ts'
import { joinBytes } from './calldata.ts'

interface Signed {
  readonly address: string
  readonly signature: string
}

export type List = AttesterList<Attester>

/** Limit on the pages fetched, because a Byzantine node could send an endless sequence of lists. */
const pagesMax = 256

/** Drops signatures that do not recover to their address, because a single one would make the contract reject the
 *  call. */
export function validOf<T extends Signed>(attestations: readonly T[], statement: Uint8Array): T[] {
  return attestations.filter(({ address, signature }) => {
    const signer = ethereumSignerOf(statement, hexToBytes(signature))
    return signer !== undefined && bytesToHex(signer) === address
  })
}

/** The signers that are in the list, with their listed voting power, highest first. */
export function listedOf<T extends Signed>(list: List, signed: readonly T[]): (T & { power: number })[] {
  const signers = new Map(signed.map((each) => [each.address, each]))
  const listed = list.attesters.flatMap(({ address, power }) => {
    const signer = signers.get(bytesToHex(address))
    return signer === undefined ? [] : [{ ...signer, power }]
  })
  return listed.sort((a, b) => b.power - a.power)
}

/** The fewest signers that reach the list's threshold, because each costs gas. All listed signers if they fall
 *  short. */
export function fewestOf<T extends Signed>(list: List, signed: readonly T[]): (T & { power: number })[] {
  let power = 0
  return listedOf(list, signed).filter((each) => {
    const isNeeded = power < list.threshold
    power += each.power
    return isNeeded
  })
}

/** Decodes a caller-supplied list. @throws RangeError if it is invalid. */
export function givenList(bytes: BytesLike): List {
  const decoded = decodeAttesters(bytes)
  if (!decoded.ok) throw new RangeError(`an invalid attester list: ${decoded.reason}`)
  return decoded.value
}

/** Concatenates signatures in the contracts' format. An address shared by several validators appears only once. */
export function joinSignatures(signed: readonly Signed[]): Uint8Array {
  const byAddress = [...new Map(signed.map(({ address, signature }) => [address, signature]))]
  return joinBytes(
    byAddress.sort(([a], [b]) => (a < b ? -1 : 1)).map(([, signature]) => hexToBytes(signature)),
  )
}

/** Fetches all attester lists that the nodes retain. */
export async function keptLists(
  options: ClientOptions,
  call: Cancellable,
): Promise<AttestersReply & Omit<AttestersPage, 'page'>> {
  requireKnownOptions('Client', options, clientOptionNames)
  const context = withSignal(callContextOf(options), call)
  const changes: AttestersReply['changes'][number][] = []
  for (let pages = 1; ; pages += 1) {
    const { page, ...rest } = await readAttesters(context, changes.at(-1)?.height ?? 0)
    for (const change of page.changes) changes.push(change)
    if (!page.hasMore || pages === pagesMax) return { ...page, changes, ...rest }
  }
}

export function badReply({ nodes }: ClientOptions, what: string): ClientError {
  const urls = nodes.map((node) => parseNode(node).url)
  return new ClientError('bad-reply', `${urls.join(' or ')} sent ${what}`, { node: urls[0] ?? '' })
}

/** @throws ClientError `bad-reply` */
export function sentValue<T>(options: ClientOptions, name: string, decoded: Decoded<T>): T {
  if (decoded.ok) return decoded.value
  throw badReply(options, `an invalid ${name}: ${decoded.reason}`)
}
