// Breaches of the client's rules that its simulator must notice.
import type { Mutant } from '../index.ts'

export default [
  {
    name: 'send-outlasts-its-timeout',
    patch: { file: 'client/writing/sender.ts', from: 'leaveAfter(timeoutMs)', to: '' },
    killedBy: 'simulated calls end by their deadlines while a node is not ready',
  },
  {
    name: 'dead-connection-is-reused',
    patch: {
      file: 'client/transport/connections.ts',
      from: 'if (currentOf.get(this.#origin) !== this) return',
      to: 'return',
    },
    killedBy: 'a simulated client replaces a dead HTTP/2 connection',
  },
  {
    name: 'idle-stream-keeps-probing',
    patch: { file: 'client/reading/node-stream.ts', from: 'idleShare: 1 / 4', to: 'idleShare: 0' },
    killedBy: 'simulated readers of several nodes make few requests while the chain is idle',
  },
  {
    name: 'other-chain-hides-a-failure',
    patch: {
      file: 'client/transport/attempts.ts',
      from: 'thrown instanceof ClientError && thrown.node === node && thrown.code === code',
      to: 'thrown instanceof ClientError',
    },
    killedBy: 'a simulated send that throws other-chain reports the failure',
  },
  {
    name: 'cancelled-survey-reports-nothing',
    patch: {
      file: 'client/transport/survey.ts',
      from: 'results.length || context',
      to: 'results.length && !context',
    },
    killedBy: 'a simulated stream that is cancelled while it asks all nodes',
  },
] satisfies Mutant[]
