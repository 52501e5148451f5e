// Denied peers, duplicated peer ids and refused tokens.
import type { Mutant } from '../index.ts'

export default [
  {
    name: 'denied-validator-connects',
    patch: { file: 'network/peers/access.ts', from: 'if (this.isDenied(peer)) return false', to: '' },
    killedBy: 'the denylist outranks',
  },
  {
    name: 'late-answer-is-duplicate',
    patch: { file: 'network/peers/duplicates.ts', from: ' && link.ping()', to: '' },
    killedBy: 'the lingering connection of a dead process',
  },
  {
    name: 'refused-tokens-flood-log',
    patch: { file: 'node/accounts/token-log.ts', from: ' || current.logged.size >= linesMax', to: '' },
    killedBy: 'a flood of invented tokens',
  },
  {
    name: 'undone-denial-joins-allowlist',
    patch: { file: 'cli/commands/access.ts', from: 'isStopped ? before : undefined', to: 'undefined' },
    killedBy: 'undoing a denial adds nothing to the allowlist',
  },
] satisfies readonly Mutant[]
