// Retention by time.
import type { Mutant } from '../index.ts'

export default [
  {
    name: 'first-period-trusts-block-times',
    patch: {
      file: 'node/replica/history/block-ages.ts',
      from: 'due === undefined ? 0',
      to: 'due === undefined ? Infinity',
    },
    killedBy: 'starts when it is first set, however old the block times are',
  },
  {
    name: 'retention-ignores-clock',
    patch: {
      file: 'node/replica/history/retention.ts',
      from: 'Math.min(tipTime, clock.nowMs())',
      to: 'tipTime',
    },
    killedBy: 'deletes nothing early if either the clock',
  },
  {
    name: 'retention-follows-clock-jump',
    patch: { file: 'node/replica/history/retention.ts', from: 'this.#ages.cutoff', to: 'Infinity' },
    killedBy: 'deletes nothing early if the clock jumps',
  },
  {
    name: 'running-time-starts-over',
    patch: {
      file: 'node/replica/history/block-ages.ts',
      from: 'await options.ageRecord?.read()',
      to: 'undefined',
    },
    killedBy: 'adds up the running time across restarts',
  },
  {
    name: 'retained-blocks-skipped-beside-archive',
    patch: { file: 'node/replica/history/last-resort.ts', from: '!isServed && ', to: '' },
    killedBy: 'never starts while one peer serves the next block',
  },
  {
    name: 'partial-block-puts-off-state-sync',
    patch: {
      file: 'node/replica/history/last-resort.ts',
      from: 'if (final !== undefined) requireWhole(final)',
      to: '',
    },
    killedBy: 'is not put off by a peer that claims blocks',
  },
  {
    name: 'repairing-node-counts-as-new',
    patch: { file: 'node/replica/history/last-resort.ts', from: '=== 0 && !isRepairing', to: '=== 0' },
    killedBy: 'starts at once only if the node is new',
  },
  {
    name: 'state-sync-not-called-off',
    patch: { file: 'node/replica/sync/era-join.ts', from: '!(await confirm())', to: 'false' },
    killedBy: 'a state sync that is called off leaves no database',
  },
  {
    name: 'pruning-compacts-all-ids',
    patch: { file: 'state/storage/pruning.ts', from: 'parts < prefixes &&', to: 'false &&' },
    killedBy: 'pruning compacts in proportion to what it deletes',
  },
  {
    name: 'disk-alarm-trusts-a-short-forecast',
    patch: { file: 'node/process/health/alarms.ts', from: '< horizonDays', to: '< daysLeftMin' },
    killedBy: 'a burst of writes after a start raises no disk alarm',
  },
] satisfies Mutant[]
