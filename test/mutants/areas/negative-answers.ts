// Reads at nodes that are not ready (protocol CL7).
import type { Mutant } from '../index.ts'

export default [
  {
    name: 'stale-404-is-unmarked',
    patch: { file: 'node/api/withholding.ts', from: 'markNotFound(ports, reply, error)', to: 'error' },
    killedBy: 'absence is not concluded from nodes that know they are behind',
  },
  {
    name: 'stale-node-serves-attesters',
    patch: { file: 'node/api/routes/attestations.ts', from: "query.stale !== 'true'", to: 'false' },
    killedBy: 'a node that is not ready tells no relayer that there is nothing newer',
  },
  {
    name: 'stale-node-confirms-list',
    patch: { file: 'client/reading/latest.ts', from: 'report.status.isReady !== false', to: 'true' },
    killedBy: 'a node that is not ready confirms no list',
  },
  {
    name: 'stale-response-ends-failover',
    patch: { file: 'client/transport/requests.ts', from: 'reply.notReady !== undefined', to: 'false' },
    killedBy: 'the latest validators and attesters come from a current node',
  },
  {
    name: 'lag-ends-at-stale-tip',
    patch: { file: 'node/api/staleness.ts', from: '? known : tip', to: '? tip : tip' },
    killedBy: 'lag includes the blocks that its nodes know they lack',
  },
] satisfies readonly Mutant[]
