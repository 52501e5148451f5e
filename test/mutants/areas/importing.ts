// `diseq import`.
import type { Mutant } from '../index.ts'

const file = 'cli/commands/import/transfer.ts'
const killedBy = 'each row is final once and in order, whenever the import stops'

export default [
  {
    name: 'import-sends-before-saving',
    patch: { file, from: '        options.save(state)\n', to: '' },
    killedBy,
  },
  {
    name: 'import-ignores-order',
    patch: { file, from: 'previous === undefined || !isBefore(previous, position)', to: 'false' },
    killedBy: 'an import whose rows a node has reordered never succeeds',
  },
  {
    name: 'import-signs-again-before-expiry',
    patch: { file, from: 'latest.height >= expiresAt', to: 'latest.height + 1 >= expiresAt' },
    killedBy: 'a row is not signed again before its last block',
  },
  {
    name: 'import-trusts-outdated-state',
    patch: { file, from: 'let isStateCurrent = false', to: 'let isStateCurrent = true' },
    killedBy: 'an outdated state doubles no row',
  },
] satisfies readonly Mutant[]
