// Keeps a soak run within its time. Its seed is fresh, so successive runs cover the cases that one leaves out.
import { isLong } from './extent.ts'
import { Random } from './random.ts'
import { testSeed } from './seed.ts'

/** In a soak run, the share of the cases that its seed selects, rounded up. A file that is run by itself gets them all. */
export function soakSample<Case>(cases: readonly Case[], share: number): readonly Case[] {
  return isLong ? new Random(testSeed).shuffled(cases).slice(0, Math.ceil(cases.length * share)) : cases
}
