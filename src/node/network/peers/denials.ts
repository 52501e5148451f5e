// Computes which peers this node refuses (protocol C11 and C12): those on its operator's denylist, and the validators
// that other validators with f + 1 voting power announce as denied. At least one of those announcers is honest. Denying
// a "company" denies every key that a validator has had or gets by rotation.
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
  /** Increases whenever the denials that validators announce change. */
  revision = 0
  keys: ReadonlySet<PeerId> = new Set()
  /** The companies that this node's operator denies. */
  companies: readonly DeniedCompany[] = []
  /** The names of the companies that this node's operator or f + 1 voting power denies. An incoming validator with
   *  such a name is not admitted. */
  names: readonly string[] = []
  /** The validators that f + 1 voting power denies, but that this node still admits, because the remaining validators
   *  would not be a quorum. */
  notAdopted: readonly PeerId[] = []
  /** The denials that this node announces to its peers. They include only its own operator's: if adopted denials were
   *  announced too, nodes would keep them alive for each other after the operators had lifted them. */
  announcement: readonly AnnouncedDenial[] = []
  readonly #policy: Pick<PeerPolicy, 'self' | 'announcements'>
  readonly #sets: Sets
  /** The latest announcement of each validator's node, by peer id. It is kept after a disconnect, and across restarts. */
  readonly #announced: Map<string, readonly AnnouncedDenial[]>
  #recorded: RecordedKeys = {}

  constructor(policy: Pick<PeerPolicy, 'self' | 'announcements'>, sets: Sets) {
    this.#policy = policy
    this.#sets = sets
    this.#announced = new Map(Object.entries(policy.announcements?.saved ?? {}))
  }

  /** Recomputes the public fields from the denylist and the announcements.
   *  @param isPermissioned if false, denials are neither announced nor adopted, because a denied peer could return
   *  under a new id. */
  update(denylist: readonly string[], recorded: RecordedKeys, isPermissioned: boolean): void {
    const { succession, newest, validatorPeers } = this.#sets
    const { validators } = newest.set
    const { keys, companies } = deniedBy(denylist, succession.operators)
    this.companies = companies
    this.#recorded = Object.fromEntries(Object.entries(recorded).filter(([key]) => denylist.includes(key)))
    const applied = Object.keys(this.#recorded).length > 0 ? succession.changes : []
    const own = new Set([...keys, ...applied.flatMap((change) => this.#recordedIn(change))])

    const others = isPermissioned ? this.#deniedByOthers(own) : { keys: [], expelled: [] }
    // An announced denial of an outgoing validator takes effect only once its last block is known to be final, because
    // the chain may need its votes until then.
    const mayVote = (key: PeerId) => validatorPeers.provenFrom === undefined && validatorPeers.next.has(key)
    const announced = others.keys.filter(
      ({ peerId, power }) => !own.has(peerId) && (power > 0 || !mayVote(peerId)),
    )
    const admittedPower = validators.reduce((sum, each) => sum + (own.has(each.peerId) ? 0 : each.power), 0)
    this.keys = new Set([...own, ...adoptedAmong(announced, admittedPower - newest.thresholds.quorum)])
    this.notAdopted = announced.flatMap(({ peerId }) => (this.keys.has(peerId) ? [] : peerId))
    this.names = [...new Set([...companies, ...others.expelled].flatMap(({ name }) => name || []))]

    const indexesOf = (some: ReadonlySet<PeerId>) =>
      validators.flatMap(({ peerId }, index) => (isPermissioned && some.has(peerId) ? index : []))
    const expelled = indexesOf(new Set(companies.flatMap((company) => company.keys)))
    this.announcement = [...indexesOf(own), ...expelled.map((index) => `${index}${companySuffix}` as const)]
  }

  /** Of the validators that an open change request would add or give more power, those that are denied now or would be
   *  once it took effect. */
  deniedIn(request: PowerChange): PeerId[] {
    const recorded = this.#recordedIn(request)
    // These further denials keep out only new keys. A current validator that is not denied may still get more power,
    // even if it has the name of a denied company.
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

  /** The current or former validators, other than this node, that f + 1 voting power denies: `keys` has all of them,
   *  and `expelled` those denied as a company. This node adopts these denials because its own operator may have missed
   *  one, or lost it in a restore.
   *  @param own the keys that this node's operator denies. Announcements from those validators are ignored. */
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
