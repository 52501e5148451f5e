// Denied peers, duplicated peer ids and refused tokens.
import type { Mutant } from '../index.ts'

export default [
  {
    name: 'denied-validator-connects',
    patch: { file: 'node/network/peers/access.ts', from: 'if (this.isDenied(peer)) return false', to: '' },
    killedBy: 'the denylist outranks',
  },
  {
    name: 'late-answer-is-duplicate',
    patch: { file: 'node/network/peers/duplicates.ts', from: ' && link.ping()', to: '' },
    killedBy: 'the lingering connection of a dead process',
  },
  {
    name: 'refused-tokens-flood-log',
    patch: {
      file: 'node/process/accounts/token-log.ts',
      from: ' || current.logged.size >= linesMax',
      to: '',
    },
    killedBy: 'a flood of invented tokens',
  },
  {
    name: 'undone-denial-joins-allowlist',
    patch: { file: 'cli/commands/access/allow.ts', from: 'isClosed || isStopped', to: 'isClosed' },
    killedBy: 'undoing a denial adds nothing to the allowlist',
  },
  {
    name: 'namesake-inherits-across-gap',
    patch: {
      file: 'state/membership/succession.ts',
      from: 'this.#members.get(number - 1),',
      to: 'this.#members.get(number - 1) ?? this.#members.get(0),',
    },
    killedBy: 'a gap between the known sets is not taken for a rotation',
  },
  {
    name: 'restored-node-confirms-owner',
    patch: {
      file: 'node/network/peers/access.ts',
      from: '(!this.#dependent.has(peer) || this.#isSetConfirmed)',
      to: 'true',
    },
    killedBy: 'a block from before the start confirms no owner',
  },
  {
    name: 'removal-announced-late',
    patch: { file: 'node/replica/validator-sets.ts', from: 'if (hasNewSet || !isSame)', to: 'if (!isSame)' },
    killedBy: 'owned entries end with the block that removes their owner',
  },
  {
    name: 'missed-expulsion-admits-new-keys',
    patch: {
      file: 'node/network/peers/denials.ts',
      from: '[...companies, ...others.expelled]',
      to: 'companies',
    },
    killedBy: "a node that has missed a company's denial follows",
  },
  {
    name: 'expelled-validator-returns-by-allowlist',
    patch: { file: 'node/network/peers/denials.ts', from: ' || !mayVote(peerId)', to: '' },
    killedBy: "the denials of f + 1 voting power end a former validator's ten minutes",
  },
  {
    name: 'namesake-inherits-unasked',
    patch: { file: 'cli/commands/validators/consequences.ts', from: 'owners.includes(peerId)', to: 'false' },
    killedBy: "no namesake inherits a validator's entries",
  },
  {
    name: 'admission-outlasts-rival-request',
    patch: {
      file: 'node/process/accounts/incoming-validators.ts',
      from: 'number === sets.newest.set.number + 1 && ',
      to: '',
    },
    killedBy: 'a rival request ends the admission',
  },
] satisfies readonly Mutant[]
