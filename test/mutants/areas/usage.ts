// The bill, and what a customer sees of it.
import type { Mutant } from '../index.ts'

export default [
  {
    name: 'usage-counted-the-block-at-until',
    patch: { file: 'node/process/api/namespace-view.ts', from: 'last: end - 1', to: 'last: end' },
    killedBy: 'a period includes its start and excludes its end',
  },
  {
    name: 'usage-hid-pruning',
    patch: { file: 'node/process/api/namespace-view.ts', from: 'first < view.firstHeight', to: 'false' },
    killedBy: 'usage says if the end of the period is not reached',
  },
  {
    name: 'usage-from-a-lagging-index',
    patch: {
      file: 'node/process/api/namespace-view.ts',
      from: 'view.height < Math.min(tip, last + 1)',
      to: 'false',
    },
    killedBy: 'usage is refused, not understated',
  },
  {
    name: 'usage-forgot-earlier-segments',
    patch: {
      file: 'state/storage/namespaces/totals.ts',
      from: 'before = sumOf(tallies, head.before)',
      to: 'before = sumOf(tallies)',
    },
    killedBy: 'usage costs a few reads for each namespace',
  },
  {
    name: 'usage-of-other-accounts',
    patch: {
      file: 'node/api/access.ts',
      from: ', ...(patternsOf(request) ?? []).map(needOfPattern)]',
      to: ']',
    },
    killedBy: "a customer's usage covers its own namespaces",
  },
  {
    name: 'pattern-read-as-an-empty-namespace',
    patch: { file: 'node/api/wildcards.ts', from: 'names.length === 0', to: 'true' },
    killedBy: 'a pattern in place of a name is refused',
  },
  {
    name: 'message-command-needed-the-pool',
    patch: { file: 'cli/commands/message.ts', from: "state === 'pending' && isDenied(error)", to: 'false' },
    killedBy: 'diseq message shows a customer its own message',
  },
] satisfies Mutant[]
