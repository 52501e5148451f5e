// Retries and resends at nodes that lag or prune.
import type { Mutant } from '../index.ts'

export default [
  {
    name: 'refused-retry-not-looked-up',
    patch: {
      file: 'node/replica/pool/retries.ts',
      from: 'final.has(id) || mempool.pinned',
      to: 'mempool.pinned',
    },
    killedBy: 'a retry of a final message or group',
  },
  {
    name: 'retry-looked-up-anew-with-each-block',
    patch: { file: 'node/replica/pool/retries.ts', from: 'ids.filter((id) => !final.has(id))', to: 'ids' },
    killedBy: 'a retry is answered although',
  },
  {
    name: 'retry-after-an-era-is-new',
    patch: {
      file: 'node/replica/pool/submission.ts',
      from: 'messagePositions(items.map(({ id }) => id))',
      to: 'messagePositions(items.map(({ id }) => id)).then((all) => all.map((at) => at?.height > 1 ? at : undefined))',
    },
    killedBy: 'a retry of a final message or group',
  },
  {
    name: 'late-copy-counts-as-expired',
    patch: { file: 'node/replica/blocks/chain-head.ts', from: 'positions[at] === undefined', to: 'true' },
    killedBy: 'a block does not record a late copy',
  },
  {
    name: 'forgotten-message-called-expired',
    patch: { file: 'core/sequencing/history.ts', from: 'firstHeight > 1 ?', to: 'false ?' },
    killedBy: 'a node calls a message expired only if',
  },
  {
    name: 'cut-off-pruning-node-says-unknown',
    patch: {
      file: 'node/process/api/write-ports.ts',
      from: 'if (!usesStateSync) return true',
      to: 'return true',
    },
    killedBy: 'a node that may be behind reports no state',
  },
  {
    name: 'recovering-validator-is-its-own-witness',
    patch: { file: 'node/process/health/sync-status.ts', from: ' || isRecovering ?', to: ' ?' },
    killedBy: 'the sync status follows from the facts',
  },
] satisfies Mutant[]
