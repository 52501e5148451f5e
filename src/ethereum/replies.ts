// Reads the replies of nodes, of which calls are made.
import { type AttestersReply, type Client, ClientError, type ClientOptions } from '../client/index.ts'
import { type Attester, type AttesterList, bytesToHex, type Decoded, hexToBytes } from '../codec/index.ts'
import { ethereumSignerOf } from '../crypto/portable/ethereum.ts'
import { type BytesLike, decodeAttesters } from './arguments.ts'
import { joinBytes } from './calldata.ts'

interface Signed {
  readonly address: string
  readonly signature: string
}

export type List = AttesterList<Attester>

/** A node that lies could send lists without end. */
const pagesMax = 256

/** Leaves out signatures that are not of their address: one of them would make a contract refuse all. */
export function validOf<T extends Signed>(attestations: readonly T[], statement: Uint8Array): T[] {
  return attestations.filter(({ address, signature }) => {
    const signer = ethereumSignerOf(statement, hexToBytes(signature))
    return signer !== undefined && bytesToHex(signer) === address
  })
}

/** The signers that a list names, each with its power there, the strongest first. */
export function listedOf<T extends Signed>(list: List, signed: readonly T[]): (T & { power: number })[] {
  const signers = new Map(signed.map((each) => [each.address, each]))
  const listed = list.attesters.flatMap(({ address, power }) => {
    const signer = signers.get(bytesToHex(address))
    return signer === undefined ? [] : [{ ...signer, power }]
  })
  return listed.sort((a, b) => b.power - a.power)
}

/** The fewest signers that reach a list's threshold, because each costs gas. All listed ones if they do not reach it. */
export function fewestOf<T extends Signed>(list: List, signed: readonly T[]): (T & { power: number })[] {
  let power = 0
  return listedOf(list, signed).filter((each) => {
    const isNeeded = power < list.threshold
    power += each.power
    return isNeeded
  })
}

/** A list that the caller gives. @throws RangeError if it is none. */
export function givenList(bytes: BytesLike): List {
  const decoded = decodeAttesters(bytes)
  if (!decoded.ok) throw new RangeError(`an invalid attester list: ${decoded.reason}`)
  return decoded.value
}

/** Signatures as contracts take them. Several validators may name one address, and it stands once. */
export function joinSignatures(signed: readonly Signed[]): Uint8Array {
  const byAddress = [...new Map(signed.map(({ address, signature }) => [address, signature]))]
  return joinBytes(
    byAddress.sort(([a], [b]) => (a < b ? -1 : 1)).map(([, signature]) => hexToBytes(signature)),
  )
}

/** All lists that a node keeps. */
export async function keptLists(client: Client): Promise<AttestersReply> {
  let all = await client.attesters()
  for (let page = 1; all.hasMore && page < pagesMax; page += 1) {
    const next = await client.attesters({ after: all.changes.at(-1)?.height ?? 0 })
    all = { ...next, changes: [...all.changes, ...next.changes] }
  }
  return all
}

export function badReply({ nodes }: ClientOptions, what: string): ClientError {
  return new ClientError('bad-reply', `${nodes.join(' or ')} sent ${what}`, { node: nodes[0] ?? '' })
}

/** @throws ClientError `bad-reply` */
export function sentValue<T>(options: ClientOptions, name: string, decoded: Decoded<T>): T {
  if (decoded.ok) return decoded.value
  throw badReply(options, `an invalid ${name}: ${decoded.reason}`)
}
