/** The result of a check that needs enough data. `none` is not a pass. */
export interface Verdict {
  readonly result: 'pass' | 'fail' | 'none'
  /** What was measured, or what is missing for a verdict. */
  readonly text: string
}

export function describeVerdict({ result, text }: Verdict): string {
  return `${{ pass: 'passed', fail: 'FAILED', none: 'no verdict' }[result]}: ${text}`
}

export const noVerdictExitCode = 4

export function exitCodeOf(verdicts: readonly Verdict[]): number {
  if (verdicts.some(({ result }) => result === 'fail')) return 1
  return verdicts.length > 0 && verdicts.every(({ result }) => result === 'pass') ? 0 : noVerdictExitCode
}

/** The gate turns off the checks of memory, open files and the time to stop, which depend on the machine's load. */
export const isMeasured = process.env.HOSTILE_MEASURED !== 'false'
