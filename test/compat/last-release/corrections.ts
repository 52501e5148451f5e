// How the last release's tests and programs differ with today's packages, because users gain by a change. Fix any other difference.
// Empty this list when `lastRelease` changes.
import type { Edit } from './edits.ts'

/** The starts of tests' titles, by the path of their file in the release. */
type Titles = Readonly<Record<string, readonly string[]>>

export interface Correction {
  /** Words of the changelog's entry, which says what users gain and how they upgrade. */
  readonly changelog: string
  /** Take the upgrade step, after which the release's tests must pass. */
  readonly edits?: readonly Edit[]
  /** Tests that expect the earlier behavior, and must fail. */
  readonly failing?: Titles
  /** The words with which each of those failures names the step. */
  readonly error?: RegExp
  /** Tests that are not run, because they would wait forever for the earlier behavior, or disturb later tests. */
  readonly skipped?: Titles
}

/** Stands for all files of the Python package's unit tests. */
export const pythonTests = 'python/tests'

export const corrections: readonly Correction[] = []
