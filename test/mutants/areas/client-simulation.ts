// Breaches of the client's rules that its simulator must notice.
import type { Mutant } from '../index.ts'

export default [
  {
    name: 'first-post-goes-to-an-unknown-chain',
    patch: {
      file: 'client/writing/destination.ts',
      from: '!this.#isIdentified && isUnseen(context)',
      to: 'false',
    },
    killedBy: 'a simulated client does not fail over to another chain',
  },
  {
    name: 'post-names-no-chain',
    patch: { file: 'client/core/exchange.ts', from: '...(chain && { [chainHeader]: chain }), ', to: '' },
    killedBy: 'a simulated client posts nothing to another chain behind its load balancer',
  },
  {
    name: 'unordered-post-names-no-node',
    patch: {
      file: 'client/writing/destination.ts',
      from: 'submission, endpoints.of(node).nodeId',
      to: 'submission, undefined',
    },
    killedBy: 'a simulated client that spreads its load notices an old node of another chain',
  },
  {
    name: 'foreign-response-shows-a-balancer',
    patch: {
      file: 'client/writing/destination.ts',
      from: 'endpoints.of(node).hasHadSeveralNodes && ',
      to: '',
    },
    killedBy: 'a simulated client does not take an address for a load balancer',
  },
  {
    name: 'busy-node-has-its-own-deadline',
    patch: {
      file: 'client/core/requests.ts',
      from: 'return retry(context, onLiveConnection,',
      to: 'return retry({ ...context, signal: undefined, deadline: undefined }, onLiveConnection,',
    },
    killedBy: 'simulated calls end by their deadlines while a node is not ready',
  },
  {
    name: 'dead-connection-is-reused',
    patch: {
      file: 'client/core/connections.ts',
      from: 'if (currentOf.get(this.#origin) !== this) return',
      to: 'return',
    },
    killedBy: 'a simulated client replaces a dead HTTP/2 connection',
  },
  {
    name: 'resend-binds-no-node',
    patch: [
      {
        file: 'client/writing/destination.ts',
        from: 'const { reply } = await this.#post(context, submission)',
        to: 'await submitTo(context, submission, undefined); const reply = { nodeId: this.#nodeId }',
      },
      {
        file: 'client/writing/destination.ts',
        from: 'submission, endpoints.of(node).nodeId',
        to: 'submission, undefined',
      },
    ],
    killedBy: 'a simulated client keeps its order when it fails over to a load balancer',
  },
  {
    name: 'arrays-outlive-send-many',
    patch: { file: 'client/writing/send-many.ts', from: 'call.abort()', to: '' },
    killedBy: 'a simulated sendMany that fails leaves none of its later arrays running',
  },
  {
    name: 'other-chain-is-reported-for-each-status',
    patch: { file: 'client/core/reports.ts', from: "code === 'other-chain' ? code :", to: 'false ? code :' },
    killedBy: 'a simulated client reports a node of another chain once, whatever it was asked',
  },
  {
    name: 'idle-stream-keeps-probing',
    patch: { file: 'client/reading/node-stream.ts', from: 'idleShare: 1 / 4', to: 'idleShare: 0' },
    killedBy: 'simulated readers of several nodes make few requests while the chain is idle',
  },
  {
    name: 'other-chain-hides-a-failure',
    patch: {
      file: 'client/core/attempts.ts',
      from: 'thrown instanceof ClientError && thrown.node === node && thrown.code === code',
      to: 'thrown instanceof ClientError',
    },
    killedBy: 'a simulated send that throws other-chain reports the failure',
  },
  {
    name: 'cancelled-survey-reports-nothing',
    patch: {
      file: 'client/core/survey.ts',
      from: 'results.length || context',
      to: 'results.length && !context',
    },
    killedBy: 'a simulated stream that is cancelled while it asks all nodes',
  },
] satisfies Mutant[]
