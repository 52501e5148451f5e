// Repair never destroys: lost writes, I/O errors, and what may be deleted.
import type { Mutant } from '../index.ts'

export default [
  {
    name: 'namespace-flush-unsynced',
    patch: {
      file: 'storage/namespaces/namespace-index.ts',
      from: 'operations(), { sync: true }',
      to: 'operations(), { sync: false }',
    },
    killedBy: 'the namespace index has every message, whichever',
  },
  {
    name: 'namespace-gap-unnoticed',
    patch: { file: 'storage/namespaces/namespace-index.ts', from: 'isLacking === true', to: 'false' },
    killedBy: 'the scrub finds a flush that the namespace index',
  },
  {
    name: 'era-base-unsynced',
    patch: { file: 'storage/buffered-writes.ts', from: '{ sync: true }', to: '{ sync: false }' },
    killedBy: 'a completed state sync has every block',
  },
  {
    name: 'signing-number-not-repeated',
    patch: { file: 'storage/chain-store.ts', from: 'sync ? [] : [put]', to: '[]' },
    killedBy: 'a save repeats the signing number',
  },
] satisfies Mutant[]
