// Admission: each mutant removes one defence against peers and clients without a vote.
import type { Mutant } from '../index.ts'

export default [
  {
    name: 'push-skips-batch-guards',
    patch: {
      file: 'node/network/frames/admission.ts',
      from: "kind === 'batch' ? this.#batchLimits.check(",
      to: "kind === 'batch' && channel !== 'push' ? this.#batchLimits.check(",
    },
    killedBy: 'a batch with a small-order nonce is not verified',
  },
  {
    name: 'expired-delegation-trusted',
    patch: {
      file: 'node/replica/validator-sets.ts',
      from: 'if (this.#delegations.size < size) this.#notePeers()',
      to: '',
    },
    killedBy: 'a delegation expires at its time',
  },
  {
    name: 'unbounded-push',
    patch: {
      file: 'core/codec/requests.ts',
      from: 'readFrames(reader, maxPushedBatches)',
      to: 'readFrames(reader)',
    },
    killedBy: 'a request pushes at most 64 batches',
  },
  {
    name: 'takes-unwanted-batches',
    patch: { file: 'core/codec/request-kinds.ts', from: 'onlyWanted(frames, wanted, context)', to: 'frames' },
    killedBy: 'a reply brings only the batches that were asked for',
  },
  {
    name: 'batch-budget-per-validator',
    patch: { file: 'node/network/frames/batch-limits.ts', from: 'this.#budget.chargeAll(batch)', to: '' },
    killedBy: 'a batch that a validator brings never waits',
  },
  {
    name: 'listed-peers-wait-for-budget',
    patch: { file: 'node/network/frames/batch-limits.ts', from: 'isListed?.(from) === true', to: 'false' },
    killedBy: 'batches do not wait behind those of untrusted peers',
  },
  {
    name: 'voucher-opens-permissioned-node',
    patch: {
      file: 'node/network/peers/access.ts',
      from: '|| this.#isCurrent(peer)) return',
      to: '|| this.isTrusted(peer)) return',
    },
    killedBy: 'every list allows a peer and makes it trusted; a delegation allows nobody',
  },
  {
    name: 'light-users-wait-for-debts',
    patch: {
      file: 'node/network/peers/fair-budget.ts',
      from: 'return credit >= cost &&',
      to: 'return false &&',
    },
    killedBy: 'a light user does not wait for the debts',
  },
  {
    name: 'validators-share-slots',
    patch: { file: 'node/network/requests/slots.ts', from: 'if (this.#isTrusted(from))', to: 'if (false)' },
    killedBy: 'a validator finds its slots',
  },
  {
    name: 'incomplete-requests-hold-slots',
    patch: {
      file: 'node/network/requests/requests.ts',
      from: 'const request = await this.#receive(protocol, stream, from)\n      release = slots.take(protocol, from)',
      to: 'release = slots.take(protocol, from)\n      const request = await this.#receive(protocol, stream, from)',
    },
    killedBy: 'a request takes its slot only when it is complete',
  },
  {
    name: 'bodies-ignore-debt',
    patch: { file: 'node/api/body-charge.ts', from: 'if (retryAfterSeconds > 0)', to: 'if (false)' },
    killedBy: 'sending all headers first does not get round the rate limit',
  },
  {
    name: 'parses-oversized-messages',
    patch: { file: 'node/api/routes/original.ts', from: ', ports.limits().maxMessageBytes)', to: ')' },
    killedBy: 'stops reading a message at the size limit',
  },
  {
    name: 'signer-strikes-at-once',
    patch: {
      file: 'node/signer/service.ts',
      from: 'const discardAfterMs = 60_000',
      to: 'const discardAfterMs = 0',
    },
    killedBy: 'withdraws a pool commitment only after a minute',
  },
  {
    name: 'reads-without-paying',
    patch: { file: 'node/network/transport/metering.ts', from: 'pay(timeOfChunk())', to: 'timeOfChunk()' },
    killedBy: 'fifty flooding peers together take no more than the budget',
  },
  {
    name: 'leaving-cancels-debts',
    patch: {
      file: 'node/network/peers/time-budget.ts',
      from: 'this.#budgetOf(peer).charge(peer, cost)',
      to: 'void cost',
    },
    killedBy: 'peers that leave without paying',
  },
  {
    name: 'validators-queue-for-handshakes',
    patch: { file: 'node/network/peers/gate.ts', from: '? queues.validators :', to: '? queues.others :' },
    killedBy: 'the host of a validator has its handshake at once',
  },
  {
    name: 'flood-ignores-validators-clients',
    patch: {
      file: 'node/network/frames/batch-budget.ts',
      from: 'this.#validatorsBatchMs = this.#now()',
      to: '',
    },
    killedBy: 'untrusted peers add a fixed rate',
  },
  {
    name: 'frame-hash-omits-batch-length',
    patch: { file: 'core/codec/frames.ts', from: '.raw(bytes.subarray(0, start))', to: '' },
    killedBy: 'a batch frame that differs in any part from an accepted one is no duplicate',
  },
  {
    name: 'batch-hashed-again',
    patch: {
      file: 'node/network/frames/admission.ts',
      from: 'verifier.context, batchId)',
      to: 'verifier.context)',
    },
    killedBy: 'a received batch is hashed twice',
  },
  {
    name: 'unknown-fields-skipped-at-once',
    patch: {
      file: 'node/api/strict-json.ts',
      from: 'this.#skippedCount % skippedPerStep === 0',
      to: 'false',
    },
    killedBy: 'skips unknown values in steps',
  },
  {
    name: 'blob-commitments-checked-at-once',
    patch: { file: 'node/blob-api/submitting.ts', from: 'await afterOtherWork(0)', to: 'continue' },
    killedBy: 'other work runs while the commitments of a call are checked',
  },
  {
    name: 'blob-pieces-precede-size-check',
    patch: {
      file: 'node/blob-api/submitting.ts',
      from: 'hasLarge ? await this.#fitted(bySize, caller) : bySize',
      to: 'bySize',
    },
    killedBy: 'a call whose group is one byte too large stores no piece',
  },
  {
    name: 'gossip-control-lists-unbounded',
    patch: { file: 'node/network/gossip/gossip-options.ts', from: '    decodeRpcLimits,\n', to: '' },
    killedBy: 'an envelope may have two control lists of a kind for each topic',
  },
  {
    name: 'costly-write-refunded',
    patch: { file: 'node/api/context.ts', from: 'if (!isCostly) limiter', to: 'limiter' },
    killedBy: 'count as whole requests',
  },
  {
    name: 'waits-not-counted-as-held',
    patch: { file: 'node/api/server.ts', from: ' - context.waits.count', to: '' },
    killedBy: 'streams and waits for finality together leave connections free',
  },
  {
    name: 'uncounted-signature-accepted',
    patch: {
      file: 'node/replica/pool/prepared.ts',
      from: 'if (uncounted !== undefined) return uncounted',
      to: '',
    },
    killedBy: 'a signed message is refused if readers would ignore its signature',
  },
  {
    name: 'small-clients-exceed-the-backlog',
    patch: {
      file: 'node/replica/pool/waiting-shares.ts',
      from: 'client === undefined || this.#hasUsedShare(client, maxBytes)',
      to: 'client === undefined',
    },
    killedBy: 'many clients with little pending each keep to their shares',
  },
] satisfies readonly Mutant[]
