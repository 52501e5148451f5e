// The terms of repeated auctions, on which senders and readers must agree.

export interface RoundTerms {
  /** Length of a round. Deadlines are its multiples. */
  readonly everyMs: number
  /** A bid counts from the first block that is at most this long before its deadline, and in the two blocks before that
   *  one; by default 10 rounds, and at least a minute. All readers must use the same. */
  readonly windowMs?: number
}

/** Validators' clocks may be 10 s slow before an alarm says so, and that must not date a bid before its window. */
const windowMinMs = 60_000

/** Applies the default. @throws RangeError */
export function roundTermsOf({
  everyMs,
  windowMs = Math.max(10 * everyMs, windowMinMs),
}: RoundTerms): Required<RoundTerms> {
  for (const [name, ms] of Object.entries({ everyMs, windowMs }))
    if (!Number.isSafeInteger(ms) || ms < 1)
      throw new RangeError(`${name}: expected a positive integer, got ${ms}`)
  return { everyMs, windowMs }
}

/** Why the rounds would not count a bid in a block of this time; undefined if they would. @throws RangeError */
export function missOf(
  terms: RoundTerms,
  opensAt: number,
  time: number,
): 'other-deadline' | 'too-early' | undefined {
  const { everyMs, windowMs } = roundTermsOf(terms)
  if (opensAt % everyMs !== 0) return 'other-deadline'
  return opensAt - time > windowMs ? 'too-early' : undefined
}
