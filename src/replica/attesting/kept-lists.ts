// The signed lists of attesters that a node keeps (EA7), and which further ones are worth keeping. A contract may believe any
// list that was ever signed, so each needs a later one that its attesters have signed. A list without one is an end.
import {
  type AttesterList,
  bytesToHex,
  contentOfList,
  powerOfAttesters,
  type SignedList,
} from '../../codec/index.ts'
import type { ValidatorIndex } from '../../types/index.ts'

/** Beyond so many lists only newer ones are taken. The keys of validators that left could sign old ones without end. */
const listsMax = 4_096

type IsUncounted = (validator: ValidatorIndex) => boolean
const nobody: IsUncounted = () => false

const contentOf = remembered<AttesterList, string>(contentOfList)
const signersOf = remembered(
  ({ attestations }: SignedList) => new Set(attestations.map(({ address }) => bytesToHex(address))),
)

export class KeptLists {
  readonly #isCancelled: IsUncounted
  #lists: readonly SignedList[]
  /** The highest list of each content that this node has signed. The asker may have brought it to a contract and to no
   *  node. Each card and each change of the validators adds one at most. */
  readonly #signed = new Map<string, AttesterList>()

  /** @param isCancelled whether a validator has two cards. A contract may believe a list without it. */
  constructor(lists: readonly SignedList[], isCancelled: IsUncounted) {
    this.#lists = lists
    this.#isCancelled = isCancelled
  }

  /** Ascending by height. */
  get all(): readonly SignedList[] {
    return this.#lists
  }

  /** The newest list, if it differs from `own` in its height at most. */
  newestLike(own: AttesterList): SignedList | undefined {
    const height = this.#lists.at(-1)?.height
    return this.#lists.findLast((list) => list.height === height && isAlike(list, own))
  }

  /** Whether contracts come from every list to one like `own`. */
  leadTo(own: AttesterList): boolean {
    return this.newestLike(own) !== undefined && this.endsUnlike(own).length === 0
  }

  endsUnlike(list: AttesterList, isUncounted = this.#isCancelled): AttesterList[] {
    return this.ends(isUncounted).filter((end) => !isAlike(end, list))
  }

  ends(isUncounted = this.#isCancelled): AttesterList[] {
    return [...this.#lists, ...this.#signed.values()].filter(
      (list) => !this.#lists.some((next) => this.takes(list, next, isUncounted)),
    )
  }

  /** Whether a contract that believes a list takes the next one. */
  takes(believed: AttesterList, next: SignedList, isUncounted = this.#isCancelled): boolean {
    return next.height > believed.height && isSignedBy(believed, next, isUncounted)
  }

  noteSigned(list: AttesterList): void {
    if (list.height > (this.#signed.get(contentOf(list))?.height ?? 0))
      this.#signed.set(contentOf(list), list)
  }

  /** Whether a list leads on from an end, or is new, if its signatures hold. */
  wants(offered: SignedList): boolean {
    const same = this.#same(offered)
    const list = joined(offered, same)
    if (list.attestations.length === same?.attestations.length) return false
    const before = this.#lists.findLast(({ height }) => height <= list.height)
    const after = this.#lists.find(({ height }) => height > list.height)
    if (after !== undefined && this.#lists.length >= listsMax) return false
    const leadsOn = (isUncounted: IsUncounted) =>
      this.endsUnlike(list, isUncounted).some((end) => this.takes(end, list, isUncounted))
    if (leadsOn(this.#isCancelled) || leadsOn(nobody)) return true
    // New contracts can begin with it, even if the validators before it went without signing.
    const isNew = [same, before, after].every((near) => near === undefined || !isAlike(near, list))
    return isNew && [list, before].some((by) => by !== undefined && isSignedBy(by, list, nobody))
  }

  /** Keeps a true list whose signatures hold, if it is wanted. */
  add(list: SignedList): boolean {
    if (!this.wants(list)) return false
    const same = this.#same(list)
    const others = this.#lists.filter((each) => each !== same)
    this.#lists = [...others, joined(list, same)].sort((a, b) => a.height - b.height)
    return true
  }

  #same(list: SignedList): SignedList | undefined {
    return this.#lists.find((each) => each.height === list.height && isAlike(each, list))
  }
}

function isAlike(a: AttesterList, b: AttesterList): boolean {
  return contentOf(a) === contentOf(b)
}

function isSignedBy(
  { attesters, threshold }: AttesterList,
  list: SignedList,
  isUncounted: IsUncounted,
): boolean {
  const signers = signersOf(list)
  const signed = attesters.filter(
    ({ validator, address }) => signers.has(bytesToHex(address)) && !isUncounted(validator),
  )
  return powerOfAttesters(signed) >= threshold
}

/** The list with the signatures of both, one of each validator. */
function joined(list: SignedList, known: SignedList | undefined): SignedList {
  const all = [...list.attestations, ...(known?.attestations ?? [])]
  const attestations = [...new Map(all.map((each) => [each.validator, each])).values()]
  return { ...(known ?? list), attestations: attestations.sort((a, b) => a.validator - b.validator) }
}

function remembered<Key extends object, Value>(compute: (key: Key) => Value): (key: Key) => Value {
  const known = new WeakMap<Key, Value>()
  return (key) => {
    const value = known.get(key) ?? compute(key)
    known.set(key, value)
    return value
  }
}
