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
  {
    name: 'import-takes-values-for-header',
    patch: { file: 'cli/commands/import/headers.ts', from: 'names.find(isValue)', to: 'undefined' },
    killedBy: 'each refusal names its cause, and its hint leads to the right messages',
  },
  {
    name: 'import-ignores-doubts',
    patch: { file: 'cli/commands/import/plan.ts', from: '!options.mayAsk', to: 'false' },
    killedBy: 'a first row that resembles the data below it is not taken for a header',
  },
  {
    name: 'import-sends-open-row',
    patch: { file: 'cli/commands/import/survey.ts', from: 'row.isOpen ?', to: 'false ?' },
    killedBy: 'a last row without a line end is held back, unless its syntax shows that it is whole',
  },
  {
    name: 'import-misses-corrected-copy',
    patch: { file: 'cli/commands/import/nonces.ts', from: 'later.at(-1)', to: 'undefined' },
    killedBy: 'a copy is recognized if it is longer, shorter or corrected',
  },
] satisfies readonly Mutant[]
