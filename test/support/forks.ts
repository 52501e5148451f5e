// A fork for the tests of its file, which does not verify signatures.
import type { Fork } from '../../src/state/storage/index.ts'
import type { BlockId, Finalization } from '../../src/core/types/index.ts'

export function forkAt(height: number): Fork {
  const finalizationOf = (digits: string): Finalization => ({
    kind: 'finalization',
    height,
    view: 1,
    blockId: digits.repeat(32) as BlockId,
    signatures: [{ validator: 0, signature: new Uint8Array(64) }],
  })
  return { height, finalizations: [finalizationOf('aa'), finalizationOf('bb')] }
}
