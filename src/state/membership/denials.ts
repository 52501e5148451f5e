// Which keys a denylist denies (protocol C11 and C12). The commands and the node judge by these rules, which depend only on the
// list, on the validator sets and on what validators announce.
import { companySuffix, splitEntry } from '../accounts/index.ts'
import type { PeerId, Validator } from '../../core/types/index.ts'

type NamedKey = Pick<Validator, 'name' | 'peerId'>
/** `Succession.operators`, which links no keys across sets that the node lacks. */
type Operators = ReadonlyMap<PeerId, { readonly validator: NamedKey }>

/** Whom a change gives voting power, or more of it, and whom it removes. */
export interface PowerChange {
  readonly beneficiaries: readonly NamedKey[]
  readonly outgoing: readonly PeerId[]
}

/** A validator that is denied by name, with every key that it has had. */
export interface DeniedCompany {
  readonly name: string
  readonly keys: readonly PeerId[]
}

/** The companies that a denylist names, and all the keys that it denies. */
export function deniedBy(
  denylist: readonly string[],
  operators: Operators,
): { readonly keys: PeerId[]; readonly companies: DeniedCompany[] } {
  const named = denylist.flatMap((entry) =>
    entry.endsWith(companySuffix) ? (entry.slice(0, -companySuffix.length) as PeerId) : [],
  )
  const latestOf = (key: PeerId) => operators.get(key)?.validator.peerId ?? key
  const keysByLatest = Map.groupBy(
    new Set([...(named.length > 0 ? operators.keys() : []), ...named]),
    latestOf,
  )
  const companies = [...new Set(named.map(latestOf))].map((latest) => ({
    name: operators.get(latest)?.validator.name ?? '',
    keys: keysByLatest.get(latest) ?? [],
  }))
  const listed = denylist.map((entry) => splitEntry(entry).peer)
  return { keys: [...listed, ...companies.flatMap(({ keys }) => keys)], companies }
}

/** The denylist without the denial of these companies. Keys that are denied by id stay.
 *  @param kept those of their keys that stay denied, by id. */
export function withoutCompanies(
  denylist: readonly string[],
  companies: readonly DeniedCompany[],
  kept: readonly PeerId[] = [],
): string[] {
  const entries = new Set(companies.flatMap(({ keys }) => keys.map((key) => key + companySuffix)))
  return [...new Set([...denylist.filter((entry) => !entries.has(entry)), ...kept])]
}

/** Those of the validators that others deny which this node denies too. It stops before the rest would lack a quorum, so no
 *  operator's mistake halts the chain at other nodes. Every node takes them in the registry's order.
 *  @param sparePower what the validators that this node does not deny have beyond a quorum. */
export function adoptedAmong(announced: readonly Validator[], sparePower: number): PeerId[] {
  let leftPower = sparePower
  return announced.flatMap(({ peerId, power }) => {
    if (power > 0 && power > leftPower) return []
    leftPower -= power
    return peerId
  })
}

/** What release 0.9.0 recorded: by the peer id of a denied validator, its incoming keys in the requests that were open at its
 *  denial. Anyone's key can be among them, so an entry denies a key only once a change gives it to that validator's company. The
 *  key of one of the company's nodes is written as `KEY@COMPANY`. */
export type RecordedKeys = Readonly<Record<string, readonly string[]>>

/** The recorded keys that a change gives to the company for which they were recorded. */
export function recordedKeysIn(change: PowerChange, recorded: RecordedKeys, operators: Operators): PeerId[] {
  return Object.entries(recorded).flatMap(([company, entries]) => {
    const name = operators.get(company as PeerId)?.validator.name ?? ''
    const ownerOf = (peer: PeerId) => (entries.includes(`${peer}@${company}`) ? (company as PeerId) : null)
    return companyKeysIn(change, { name, peerId: company }, ownerOf)
      .map(({ peerId }) => peerId)
      .filter((key) => entries.some((entry) => splitEntry(entry).peer === key))
  })
}

/** A key is the company's if the change gives it power under the company's name or in its place, or if it belongs to one of the
 *  company's nodes. Signatures are no evidence, because the company can withhold its own.
 *  @param ownerOf returns the latest peer id of a node's owner. */
export function companyKeysIn(
  { beneficiaries, outgoing }: PowerChange,
  company: { readonly name: string; readonly peerId: string },
  ownerOf: (peer: PeerId) => PeerId | null | undefined,
): NamedKey[] {
  return beneficiaries.filter(
    ({ name, peerId }) =>
      (name !== '' && name === company.name) ||
      outgoing.some((id) => id === company.peerId) ||
      ownerOf(peerId) === company.peerId,
  )
}
