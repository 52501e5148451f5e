// Bugs in proposals by reference.
import type { Mutant } from '../index.ts'

export default [
  {
    name: 'references-for-small-proposals',
    patch: {
      file: 'node/network/references/references.ts',
      from: 'validatorCount > thresholdBytes',
      to: 'validatorCount > 0',
    },
    killedBy: 'with up to 8 KiB of commitments is sent in full',
  },
  {
    name: 'references-to-late-authors',
    patch: {
      file: 'node/network/references/references.ts',
      from: ' && prompt.has(commitment.validator)',
      to: '',
    },
    killedBy: 'an older release gets no reference',
  },
  {
    name: 'references-requests-forgotten',
    patch: {
      file: 'node/network/references/references.ts',
      from: 'requested?.has(author) !== true',
      to: 'true',
    },
    killedBy: 'after which that leader attaches it',
  },
  {
    name: 'references-attached-for-all-on-one-request',
    patch: {
      file: 'node/network/references/references.ts',
      from: 'this.#requested.get(sets.members.get(peer) ?? -1)',
      to: '[...this.#requested.values()][0]',
    },
    killedBy: 'gets full proposals only for its members',
  },
  {
    name: 'references-attached-after-foreign-requests',
    patch: { file: 'node/network/references/references.ts', from: 'if (isOwn) ', to: '' },
    killedBy: 'do not make a validator attach commitments',
  },
  {
    name: 'references-to-foreign-blocks',
    patch: {
      file: 'node/network/references/references.ts',
      from: ' && record.proposal.block.header.leader === sender',
      to: '',
    },
    killedBy: 'cannot make voters request an honest leader',
  },
  {
    name: 'references-answered-without-limit',
    patch: {
      file: 'node/network/references/references.ts',
      from: ' && !proposed.sentTo.get(validator)?.has(sender)',
      to: '',
    },
    killedBy: 'gets each commitment once, however often',
  },
  {
    name: 'references-displaced-by-replay',
    patch: {
      file: 'node/network/references/references.ts',
      from: '(height - last.height || view - last.view) <= 0',
      to: 'false',
    },
    killedBy: 'earlier proposal does not stop it from answering',
  },
  {
    name: 'references-from-any-validator',
    patch: {
      file: 'node/network/references/references.ts',
      from: 'record.proposal.leader === sender && record.proposal.block.header.leader === sender',
      to: 'true',
    },
    killedBy: 'keeps one reference of each leader',
  },
  {
    name: 'references-requested-at-once',
    patch: { file: 'node/network/references/rebuilding.ts', from: 'roundTrips: 1 / 2', to: 'roundTrips: 0' },
    killedBy: 'still in flight completes the proposal',
  },
  {
    name: 'references-awaited-longer-than-a-turn',
    patch: { file: 'node/replica/replica.ts', from: 'this.#parts.turns?.usualMs', to: 'undefined' },
    killedBy: 'just before a voter would request them',
  },
  {
    name: 'references-take-any-version',
    patch: {
      file: 'node/network/references/rebuilding.ts',
      from: ' || wanted !== this.#known.fingerprintOf(commitment, proposal.blockId)',
      to: '',
    },
    killedBy: 'holds another version from an equivocating validator',
  },
  {
    name: 'references-requested-from-leader-alone',
    patch: {
      file: 'node/network/references/rebuilding.ts',
      from: 'othersPerRetry = 2',
      to: 'othersPerRetry = 0',
    },
    killedBy: 'if the leader dies after its reference',
  },
  {
    name: 'references-grow-without-bound',
    patch: {
      file: 'node/network/references/rebuilding.ts',
      from: 'pending.sizeBytes > maxGossipFrameBytes',
      to: 'false',
    },
    killedBy: 'whose commitments exceed the size of a frame',
  },
  {
    name: 'references-wait-for-held-commitments',
    patch: {
      file: 'node/network/gossip/outgoing.ts',
      from: ' && !references?.isLarge(frame.commitment)',
      to: '',
    },
    killedBy: 'may leave out goes to all validators at once',
  },
  {
    name: 'references-flooded-in-full',
    patch: {
      file: 'node/network/gossip/outgoing.ts',
      from: 'isReferred && this.#options.reachesQuorum()',
      to: 'false',
    },
    killedBy: 'goes in full only to validators that take none',
  },
] satisfies Mutant[]
