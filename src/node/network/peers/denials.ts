// The keys that a node denies: those that its operator has named, and those that f + 1 voting power denies (protocol C11 and C12).
import { companySuffix } from '../../../state/accounts/index.ts'
import {
  adoptedAmong,
  type DeniedCompany,
  deniedBy,
  type PowerChange,
  type RecordedKeys,
  recordedKeysIn,
} from '../../../state/membership/denials.ts'
import { exceedsFaulty, powerOf } from '../../../core/quorum/index.ts'
import type { PeerId, Validator, ValidatorIndex } from '../../../core/types/index.ts'
import type { AnnouncedDenial, NetworkSets, PeerPolicy } from '../ports.ts'

type Sets = Pick<NetworkSets, 'newest' | 'members' | 'validatorPeers' | 'succession'>

export class Denials {
  /** Increases whenever a validator announces other denials than before. */
  revision = 0
  keys: ReadonlySet<PeerId> = new Set()
  /** The companies that this node's operator denies. */
  companies: readonly DeniedCompany[] = []
  /** The names of those, and of the companies that f + 1 voting power denies. Their new keys are not admitted. */
  names: readonly string[] = []
  /** The validators that f + 1 voting power denies, but this node does not, because the others would lack a quorum. */
  missed: readonly PeerId[] = []
  /** Only what this node's operator has denied, so that no denial echoes. The denylist bounds its length. */
  announcement: readonly AnnouncedDenial[] = []
  readonly #policy: Pick<PeerPolicy, 'self' | 'announcements'>
  readonly #sets: Sets
  /** What each validator's node last said it denies. It outlasts the connection, and a restart. */
  readonly #announced: Map<string, readonly AnnouncedDenial[]>
  #recorded: RecordedKeys = {}

  constructor(policy: Pick<PeerPolicy, 'self' | 'announcements'>, sets: Sets) {
    this.#policy = policy
    this.#sets = sets
    this.#announced = new Map(Object.entries(policy.announcements?.saved ?? {}))
  }

  /** Derives every field. @param isPermissioned false if announcements are pointless, because a denied peer can return under a new id. */
  update(denylist: readonly string[], recorded: RecordedKeys, isPermissioned: boolean): void {
    const { succession, newest, validatorPeers } = this.#sets
    const { validators } = newest.set
    const { keys, companies } = deniedBy(denylist, succession.operators)
    this.companies = companies
    this.#recorded = Object.fromEntries(Object.entries(recorded).filter(([key]) => denylist.includes(key)))
    const applied = Object.keys(this.#recorded).length > 0 ? succession.changes : []
    const own = new Set([...keys, ...applied.flatMap((change) => this.#recordedIn(change))])

    const others = isPermissioned ? this.#deniedByOthers(own) : { keys: [], expelled: [] }
    // The chain may need an outgoing validator's votes, until a link proves that its last block is final.
    const mayVote = (key: PeerId) => validatorPeers.provenFrom === undefined && validatorPeers.next.has(key)
    const announced = others.keys.filter(
      ({ peerId, power }) => !own.has(peerId) && (power > 0 || !mayVote(peerId)),
    )
    const admittedPower = validators.reduce((sum, each) => sum + (own.has(each.peerId) ? 0 : each.power), 0)
    this.keys = new Set([...own, ...adoptedAmong(announced, admittedPower - newest.thresholds.quorum)])
    this.missed = announced.flatMap(({ peerId }) => (this.keys.has(peerId) ? [] : peerId))
    this.names = [...new Set([...companies, ...others.expelled].flatMap(({ name }) => name || []))]

    const indexesOf = (some: ReadonlySet<PeerId>) =>
      validators.flatMap(({ peerId }, index) => (isPermissioned && some.has(peerId) ? index : []))
    const expelled = indexesOf(new Set(companies.flatMap((company) => company.keys)))
    this.announcement = [...indexesOf(own), ...expelled.map((index) => `${index}${companySuffix}` as const)]
  }

  /** The beneficiaries of an open request that are denied, or would be if it took effect. */
  deniedIn(request: PowerChange): PeerId[] {
    const recorded = this.#recordedIn(request)
    // A validator that is admitted already may get more power, whatever its name, and whoever has listed its key.
    const isDeniedLater = (name: string, key: PeerId) =>
      (this.names.includes(name) || recorded.includes(key)) && !this.#sets.validatorPeers.newest.has(key)
    return request.beneficiaries.flatMap(({ name, peerId }) =>
      this.keys.has(peerId) || isDeniedLater(name, peerId) ? peerId : [],
    )
  }

  /** Call with the denials that a peer announces. They apply from the next `update`. */
  note(peer: PeerId, denied: readonly AnnouncedDenial[]): void {
    const textOf = () => JSON.stringify([...this.#announced].filter(([, each]) => each.length > 0))
    const before = textOf()
    this.#announced.set(peer, denied)
    for (const node of this.#announced.keys())
      if (!this.#sets.members.has(node as PeerId)) this.#announced.delete(node)
    if (textOf() === before) return
    this.revision += 1
    this.#policy.announcements?.save(Object.fromEntries(this.#announced))
  }

  #recordedIn(change: PowerChange): PeerId[] {
    return recordedKeysIn(change, this.#recorded, this.#sets.succession.operators)
  }

  /** The other validators, present or former, that f + 1 voting power denies, and those of them whose company it denies. This
   *  node's operator may have missed the denial, or lost it in a restore. @param own the keys whose announcements do not count. */
  #deniedByOthers(own: ReadonlySet<PeerId>): Record<'keys' | 'expelled', Validator[]> {
    const { newest, members, succession } = this.#sets
    const { validators } = newest.set
    const keyAt = (index: ValidatorIndex) => validators[index]?.peerId ?? ('' as PeerId)
    const lists = [...members].flatMap(([node, validator]) => {
      const denylist = (this.#announced.get(node) ?? []).map((each) =>
        String(each).replace(/^\d+/, (index) => keyAt(Number(index))),
      )
      return own.has(keyAt(validator)) ? [] : { validator, ...deniedBy(denylist, succession.operators) }
    })
    const agreedOn = (keysOf: (list: (typeof lists)[number]) => readonly PeerId[]) => {
      const deniers = new Map<PeerId, Set<ValidatorIndex>>()
      for (const list of lists)
        for (const key of keysOf(list)) deniers.set(key, (deniers.get(key) ?? new Set()).add(list.validator))
      return validators.filter(
        ({ peerId }) =>
          peerId !== this.#policy.self &&
          exceedsFaulty(newest.thresholds, powerOf(newest.powers, deniers.get(peerId) ?? [])),
      )
    }
    return {
      keys: agreedOn(({ keys }) => keys),
      expelled: agreedOn(({ companies }) => companies.flatMap(({ keys }) => keys)),
    }
  }
}
