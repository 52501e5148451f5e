// The rest between blocks.
import type { Mutant } from '../index.ts'

export default [
  {
    name: 'rest-ignored-with-vote',
    patch: {
      file: 'node/replica/voting/pool-commitments.ts',
      from: 'this.#options.rest?.isResting === true',
      to: 'false',
    },
    killedBy: 'an interval of 200 ms makes at most 5 blocks',
  },
  {
    name: 'rest-with-full-block',
    patch: {
      file: 'node/replica/pool/block-rest.ts',
      from: '2 * bytes >= limits.maxBlockBytes',
      to: 'false',
    },
    killedBy: 'a block that is full does not wait for the block interval',
  },
  {
    name: 'rest-with-full-pool',
    patch: { file: 'node/replica/pool/block-rest.ts', from: '2 * used.batches >= max.batches', to: 'false' },
    killedBy: 'a block that is full does not wait for the block interval',
  },
  {
    name: 'rest-ends-without-the-log',
    patch: {
      file: 'node/replica/pool/block-rest.ts',
      from: 'rest.hasVoted || this.delaysHeight',
      to: 'false',
    },
    killedBy: 'a message that a sole validator logs during a rest is in the next block',
  },
  {
    name: 'rest-never-shortened',
    patch: { file: 'node/replica/pool/block-rest.ts', from: 'this.#excess + missed - tolerated', to: '0' },
    killedBy: 'with mixed block intervals, every validator is in most blocks',
  },
  {
    name: 'rest-undercut',
    patch: {
      file: 'node/replica/pool/block-rest.ts',
      from: 'missed - tolerated',
      to: 'missed - tolerated / 4',
    },
    killedBy: 'do not undercut the block interval',
  },
  {
    name: 'rest-holds-batches',
    patch: { file: 'node/replica/pool/batch-timer.ts', from: ' && rest?.delaysHeight !== true', to: '' },
    killedBy: 'with a block interval, a message on a LAN is overtaken only',
  },
  {
    name: 'rest-starts-repair',
    patch: { file: 'node/replica/peers/gossip-repair.ts', from: 'rest?.delaysHeight === true', to: 'false' },
    killedBy: 'neither speeds up the others nor makes them repair',
  },
  {
    name: 'batch-leaves-as-rest-ends',
    patch: { file: 'node/replica/pool/block-rest.ts', from: 'admissionMs + roundTripMs() / 2', to: '0' },
    killedBy: 'a batch is in the block that it has waited for',
  },
  {
    name: 'batch-lead-ignores-distance',
    patch: { file: 'node/replica/pool/block-rest.ts', from: ' + roundTripMs() / 2', to: '' },
    killedBy: 'a batch is in the block that it has waited for',
  },
  {
    name: 'batch-held-while-others-go-on',
    patch: { file: 'node/replica/pool/block-rest.ts', from: ' && !this.#rest.isBehindOthers', to: '' },
    killedBy: 'a batch leaves with the vote after others have cut a rest short',
  },
  {
    name: 'lone-sender-of-lists-rests',
    patch: { file: 'node/replica/pool/block-rest.ts', from: 'batchCount === 1', to: 'false' },
    killedBy: 'the default pace does not slow a lone loop',
  },
  {
    name: 'entry-validator-rests-alone',
    patch: {
      file: 'node/replica/pool/block-rest.ts',
      from: 'mempool.held().size > 0',
      to: 'mempool.held().size < 0',
    },
    killedBy: 'a validator that all clients use sets the pace',
  },
  {
    name: 'second-batch-per-block',
    patch: { file: 'node/replica/pool/batch-timer.ts', from: 'publishesWithVote() ? capMs : 0', to: '0' },
    killedBy: 'a busy chain makes a block every 30 ms, with one batch per validator',
  },
] satisfies Mutant[]
