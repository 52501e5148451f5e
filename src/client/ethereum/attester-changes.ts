// Finds the shortest sequence of calls that updates a contract from the attester list that it trusts to the latest
// one. The contract verifies each call.
import { type Cancellable, type ClientOptions, fromBase64 } from '../index.ts'
import { contentOfList, decodeAttesters, powerOfAttesters } from '../../core/codec/index.ts'
import { type BytesLike, type Height, toHeight } from './arguments.ts'
import { provenSets } from './attester-list.ts'
import { encodeCall } from './calldata.ts'
import { fewestOf, givenList, joinSignatures, keptLists, type List, listedOf, sentValue } from './replies.ts'

export interface AttesterChanges {
  /** Calls to `changeAttesters`, to be sent in this order. */
  readonly calls: readonly {
    readonly data: Uint8Array
    readonly height: number
    readonly list: Uint8Array
    readonly signatures: Uint8Array
  }[]
  /** Whether these calls reach the latest validator set. Otherwise they go as far as the nodes can prove. */
  readonly isComplete: boolean
  /** Present if the latest list is unknown: no node is current, or with `trust`, the nodes prove a later validator set. It
   *  says why. */
  readonly staleReason?: string
}

/** @param after the contract's `attesters()`, or just that list's height, which selects the last retained list at or
 *  below it. @throws RangeError for an invalid list. */
export async function attesterChanges({
  after: given,
  signal,
  ...options
}: ClientOptions & Cancellable & { readonly after: BytesLike | Height }): Promise<AttesterChanges> {
  const after = typeof given === 'bigint' ? toHeight('after', given) : given
  const read = (list: string) => sentValue(options, 'list', decodeAttesters(fromBase64(list)))
  const { newest, changes, shortfall, finalHeight = Infinity } = await keptLists(options, { signal })
  const kept = changes.map((each) => ({ ...each, ...read(each.list) }))
  const start = trustedList(after, kept)
  const incomplete = { isComplete: false, ...(shortfall && { staleReason: shortfall.message }) }
  if (start === undefined) return { calls: [], ...incomplete }
  if (start.height > finalHeight) {
    const staleReason = `the contract's list is of block ${start.height}, but the nodes' latest is ${finalHeight}`
    return { calls: [], isComplete: false, staleReason }
  }
  const aim = newest && read(newest.list)
  // Breadth-first search: the loop also visits entries added during iteration, so shorter paths come first.
  const ways = new Map<List, AttesterChanges['calls']>([[start, []]])
  let furthest = start
  for (const [trusted, calls] of ways) {
    if (aim !== undefined && isThere(trusted, aim, kept))
      return { calls, ...(await completenessAt(trusted.height, options, { signal })) }
    if (trusted.height > furthest.height) furthest = trusted
    for (const next of [...kept].reverse()) {
      if (next.height <= trusted.height || ways.has(next)) continue
      // Several lists may share a height. If the caller gave only a height, the contract may hold a different list than
      // the one assumed here, so send every listed signature instead of the fewest.
      const isGuessed = trusted === start && typeof after === 'number'
      const signed = (isGuessed ? listedOf : fewestOf)(trusted, next.attestations)
      if (powerOfAttesters(signed) < trusted.threshold) continue
      const [list, signatures] = [fromBase64(next.list), joinSignatures(signed)]
      const data = encodeCall('changeAttesters(bytes,bytes)', list, signatures)
      ways.set(next, [...calls, { data, height: next.height, list, signatures }])
    }
  }
  return { calls: ways.get(furthest) ?? [], ...incomplete }
}

/** A node can hide the lists of later validators, but not the changes that any node proves. So with a genesis file, the list
 *  of block `height` is the latest only if there is no change after it. */
async function completenessAt(
  height: number,
  { trust, ...options }: ClientOptions,
  call: Cancellable,
): Promise<Omit<AttesterChanges, 'calls'>> {
  if (trust === undefined) return { isComplete: true }
  const { sets } = await provenSets(trust, options, call)
  // The list of a block has the validators of the second block after it.
  const own = sets.findLastIndex(({ from }) => from <= height + 2)
  const changed = sets.find(({ powers }, at) => at > own && String(powers) !== String(sets[own]?.powers))
  if (changed === undefined) return { isComplete: true }
  const staleReason = `the validators changed at block ${changed.from}, but the latest list that was offered is of block ${height}`
  return { isComplete: false, staleReason }
}

/** Whether a contract that trusts `trusted` is up to date. Matching `aim` is not enough, because the validator set may
 *  change and then change back. The contract must still advance past the intermediate lists, or anyone could relay one
 *  of them later. */
function isThere(trusted: List, aim: List, kept: readonly List[]): boolean {
  const content = contentOfList(aim)
  const later = kept.filter(({ height }) => height > trusted.height)
  return [trusted, ...later].every((list) => contentOfList(list) === content)
}

function trustedList(after: BytesLike | number, kept: readonly List[]): List | undefined {
  if (typeof after !== 'number') return givenList(after)
  const last = kept.findLast(({ height }) => height <= after) ?? kept[0]
  return last && { ...last, height: after }
}
