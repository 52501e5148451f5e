// The tests of the last release that must fail with today's packages, because a change that users gain by breaks them. Fix any other
// difference. Empty this list when `lastRelease` changes.

export interface Correction {
  /** The path of a test file in the release, or `python/tests`. */
  readonly file: string
  /** The start of the test's title. */
  readonly title: string
  /** What users gain. The changelog has the upgrade step. */
  readonly because: string
  /** It is not run, because it would wait forever for an error. */
  readonly isEndless?: true
}

export const corrections: readonly Correction[] = []
