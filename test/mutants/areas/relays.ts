// Bugs that halt the chain, or strand a message, where validators reach each other only through other nodes.
import type { Mutant } from '../index.ts'

const repair = 'node/replica/peers/gossip-repair.ts'

export default [
  {
    name: 'sentry-asks-only-its-validator',
    patch: {
      file: repair,
      from: 'for (const peer of others) void',
      to: 'if (core.context.voters.self !== undefined || validators.length === 0) for (const peer of others) void',
    },
    killedBy: 'between the sentries of two sites',
  },
  {
    name: 'relays-carry-only-the-oldest-batches',
    patch: [
      { file: 'node/replica/peers/handover.ts', from: 'this.#roundCount % 2 === 0', to: 'true' },
      { file: 'node/replica/peers/handover.ts', from: 'repeatMaxMs = 4_000', to: 'repeatMaxMs = 10_000' },
      { file: repair, from: 'missing.onStalled()', to: '' },
    ],
    killedBy: 'relays carry a backlog that the validators have listed',
  },
  {
    name: 'handover-waits-ten-seconds',
    patch: {
      file: 'node/replica/peers/handover.ts',
      from: 'repeatMaxMs = 4_000',
      to: 'repeatMaxMs = 10_000',
    },
    killedBy: 'the wait doubles with each offer, up to four seconds',
  },
  {
    name: 'stalled-relay-fetches-no-listed-batch',
    patch: { file: repair, from: 'missing.onStalled()', to: '' },
    killedBy: 'the batches of a stalled height are requested although its views keep changing',
  },
  {
    name: 'direct-quorum-never-asks-relays',
    patch: { file: repair, from: 'needsRelays || isStalled ?', to: 'needsRelays ?' },
    killedBy: 'a stalled height makes a node ask every peer in turn',
  },
  {
    name: 'started-height-of-a-peer-ignored',
    patch: { file: repair, from: '(isUnderWay || isStalled) &&', to: 'isUnderWay &&' },
    killedBy: 'a node that has heard nothing of a height asks for it only while',
  },
  {
    name: 'same-peers-in-every-round',
    patch: { file: 'util/in-turn.ts', from: '[...order, ...chosen]', to: '[...chosen, ...order]' },
    killedBy: 'peers beyond the limit of a status round are polled in the next',
  },
  {
    name: 'same-batches-in-every-handover',
    patch: { file: 'node/replica/peers/handover.ts', from: 'this.#roundCount % 2 === 0', to: 'true' },
    killedBy: 'batches that stay in the pool do not keep later ones from being offered',
  },
  {
    name: 'handover-trusts-a-direct-quorum',
    patch: {
      file: 'node/replica/peers/handover.ts',
      from: 'offersToQuorum = 4',
      to: 'offersToQuorum = Infinity',
    },
    killedBy: 'a batch is offered to every peer in the end',
  },
  {
    name: 'made-up-batches-fetched-without-limit',
    patch: {
      file: 'node/replica/peers/missing-batches.ts',
      from: 'unconfirmedMax = 64',
      to: 'unconfirmedMax = Infinity',
    },
    killedBy: 'batches that one validator may have made up',
  },
  {
    name: 'silent-validator-blocks-signing',
    patch: {
      file: 'node/replica/signing/recovery-decision.ts',
      from: 'if (hasCaughtUp && ',
      to: 'if (false && ',
    },
    killedBy: 'a connected validator that never answers holds another back only until',
  },
  {
    name: 'new-blocks-prolong-the-startup-check',
    patch: {
      file: 'node/replica/signing/signing-recovery.ts',
      from: 'clock.nowMs() - time > atMs - this.#sinceMs',
      to: 'true',
    },
    killedBy: 'a restarted validator beside a mute one signs after a minute',
  },
  {
    name: 'startup-check-ends-while-catching-up',
    patch: {
      file: 'node/replica/signing/signing-recovery.ts',
      from: 'clock.nowMs() - time > atMs - this.#sinceMs',
      to: 'false',
    },
    killedBy: 'only blocks from before the start prolong the startup check',
  },
  {
    name: 'nothing-handed-over',
    patch: {
      file: 'node/replica/peers/handover.ts',
      from: 'if (!this.#isHeightSlow()) this.#round()',
      to: '',
    },
    killedBy: 'handover carries a message that no validator has heard of',
  },
  {
    name: 'offers-pile-up',
    patch: {
      file: 'node/replica/peers/offer-queues.ts',
      from: 'this.#open.set(peer, new Set(batches.map(({ id }) => id)))',
      to: '',
    },
    killedBy: 'handover does not keep slow relays congested',
  },
  {
    name: 'offers-skip-a-busy-peer',
    patch: {
      file: 'node/replica/peers/offer-queues.ts',
      from: 'this.#open.get(peer)?.has(id) !== true',
      to: '!this.#open.has(peer)',
    },
    killedBy: 'a batch that falls due while a peer is busy',
  },
] satisfies Mutant[]
