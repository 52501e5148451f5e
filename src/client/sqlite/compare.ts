// Finds the first message at which two replicas differ. Running digests that differ once stay different, so it bisects.
import { isHexOf } from '../../core/codec/index.ts'
import { ReplicaError } from './errors.ts'

/** The running digest after a message, as JSON that replicas in any language exchange. */
export interface Digest {
  /** The message's number, or 0 before the first. */
  readonly number: number
  /** 64 hex digits. */
  readonly digest: string
  /** The digest of the tables and their AUTOINCREMENT counters after that message, if it is the replica's last. */
  readonly tables?: string
}

/** Fetches the result of another replica's `digest(number)`. */
export type DigestSource = (number: number) => unknown

/** The result of `Replica.compare`. */
export interface Comparison {
  /** With equal outcomes up to the message: `equal` tables, `tables-differ`, or `same-outcomes` if the tables were not
   *  compared, because a replica is past it. Otherwise `diverged` at it, or `diverged-earlier` if a replica has pruned. */
  readonly result: 'equal' | 'tables-differ' | 'same-outcomes' | 'diverged' | 'diverged-earlier'
  /** That message's number. */
  readonly number: number
}

/** @param tablesAt the own digest of the tables, if that message is still the last. */
export async function compare(
  own: (number: number) => Digest,
  tablesAt: (number: number) => string | undefined,
  other: DigestSource,
): Promise<Comparison> {
  const last = await probe(own, other, Number.MAX_SAFE_INTEGER)
  if (last.isEqual) {
    const tables = last.tables && tablesAt(last.number)
    const result = !tables ? 'same-outcomes' : tables === last.tables ? 'equal' : 'tables-differ'
    return { result, number: last.number }
  }
  let [agreed, differing] = [0, last.number]
  while (differing - agreed > 1) {
    const middle = Math.floor((agreed + differing) / 2)
    const { number, isEqual } = await probe(own, other, middle)
    if (number < middle) throw new RangeError(`the other replica no longer has message ${middle}`)
    if (isEqual) agreed = number
    else if (number > middle) return { result: 'diverged-earlier', number }
    else differing = number
  }
  return { result: 'diverged', number: differing }
}

/** Compares the nearest message that both replicas retain. */
async function probe(own: (number: number) => Digest, other: DigestSource, wanted: number) {
  const { number, digest, tables }: Partial<Digest> = Object(await other(own(wanted).number))
  if (
    number === undefined ||
    !Number.isSafeInteger(number) ||
    !isHexOf(digest, 32) ||
    !isHexOf(tables ?? digest, 32)
  )
    throw new TypeError("expected the result of the other replica's digest(number)")
  const mine = own(number)
  if (mine.number !== number) throw new ReplicaError('pruned', 'the replicas retain no message in common')
  return { number, tables, isEqual: mine.digest === digest }
}
