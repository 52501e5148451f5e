// The links from genesis to the first block of a state sync (protocol E9). Former validators can forge those below the
// oldest header, so the node only serves them: verifiers that start at genesis need them.
import type { OlderLink } from '../../../state/storage/index.ts'
import type { BlockId, Hash, Height, SetLink, ValidatorSet } from '../../../core/types/index.ts'
import { accepted, type Judged, overlap, type Term, unrelated } from './facts.ts'
import { type LinkFollower, type LinkRules, type SetFrom, verifyLink } from './links.ts'

/** What a chain of older links must agree with. */
export interface Demands extends LinkRules {
  readonly first: ValidatorSet
  readonly last: ValidatorSet
  readonly terms: readonly Term[]
  readonly idAt: (height: Height) => BlockId | undefined
  /** A set that must be among those of the chain, at whatever height. */
  readonly through: Hash | undefined
}

export class OlderLinks implements LinkFollower<OlderLink> {
  readonly #demands: Demands
  readonly #links: OlderLink[]

  /** @param links were accepted under the same demands. */
  constructor(demands: Demands, links: readonly OlderLink[] = []) {
    this.#demands = demands
    this.#links = [...links]
  }

  get linksAfter(): Height | undefined {
    return this.#newest.set.hash === this.#demands.last.hash ? undefined : this.#newest.from - 1
  }

  /** The links, once they lead to the last set and meet all demands. */
  get complete(): readonly OlderLink[] | undefined {
    const { first, last, through } = this.#demands
    const hashes = [first, ...this.#links.map(({ set }) => set)].map(({ hash }) => hash)
    const isThrough = through === undefined || hashes.includes(through)
    const isAtEnd = this.#newest.set.hash === last.hash && this.#fits(this.#newest)
    return isThrough && isAtEnd ? this.#links : undefined
  }

  follow(link: SetLink): Judged<OlderLink> {
    if (this.linksAfter === undefined) return unrelated
    const judged = verifyLink(link, this.#newest, this.#demands)
    if (judged.kind !== 'accepted') return judged
    const { from, set, last } = judged.value
    if (!isBetween(set, this.#newest.set, this.#demands.last)) return unrelated
    const isOfOtherBlock = (this.#demands.idAt(from - 1) ?? last.blockId) !== last.blockId
    if (isOfOtherBlock || !this.#fits(this.#newest, from - 1) || !this.#fits({ from, set })) return unrelated
    const older = { from, set, header: link.header, finalization: link.finalization }
    this.#links.push(older)
    return accepted(older)
  }

  /** A chain that continues independently of this one. */
  copy(): OlderLinks {
    return new OlderLinks(this.#demands, this.#links)
  }

  get #newest(): SetFrom {
    return this.#links.at(-1) ?? { from: 1, set: this.#demands.first }
  }

  /** Whether a set can be in force at exactly these heights.
   *  @param last defaults to the last height at which the set is known to be in force. */
  #fits({ from, set: { hash } }: SetFrom, last?: Height): boolean {
    const { terms } = this.#demands
    const to = last ?? Math.max(from, ...terms.filter((term) => term.hash === hash).map((term) => term.to))
    return terms.every((term) =>
      term.hash === hash ? from <= term.from && term.to <= to : !overlap(term, { from, to, hash }),
    )
  }
}

/** Each real link raises the number or adds a conviction, and the registry only grows. So a forged chain is no longer
 *  than the real one can be, and names no more validators. */
function isBetween(set: ValidatorSet, previous: ValidatorSet, last: ValidatorSet): boolean {
  const stepsOf = ({ number, convicted }: ValidatorSet) => number + convicted.length
  const isEarlier = stepsOf(set) < stepsOf(last) && set.validators.length <= last.validators.length
  return stepsOf(previous) < stepsOf(set) && (isEarlier || set.hash === last.hash)
}
