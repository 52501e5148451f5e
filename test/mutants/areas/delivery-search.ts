// A node that lags or has pruned speaks for the chain.
import type { Mutant } from '../index.ts'

export default [
  {
    name: 'old-resend-accepted',
    patch: { file: 'replica/pool/retries.ts', from: 'since >= minSince', to: 'true' },
    killedBy: 'a node takes a resend only as a duplicate',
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
    patch: {
      file: 'node/status/write-ports.ts',
      from: '!mayBeOverturned(submission, messages, replica, standing)',
      to: 'true',
    },
    killedBy: 'a refusal that later blocks may overturn',
  },
  {
    name: 'refused-resend-is-dropped-in-silence',
    patch: {
      file: 'client/writing/resend.ts',
      from: ' giveUp(context, resending, messages, error.message)',
      to: '',
    },
    killedBy: 'a failover reports messages that have expired, or that the next node refuses',
  },
  {
    name: 'lagging-pruning-node-acknowledges',
    patch: { file: 'node/status/write-ports.ts', from: 'usesStateSync && !isNearTip()', to: 'false' },
    killedBy: 'a node that may skip blocks acknowledges only near the tip',
  },
] satisfies Mutant[]
