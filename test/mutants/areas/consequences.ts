// Change requests: each mutant hides what a request would break.
import type { Mutant } from '../index.ts'

const file = 'cli/commands/validators/consequences.ts'
export default [
  {
    name: 'attesters-need-no-spare',
    patch: { file: 'core/quorum/quorum.ts', from: 'total - power <', to: 'total <' },
    killedBy: 'an incoming validator that does not attest uses up',
  },
  {
    name: 'sealed-turned-off-silently',
    patch: { file, from: '{ ...before, ...after }', to: 'before' },
    killedBy: 'only the request that turns off sealed messages',
  },
] satisfies readonly Mutant[]
