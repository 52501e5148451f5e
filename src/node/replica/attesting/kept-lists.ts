// A node's signed attester lists (EA7), and the policy for storing more. A contract may trust any list that was ever
// signed, so each list needs a successor signed by its attesters. A list without a successor is called an end.
import {
  type AttesterList,
  bytesToHex,
  contentOfList,
  powerOfAttesters,
  type SignedList,
} from '../../../core/codec/index.ts'
import type { ValidatorIndex } from '../../../core/types/index.ts'

/** Above this count, only newer lists are accepted: former validators' keys could sign any number of old ones. */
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
  /** The highest list that this node has signed, per distinct content. Such a list needs a successor too, because the
   *  peer that requested the signature may have sent the list to a contract without giving it to any node. Each address
   *  binding or validator set change adds at most one entry. */
  readonly #signed = new Map<string, AttesterList>()

  /** @param isCancelled whether a validator has two address bindings. A contract may trust a list that omits it. */
  constructor(lists: readonly SignedList[], isCancelled: IsUncounted, signed: readonly AttesterList[] = []) {
    for (const list of signed) this.noteSigned(list)
    this.#lists = lists
    this.#isCancelled = isCancelled
  }

  /** Sorted by height. */
  get all(): readonly SignedList[] {
    return this.#lists
  }

  get signed(): AttesterList[] {
    return [...this.#signed.values()]
  }

  /** The newest list, if it equals `own` apart from its height. */
  newestLike(own: AttesterList): SignedList | undefined {
    const height = this.#lists.at(-1)?.height
    return this.#lists.findLast((list) => list.height === height && isAlike(list, own))
  }

  /** Whether contracts can advance from every list to one equivalent to `own`. */
  leadTo(own: AttesterList): boolean {
    return this.newestLike(own) !== undefined && this.endsUnlike(own).length === 0
  }

  endsUnlike(list: AttesterList, isUncounted = this.#isCancelled): AttesterList[] {
    return this.ends(isUncounted).filter((end) => !isAlike(end, list))
  }

  ends(isUncounted = this.#isCancelled): AttesterList[] {
    // Lists with the same content and the same uncounted members have the same successors, so one search serves them all.
    // A former quorum can sign thousands.
    const successorHeights = new Map<string, number>()
    return [...this.#lists, ...this.#signed.values()].filter((list) => {
      const uncounted = list.attesters.filter(({ validator }) => isUncounted(validator))
      const key = [
        contentOf(list),
        ...uncounted.map(({ address, power }) => `${bytesToHex(address)}:${power}`),
      ].join()
      const height =
        successorHeights.get(key) ??
        this.#lists.findLast((next) => isSignedBy(list, next, isUncounted))?.height ??
        0
      successorHeights.set(key, height)
      return height <= list.height
    })
  }

  /** Whether a contract that trusts the first list accepts `next`. */
  takes(believed: AttesterList, next: SignedList, isUncounted = this.#isCancelled): boolean {
    return next.height > believed.height && isSignedBy(believed, next, isUncounted)
  }

  /** Whether this node has signed a higher list with other content. Its holder could send a contract from `list` back to
   *  that one, which may lack validators. */
  isOvertaken(list: AttesterList): boolean {
    return [...this.#signed.values()].some((signed) => signed.height > list.height && !isAlike(signed, list))
  }

  /** @returns whether that is new. */
  noteSigned(list: AttesterList): boolean {
    const isNew = list.height > (this.#signed.get(contentOf(list))?.height ?? 0)
    if (isNew) this.#signed.set(contentOf(list), list)
    return isNew
  }

  /** Whether a list is worth storing because it is the successor of an end or has new content, assuming that its
   *  signatures are valid. */
  wants(offered: SignedList): boolean {
    // A former quorum could otherwise make a new list with each new address, and `ends` would stall the node.
    const cancelled = offered.attesters.filter(({ validator }) => this.#isCancelled(validator))
    if (powerOfAttesters(cancelled) >= offered.threshold) return false
    const same = this.#same(offered)
    const list = joined(offered, same)
    if (list.attestations.length === same?.attestations.length) return false
    const before = this.#lists.findLast(({ height }) => height <= list.height)
    const after = this.#lists.find(({ height }) => height > list.height)
    if (after !== undefined && this.#lists.length >= listsMax) return false
    const leadsOn = (isUncounted: IsUncounted) =>
      this.endsUnlike(list, isUncounted).some((end) => this.takes(end, list, isUncounted))
    if (leadsOn(this.#isCancelled) || leadsOn(nobody)) return true
    // A list with new content is useful because new contracts can start from it, even if the previous validators left
    // without signing.
    const isNew = [same, before, after].every((near) => near === undefined || !isAlike(near, list))
    return isNew && [list, before].some((by) => by !== undefined && isSignedBy(by, list, nobody))
  }

  /** Stores a list if it is wanted. The caller must have verified its content and signatures. */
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

/** Merges the signatures of two copies of a list, one per validator. */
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
