// A node that lags or has pruned speaks for the chain.
import type { Mutant } from '../index.ts'

export default [
  {
    name: 'old-resend-accepted',
    patch: { file: 'node/replica/pool/retries.ts', from: 'since >= minSince', to: 'true' },
    killedBy: 'a node takes a resend only as a duplicate',
  },
  {
    name: 'final-message-refused-as-expired',
    patch: {
      file: 'node/replica/pool/retries.ts',
      from: 'prepare(messages, options, areHeld)',
      to: 'prepare(messages, options)',
    },
    killedBy: 'a simulated retry of a final message is not called expired',
  },
  {
    name: 'lagging-node-refuses-a-valid-message',
    patch: {
      file: 'node/process/api/admit-write.ts',
      from: '!mayBeValidAtTip(submission, messages, replica, syncStatus)',
      to: 'true',
    },
    killedBy: 'a refusal that later blocks may overturn',
  },
  {
    name: 'lagging-pruning-node-acknowledges',
    patch: { file: 'node/process/api/admit-write.ts', from: 'usesStateSync && !isNearTip()', to: 'false' },
    killedBy: 'a node that may skip blocks acknowledges only near the tip',
  },
  {
    name: 'since-may-be-a-time',
    patch: {
      file: 'node/api/routes/messages.ts',
      from: '!looksLikeUnixTime(Number(text), ports.bestKnownHeight(), Date.now())',
      to: 'true',
    },
    killedBy: 'a resend whose since is a Unix time is refused',
  },
  {
    name: 'last-failure-decides-a-retry',
    patch: {
      file: 'client/writing/failures.ts',
      from: 'errors.some((error) => isTransient(error)',
      to: 'errors.slice(-1).some((error) => isTransient(error)',
    },
    killedBy: 'a client outlasts a restart of its node, although a further node',
  },
  {
    name: 'worst-failure-decides-a-retry',
    patch: {
      file: 'client/transport/retries.ts',
      from: 'const all = failuresOf(result)',
      to: 'const all = [result]',
    },
    killedBy: 'expiry outlasts a restart of its node',
  },
] satisfies Mutant[]
