// Confirmed validators: each mutant lets a former validator through a closed node, or keeps a current one out.
import type { Mutant } from '../index.ts'

export default [
  {
    name: 'peer-ahead-confirms',
    patch: {
      file: 'node/network/peers/confirmation.ts',
      from: 'finalHeight > this.#options.handler.heightWindow().final',
      to: 'false',
    },
    killedBy: 'a quorum without later blocks confirms',
  },
  {
    name: 'restored-node-confirms-itself',
    patch: {
      file: 'node/network/peers/confirmation.ts',
      from: ' && handler.status().holding.height > 0',
      to: '',
    },
    killedBy: 'two restored validators and a removed one',
  },
  {
    name: 'replayed-validator-confirmed',
    patch: {
      file: 'node/network/peers/confirmation.ts',
      from: '#hasQuorum(this.#noLaterBlock)',
      to: '#hasQuorum(this.#noLaterSet)',
    },
    killedBy: 'a node that replays the term of a removed validator',
  },
  {
    name: 'later-link-confirms',
    patch: { file: 'node/network/peers/set-queries.ts', from: 'reply.links.length === 0 && ', to: '' },
    killedBy: 'validators that are ahead confirm the set',
  },
  {
    name: 'unconfirmed-validator-writes',
    patch: { file: 'node/network/frames/batch-limits.ts', from: 'access?.withholdsFrom(from)', to: 'false' },
    killedBy: 'also through a read-only account',
  },
  {
    name: 'unconfirmed-validator-skips-account',
    patch: {
      file: 'node/network/frames/batch-limits.ts',
      from: 'access?.isUnconfirmed(from)',
      to: 'false',
    },
    killedBy: 'also through a read-only account',
  },
  {
    name: 'standby-strands-followers',
    patch: { file: 'node/process/standby-blocks.ts', from: 'sets.validatorPeers.next.has(peer)', to: 'true' },
    killedBy: 'a closed quorum that depends on a standby',
  },
  {
    name: 'pending-change-confirms-nobody',
    patch: { file: 'node/network/peers/confirmation.ts', from: ' || this.#isChangePending', to: '' },
    killedBy: 'the outgoing set confirms itself',
  },
  {
    name: 'former-node-key-skips-account',
    patch: {
      file: 'node/network/frames/batch-limits.ts',
      from: ' || access?.isOutsider(author)',
      to: '',
    },
    killedBy: 'exempt from accounts only during its grace period',
  },
  {
    name: 'restored-node-refuses-successors',
    patch: {
      file: 'node/network/peers/access.ts',
      from: 'if (this.#mayBeSuccessor(peer)) return true',
      to: '',
    },
    killedBy: 'a restored founder finds the validators',
  },
  {
    name: 'former-validator-reads-blocks',
    patch: {
      file: 'node/network/requests/withholding.ts',
      from: 'access.withholdsFrom(from) ? [] : answers.blocks',
      to: 'answers.blocks',
    },
    killedBy: 'an expelled founder gets nothing',
  },
  {
    name: 'former-validator-writes-batches',
    patch: {
      file: 'node/network/frames/batch-limits.ts',
      from: "return 'unconfirmed'",
      to: 'return undefined',
    },
    killedBy: 'an expelled founder gets nothing',
  },
] satisfies readonly Mutant[]
