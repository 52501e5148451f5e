// Order, the listing rule, and the way of a batch to the validators (protocol 3.10, K4, E6).
import type { Mutant } from '../index.ts'

export default [
  {
    name: 'follower-mixes-namespaces',
    patch: { file: 'node/replica/pool/own-batches.ts', from: 'if (isFollower())', to: 'if (!isFollower)' },
    killedBy: 'hold one namespace each, so that none waits for another namespace',
  },
  {
    name: 'stuck-namespace-fills-pool',
    patch: {
      file: 'node/process/accounts/write-watch.ts',
      from: '!this.#finalAtMs.has(namespace)',
      to: 'this.#finalAtMs.size === 0',
    },
    killedBy: 'a follower refuses a stuck namespace although its others become final',
  },
  {
    name: 'follower-keeps-outsiders-batches',
    patch: { file: 'node/network/network.ts', from: 'handler.onInheritedPermissioning?.()', to: 'handler' },
    killedBy: "a follower that becomes permissioned drops an outsider's messages",
  },
  {
    name: 'no-trailer',
    patch: {
      file: 'node/replica/pool/own-batches.ts',
      from: 'hasTrailer ? [...leased, withId(trailerOf(after))] : leased',
      to: 'leased',
    },
    killedBy: 'a batch names the newest pending batch of each of its namespaces',
  },
  {
    name: 'group-not-withheld',
    patch: {
      file: 'node/replica/pool/own-batches.ts',
      from: 'if (mempool.isWithheld(batch.id)) this.#withheld.add(batch.id)',
      to: 'if (!batch) this.#withheld.add(batch.id)',
    },
    killedBy: 'a group without room for a trailer is accepted',
  },
  {
    name: 'later-messages-pass-a-refused-batch',
    patch: {
      file: 'node/replica/pool/submission.ts',
      from: 'if (!isAccepted) refusedIn.add(message.namespace)',
      to: '',
    },
    killedBy: 'once the pool refuses a batch',
  },
  {
    name: 'orphan-admitted',
    patch: {
      file: 'node/replica/pool/pool-admission.ts',
      from: 'if (missing.length > 0 &&',
      to: 'if (missing.length < 0 &&',
    },
    killedBy: 'a batch stays out of the pool until its predecessor',
  },
  {
    name: 'anybody-releases',
    patch: {
      file: 'node/replica/pool/orphans.ts',
      from: 'orphan.batch.author === author',
      to: 'orphan',
    },
    killedBy: 'frees its successor only when their author says so',
  },
  {
    name: 'no-release',
    patch: {
      file: 'node/replica/pool/own-batches.ts',
      from: 'if (batches.length === 0) return',
      to: 'if (batches.length >= 0) return',
    },
    killedBy: 'a batch is released once its predecessor has left',
  },
  {
    name: 'no-release-while-blocks-come',
    patch: {
      file: 'node/replica/pool/own-batches.ts',
      from: '? usualWaitBlocks : 0',
      to: '? Infinity : 0',
    },
    killedBy: 'two blocks that pass a batch over do',
  },
  {
    name: 'no-release-from-a-stuck-node',
    patch: {
      file: 'node/replica/pool/own-batches.ts',
      from: 'isBlockComing() && !isBlockLate',
      to: 'isBlockComing()',
    },
    killedBy: 'a node that never gets the coming block',
  },
  {
    name: 'gap-in-a-chain',
    patch: {
      file: 'core/mempool/mempool.ts',
      from: 'after.every((id) => !this.#entries.has(id) || leaving.has(id))',
      to: 'after',
    },
    killedBy: 'an expired batch in the middle of a chain',
  },
  {
    name: 'listed-at-the-time-of-its-predecessor',
    patch: {
      file: 'core/sequencing/listing.ts',
      from: '(times.get(id) ?? Infinity) + 1',
      to: 'times.get(id) ?? Infinity',
    },
    killedBy: 'a chain that arrives at once moves the time',
  },
  {
    name: 'listed-without-predecessor',
    patch: { file: 'core/sequencing/listing.ts', from: 'after.some((id) => left.has(id)) || ', to: '' },
    killedBy: 'a small batch does not pass a predecessor',
  },
  {
    name: 'abandoned-block-not-covered',
    patch: { file: 'core/sequencing/listing.ts', from: 'omitted?.has(batch.id) !== true', to: 'false' },
    killedBy: 'a commitment made ahead repeats the predecessors',
  },
  {
    name: 'certain-with-f-plus-one-listers',
    patch: { file: 'core/sequencing/listing.ts', from: 'power - thresholds.faultyMax', to: 'power' },
    killedBy: 'a batch is certain if power above 2f lists it',
  },
  {
    name: 'nothing-carried-over',
    patch: {
      file: 'core/sequencing/inclusion-queues.ts',
      from: 'carriedOver(pool, previous, height)',
      to: 'carriedOver(pool, [], height)',
    },
    killedBy: 'validators that received batches in different orders agree',
  },
  {
    name: 'oldest-not-always-listed',
    patch: {
      file: 'core/sequencing/inclusion-queues.ts',
      from: 'heads: [carried, pool]',
      to: 'heads: [carried]',
    },
    killedBy: 'a batch of the largest size becomes final while small ones',
  },
  {
    name: 'quiet-namespace-waits',
    patch: {
      file: 'core/sequencing/inclusion-queues.ts',
      from: 'shortestChainFirst(own, cost))',
      to: 'own)',
    },
    killedBy: 'passes a flood of 900 namespaces at v0',
  },
  {
    name: 'a-share-for-every-key',
    patch: {
      file: 'core/sequencing/inclusion-queues.ts',
      from: '(nodeKeys.has(batch.author) ? batch.author : undefined)',
      to: 'batch.author',
    },
    killedBy: 'authors without a vote have one share together',
  },
  {
    name: 'quiet-namespace-packed-with-a-flood',
    patch: {
      file: 'node/replica/pool/waiting-shares.ts',
      from: 'bytes + this.#namespaces.get(namespace)',
      to: '200',
    },
    killedBy: 'during a backlog a quiet namespace shares no batch',
  },
  {
    name: 'lease-not-renewed',
    patch: {
      file: 'node/replica/pool/renewal.ts',
      from: 'if (!lease.isEnding) return []',
      to: 'if (lease) return []',
    },
    killedBy: 'messages that a node accepts while it catches up stay pending',
  },
  {
    name: 'expired-batch-outlives-its-copy',
    patch: {
      file: 'core/mempool/mempool.ts',
      from: 'noteSpent(this.#live.advanceTo(nextHeight))',
      to: 'noteSpent([...this.#live.advanceTo(nextHeight)].filter(({ batch }) => !batch.messageIds.some((id) => this.#live.has(id))))',
    },
    killedBy: 'a batch leaves when its copy of a message expires',
  },
  {
    name: 'renewable-message-reported-expired',
    patch: { file: 'core/mempool/mempool.ts', from: 'unrenewable.has(id) && ', to: '' },
    killedBy: 'lease is not reported as an expiry',
  },
  {
    name: 'no-room-left-for-last-heights',
    patch: {
      file: 'node/replica/pool/packing.ts',
      from: 'sizeBytes += leasedSizeOf(item)',
      to: 'sizeBytes += item.sizeBytes',
    },
    killedBy: 'what has no room for a last height stays whole',
  },
  {
    name: 'shares-lost-at-renewal',
    patch: { file: 'node/replica/pool/renewal.ts', from: ', replaces: batch.id', to: '' },
    killedBy: 'backlog still counts against its namespace and client',
  },
  {
    name: 'later-message-outlives-an-earlier-one',
    patch: {
      file: 'node/replica/pool/lease.ts',
      from: 'const end = this.#currentEnd()',
      to: 'const end = Infinity',
    },
    killedBy: 'messages that a node accepts while it catches up stay pending',
  },
  {
    name: 'handover-to-validators-only',
    patch: {
      file: 'node/replica/peers/handover.ts',
      from: '...inTurn(others, otherPeersMax, offers)',
      to: '',
    },
    killedBy: 'a node that reaches no quorum offers every batch',
  },
  {
    name: 'line-without-share-for-the-rest',
    patch: {
      file: 'core/sequencing/inclusion-queues.ts',
      from: 'interleave([fairShares(pool, set, cost), carried, pool], cost)',
      to: '[...carried, ...interleave([fairShares(pool, set, cost), pool], cost)]',
    },
    killedBy: 'batches carried over from the last block leave room for new ones',
  },
  {
    name: 'shares-by-namespace-alone',
    patch: {
      file: 'core/sequencing/inclusion-queues.ts',
      from: 'fairShares(pool, set, cost)',
      to: 'shortestChainFirst(pool, cost)',
    },
    killedBy: 'a flood through one node does not delay what another node accepted',
  },
  {
    name: 'next-commitment-lists-this-height',
    patch: {
      file: 'node/replica/voting/pool-commitments.ts',
      from: 'if (assuming === undefined) return new Set()',
      to: 'return new Set()',
    },
    killedBy: 'a lone message makes one block, and no empty one follows',
  },
  {
    name: 'leader-never-lists-last',
    patch: {
      file: 'node/replica/voting/commitment-timing.ts',
      from: '[0] === nextVoters.self',
      to: '[0] === -1',
    },
    killedBy: 'a leader of four lists its batches last',
  },
  {
    name: 'slow-leader-lists-last',
    patch: {
      file: 'node/replica/voting/commitment-timing.ts',
      from: 'signaturesPerRoundTrip * this.#signingMs',
      to: '0',
    },
    killedBy: 'a leader with a slow disk does not sign twice in a row',
  },
  {
    name: 'leader-outruns-its-remote-signer',
    patch: {
      file: 'node/replica/voting/commitment-timing.ts',
      from: ' || this.#signingMs >= patienceMs',
      to: '',
    },
    killedBy: 'slower than the grace period still attaches its own commitment',
  },
  {
    name: 'busy-taken-for-distant',
    patch: {
      file: 'node/replica/peers/round-trip.ts',
      from: 'roundTripMs < lowest.roundTripMs ||',
      to: 'true ||',
    },
    killedBy: 'near validators that answer pings late do not count as distant',
  },
  {
    name: 'backlogged-leader-lists-last',
    patch: {
      file: 'node/replica/voting/pool-commitments.ts',
      from: '< limits.maxBlockBytes',
      to: '< Infinity',
    },
    killedBy: 'a leader with batches for a whole block does not sign twice in a row',
  },
  {
    name: 'batches-miss-the-finalize-vote',
    patch: { file: 'node/replica/voting/outputs.ts', from: "(kind === 'finalize' &&", to: '(false &&' },
    killedBy: 'a leader of four lists its batches last',
  },
  {
    name: 'tiny-messages-weigh-their-bytes',
    patch: { file: 'core/sequencing/weight.ts', from: 'leastWeightOf(limits) * messages.length', to: '0' },
    killedBy: 'fill a default block at 16,384 messages',
  },
] satisfies Mutant[]
