// The rule of trust for verifiers (protocol R1 to R3). The anchor is the caller's last verified block, or its
// checkpoint. A later block must be signed by the set that its parent names, and an earlier one is tied to the anchor
// only by hash links.
import { decodedHeader, type ProvenHeader } from './header.ts'
import { ensure, type Refusal, verdictOf } from './refusals.ts'
import { setAt, type Trust, type TrustedBlock } from './trust.ts'

/** A verified header as the anchor for the blocks after it. */
export function trustedBlockOf(
  { genesis }: Pick<Trust, 'genesis'>,
  { id, header }: ProvenHeader,
): TrustedBlock {
  const { height, time, nextValidatorsHash } = header
  return { height, id, time, genesisHash: genesis.hash, nextValidatorsHash }
}

/** Adds `nextValidatorsHash` to a block from its header, which needs no signatures; undefined for any other header. */
export function withHeader(trust: Trust, block: TrustedBlock, header: unknown): TrustedBlock | undefined {
  const read = verdictOf(() => decodedHeader(trust, header))
  return read.ok && read.id === block.id
    ? { ...block, nextValidatorsHash: read.header.nextValidatorsHash }
    : undefined
}

/** False if the trust has another set for the next height than the block names. */
export function hasNextSet(trust: Trust, { height, nextValidatorsHash }: TrustedBlock): boolean {
  const hash = setAt(trust, height + 1)?.set.hash
  return hash === undefined || hash === (nextValidatorsHash ?? hash)
}

/** Requires that a header extends `parent` and is in the term of the set that `parent` names.
 *  @param unlinked the refusal if it is not the next block. */
export function requireChild(parent: TrustedBlock, { header }: ProvenHeader, unlinked: Refusal): void {
  const { height, time, previousBlockId, validatorsHash } = header
  const where = `height ${height} after ${parent.height}`
  ensure(height === parent.height + 1 && previousBlockId === parent.id, unlinked, where)
  ensure(time > parent.time, 'time-goes-back', where)
  ensure(validatorsHash === (parent.nextValidatorsHash ?? validatorsHash), 'other-validators', where)
}

/** Requires that a header at the checkpoint's height is its block, and that one at the next height is its child. Any
 *  list of headers that passes the checkpoint is thereby tied to it. */
export function requireCheckpoint({ checkpoint }: Trust, { id, header }: ProvenHeader): void {
  const { height, previousBlockId } = header
  if (height !== checkpoint?.height && height - 1 !== checkpoint?.height) return
  const isTied = (height === checkpoint.height ? id : previousBlockId) === checkpoint.id
  ensure(isTied, 'not-after-trusted', `height ${height} is not on the checkpoint's chain`)
}

/** Requires that a jump from one header to a later one stays in the term of one set, and does not cover the checkpoint.
 *  A set vouches only for its own blocks, and only a header can be compared with the checkpoint. */
export function requireJump(
  trust: Trust,
  { header: first }: ProvenHeader,
  { header: next }: ProvenHeader,
): void {
  const where = `from height ${first.height} to ${next.height}`
  ensure(first.height < next.height, 'broken-link', where)
  ensure(first.time < next.time, 'time-goes-back', where)
  const isOneTerm = setAt(trust, first.height) === setAt(trust, next.height)
  ensure(isOneTerm && first.nextValidatorsHash === next.validatorsHash, 'skips-set', where)
  const pinned = trust.checkpoint?.height ?? 0
  ensure(pinned < first.height || pinned >= next.height, 'skips-trusted', where)
}

/** Marks a block that is below the checkpoint, with no hash links to it. */
export function untiedOf({ checkpoint }: Trust, { header }: ProvenHeader): { readonly isUntied?: true } {
  return header.height < (checkpoint?.height ?? 0) ? { isUntied: true } : {}
}
