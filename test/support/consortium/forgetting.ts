// A company that forgets a step of a page.
import assert from 'node:assert/strict'
import type { Step } from '../manual/steps.ts'
import { indexOf } from './events.ts'

export const cast = { anna: 'anna', ben: 'ben', dan: 'dan' }

/** The steps, but this company omits the one with these words, or types `instead` for them. */
export function forgetting(company: string, words: string, steps: readonly Step[], instead?: string): Step[] {
  const at = indexOf(steps, words)
  const step = steps[at]
  assert(step?.kind === 'commands' && step.who.includes(company))
  const others = { ...step, who: step.who.filter((name) => name !== company) }
  const own =
    instead === undefined ? [] : [{ ...step, who: [company], text: step.text.replace(words, instead) }]
  return steps.toSpliced(at, 1, ...[others, ...own].filter(({ who }) => who.length > 0))
}
