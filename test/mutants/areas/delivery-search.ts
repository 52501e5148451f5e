// A node that lags or has pruned speaks for the chain. Where node and client both guard against that, a mutant removes both
// guards.
import type { Mutant } from '../index.ts'
import type { Patch } from '../patch.ts'

const refusalOfLaggingNode: readonly Patch[] = [
  { file: 'node/status/standing.ts', from: '!this.#mayBeOverturned(submission, messages)', to: 'true' },
  { file: 'client/writing/submission.ts', from: 'isRefused && isTooFarAhead(error)', to: 'false' },
]

export default [
  {
    name: 'failover-trusts-a-new-pruning-node',
    patch: [
      { file: 'node/status/api-view.ts', from: 'standing.vouchesFor(ids, states)', to: 'true' },
      {
        file: 'client/writing/lookup.ts',
        from: 'if (isLagging(status)) return eraBlocks === 0 && status.usesStateSync === false',
        to: '',
      },
    ],
    killedBy: 'a simulated failover to a new pruning node does not double',
  },
  {
    name: 'final-message-refused-as-expired',
    patch: {
      file: 'replica/pool/retries.ts',
      from: 'prepare(messages, options, areHeld)',
      to: 'prepare(messages, options)',
    },
    killedBy: 'a simulated retry of a final message is not called expired',
  },
  {
    name: 'lagging-node-refuses-a-valid-message',
    patch: refusalOfLaggingNode,
    killedBy: 'a simulated node that lags by an era does not end the send',
  },
  {
    name: 'refused-resend-is-dropped-in-silence',
    patch: [
      ...refusalOfLaggingNode,
      {
        file: 'client/writing/lookup.ts',
        from: 'if (isLagging(status)) return eraBlocks === 0 && status.usesStateSync === false',
        to: '',
      },
      { file: 'client/writing/resend.ts', from: ' to.abandon(content.ids, error.message)', to: '' },
    ],
    killedBy: 'a simulated resend to a node that lags by an era does not drop',
  },
  {
    name: 'queued-request-outlasts-a-freeze',
    patch: { file: 'node/status/api-view.ts', from: 'standing.refusal ??', to: '' },
    killedBy: 'a simulated request that has waited for eras at a frozen pruning node',
  },
] satisfies Mutant[]
