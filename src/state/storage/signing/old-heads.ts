// Converts the header of a signing record from a version before 3. Such a record
// kept one height's votes and two pool commitments. High-water marks stood in for the signatures that it had pruned.
import type { Height } from '../../../core/types/index.ts'
import type { Gap, RecordedSignature, SigningHalt } from './double-sign-protection.ts'

export interface OldHead {
  readonly number: number
  /** Highest height of a pool commitment; -1 before the first. */
  readonly commitmentHeight: number
  /** Highest height of a vote or proposal; -1 before the first. */
  readonly voteHeight: number
  readonly signFrom: Height
  /** Signing is disabled until peers have reported their heights. */
  readonly awaitsFloor: boolean
  readonly halted?: SigningHalt
}

/** Maximum pool commitments in a legacy record. */
const commitmentsKept = 2

/** Converts a legacy header to the current fields.
 *  @param kept the signatures that were written with the header. */
export function marksOfOld(
  head: OldHead,
  kept: readonly RecordedSignature[],
): { from: Height; lateTo: Height; gap: Gap | undefined; halted: SigningHalt | undefined } {
  const { number, voteHeight, commitmentHeight, signFrom, awaitsFloor, halted } = head
  const heightsOf = (isWanted: (kind: string) => boolean) =>
    kept.filter(({ subject }) => isWanted(subject.kind)).map(({ subject }) => subject.height)
  const votes = heightsOf((kind) => kind !== 'pool-commitment')
  const commitments = heightsOf((kind) => kind === 'pool-commitment')
  // A high-water mark with no signature at its height came from another record, so signing starts above the mark.
  const votesFrom = votes.includes(voteHeight) ? voteHeight : voteHeight + 1
  const commitmentsFrom = !commitments.includes(commitmentHeight)
    ? commitmentHeight + 1
    : commitments.length < commitmentsKept
      ? 0
      : Math.min(...commitments)
  const name = number.toString(16).padStart(16, '0')
  return {
    from: Math.max(signFrom, votesFrom, commitmentsFrom),
    lateTo: 0,
    gap: awaitsFloor ? { name, isDecided: false } : undefined,
    halted,
  }
}
