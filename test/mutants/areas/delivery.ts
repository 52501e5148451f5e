// Bugs that reorder, delay or lose accepted messages, or replace a final block.
import type { Mutant } from '../index.ts'

export default [
  {
    name: 'needed-validator-resumes-unasked',
    patch: {
      file: 'node/replica/signing/recovery-decision.ts',
      from: 'thresholds.faultyMax === 0',
      to: 'thresholds.lyingMax === 0',
    },
    killedBy: 'the chain halts instead of forking',
  },
  {
    name: 'no-gossip-without-a-quorum',
    patch: {
      file: 'node/network/gossip/online-validators.ts',
      from: ' && reachesQuorum()',
      to: '',
    },
    killedBy: 'an offline validator needs no frames, unless',
  },
  {
    name: 'online-by-heartbeats-alone',
    patch: {
      file: 'node/network/gossip/online-validators.ts',
      from: ' || this.#isRelayed(validator)',
      to: '',
    },
    killedBy: 'whose commitments come through a relay is online',
  },
  {
    name: 'batches-not-chained',
    patch: {
      file: 'node/replica/pool/pool-admission.ts',
      from: 'return predecessorsOf(batch).filter(',
      to: 'return predecessorsOf(batch).slice(0, 0).filter(',
    },
    killedBy: "one sender's order survives reordering",
  },
  {
    name: 'validators-list-by-own-receipt-only',
    patch: [
      { file: 'core/sequencing/inclusion-queues.ts', from: 'heads: [carried, pool]', to: 'heads: [pool]' },
      {
        file: 'core/sequencing/inclusion-queues.ts',
        from: '[fairShares(pool, set, cost), carried, pool]',
        to: '[pool]',
      },
    ],
    killedBy: 'bursts above the block size become final',
  },
  {
    name: 'fair-queue-alone',
    patch: [
      { file: 'core/sequencing/inclusion-queues.ts', from: 'heads: [carried, pool]', to: 'heads: []' },
      { file: 'core/sequencing/inclusion-queues.ts', from: 'cost), carried, pool]', to: 'cost)]' },
    ],
    killedBy: 'a message of the largest size does not starve while 900',
  },
  {
    name: 'accepted-message-expires',
    patch: {
      file: 'node/replica/pool/lease.ts',
      from: 'return set.eraBlocks > 0 &&',
      to: 'return set.eraBlocks < 0 &&',
    },
    killedBy: 'a message that a node accepts more than an era behind',
  },
  {
    name: 'followers-get-no-handover',
    patch: { file: 'node/replica/peers/handover.ts', from: 'validator === null)', to: 'validator === -1)' },
    killedBy: 'messages of a distant follower become final',
  },
  {
    name: 'author-served-in-order-of-receipt',
    patch: { file: 'core/sequencing/inclusion-queues.ts', from: 'key: whole }', to: 'key: 0 }' },
    killedBy: 'a quiet namespace passes a flood of 900 namespaces on the same node',
  },
  {
    name: 'lost-chain-handed-over-one-by-one',
    patch: {
      file: 'node/replica/peers/handover.ts',
      from: '? after.some((id) => stalled.has(id))',
      to: '? false',
    },
    killedBy: 'a follower that was cut off catches up',
  },
  {
    name: 'late-download-not-hedged',
    patch: {
      file: 'core/sync/race.ts',
      from: 'const isLate = dueMs <= nowMs &&',
      to: 'const isLate = false &&',
    },
    killedBy: 'a source that stalls is hedged',
  },
  {
    name: 'other-sources-never-tried',
    patch: {
      file: 'core/sync/race.ts',
      from: 'if (trialMs <= nowMs) return',
      to: 'if (trialMs <= 0) return',
    },
    killedBy: 'repair is not held up by slow peers',
  },
  {
    name: 'losing-hedge-not-cancelled',
    patch: { file: 'core/sync/race.ts', from: '    this.#cancelLosers()\n', to: '' },
    killedBy: 'repair is not held up by slow peers',
  },
  {
    name: 'late-winner-keeps-its-rank',
    patch: {
      file: 'core/sync/race.ts',
      from: 'transfer.firstBytesMs === undefined) {',
      to: 'transfer.startMs < 0) {',
    },
    killedBy: 'always finishes just after the hedge',
  },
  {
    name: 'slow-holder-asked-first',
    patch: { file: 'core/sync/holders.ts', from: 'a.tookMs - b.tookMs', to: 'b.tookMs - a.tookMs' },
    killedBy: 'cannot stretch the wait for a batch',
  },
  {
    name: 'fetched-final-block-dropped',
    patch: {
      file: 'node/replica/peers/block-fetcher.ts',
      from: '      wanted.onReceived?.(block)\n',
      to: '',
    },
    killedBy: 'a block that was requested is passed on',
  },
  {
    name: 'small-blocks-in-short-ranges',
    patch: { file: 'core/sync/block-sync.ts', from: 'max: 256', to: 'max: 32' },
    killedBy: 'block sync gets 256 small blocks per request',
  },
  {
    name: 'hedge-ignores-round-trip',
    patch: {
      file: 'core/sync/holders.ts',
      from: 'this.#options.roundTripMs?.(peer), tookMs ??',
      to: 'undefined, tookMs ??',
    },
    killedBy: 'a small batch is requested once, however distant the peers are',
  },
  {
    name: 'gossip-repair-ignores-round-trip',
    patch: {
      file: 'node/replica/peers/gossip-repair.ts',
      from: 'initialRoundTrips = 2',
      to: 'initialRoundTrips = 0',
    },
    killedBy: 'a node waits two round trips for progress',
  },
  {
    name: 'dripping-peer-waited-for',
    patch: {
      file: 'node/network/transport/streams.ts',
      from: 'movedBytes() - before >= progressMinBytesPerMs * timeoutMs',
      to: 'movedBytes() > before',
    },
    killedBy: 'a wait for a record lasts while the connection carries',
  },
  {
    name: 'request-awaits-confirmation',
    patch: {
      file: 'node/network/requests/requests.ts',
      from: 'negotiateFully: false',
      to: 'negotiateFully: true',
    },
    killedBy: 'a request takes one round trip',
  },
  {
    name: 'votes-stay-behind-batches',
    patch: {
      file: 'node/network/gossip/direct.ts',
      from: 'this.#isInPlace(peer) ||',
      to: 'this.#streams.has(peer) ||',
    },
    killedBy: 'a vote passes 2 MiB of batches',
  },
  {
    name: 'vote-connection-outlives-first',
    patch: {
      file: 'node/network/peers/vote-connections.ts',
      from: 'indexOf(connection) > 0',
      to: 'includes(connection)',
    },
    killedBy: 'a vote connection is refused or closed if it is the oldest',
  },
  {
    name: 'cut-off-validator-ready',
    patch: {
      file: 'node/process/health/sync-status.ts',
      from: 'away?.isCutOff === true',
      to: 'away?.isCutOff === null',
    },
    killedBy: 'a validator whose quorum responds later than the delay bound',
  },
  {
    name: 'relayed-validators-not-heard',
    patch: { file: 'node/process/health/sync-status.ts', from: ', ...presence.relayed()]', to: ']' },
    killedBy: 'validators that are heard through peers count',
  },
  {
    name: 'heartbeats-wait-for-the-old-clock',
    patch: { file: 'node/network/gossip/heartbeats.ts', from: 'hasLapsed || ', to: '' },
    killedBy: 'heartbeats resume within two intervals after clocks step back',
  },
  {
    name: 'stalled-disk-holds-writers',
    patch: { file: 'node/process/health/disk-stall.ts', from: 'this.#refusers.add(resolve)', to: '() => {}' },
    killedBy: 'a stall ends the submissions that wait',
  },
  {
    name: 'stalled-node-not-left',
    patch: { file: 'client/transport/probes.ts', from: 'isDiskStalled({ body })', to: 'false' },
    killedBy: 'a reader leaves the node, although it responds',
  },
  {
    name: 'late-vote-frames-a-validator',
    patch: {
      file: 'node/process/health/validator-delays.ts',
      from: ' && frame.vote.validator === sender',
      to: '',
    },
    killedBy: "an unverified vote in another validator's name is not measured",
  },
  {
    name: 'stranded-by-a-claim',
    patch: { file: 'node/process/health/stranding.ts', from: 'firstBlocks.some(', to: 'firstBlocks.every(' },
    killedBy: 'is not stranded while any peer may have its next block',
  },
  {
    name: 'stranded-during-state-sync',
    patch: {
      file: 'node/process/health/stranding.ts',
      from: "history !== 'all' &&",
      to: 'history === undefined &&',
    },
    killedBy: 'is not stranded while it has another way forward',
  },
  {
    name: 'stuck-validator-counts-as-online',
    patch: { file: 'node/process/health/health.ts', from: ' || stuckAt !== undefined', to: '' },
    killedBy: 'a stuck validator does not count as online',
  },
  {
    name: 'voting-validator-called-stuck',
    patch: { file: 'node/process/health/presence.ts', from: 'this.#behind.delete(validator)', to: '' },
    killedBy: 'a validator that votes is not stuck',
  },
] satisfies Mutant[]
