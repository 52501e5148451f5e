// The checks that block sync leaves to a finalization.
import type { Mutant } from '../index.ts'

export default [
  {
    name: 'covered-own-commitment',
    patch: {
      file: 'node/replica/sync/open-sync.ts',
      from: 'undefined, isSelf)',
      to: 'undefined, () => false)',
    },
    killedBy: 'block sync verifies a commitment in the name of its own validator',
  },
  {
    name: 'covered-leader-signature',
    patch: {
      file: 'node/network/frames/verify.ts',
      from: 'this.#faultOfBlock(block, judges, checksCommitment) ??',
      to: '(checksCommitment ? undefined : this.#faultOfBlock(block, judges)) ??',
    },
    killedBy: 'block sync refuses a block in which a peer replaced any signature',
  },
  {
    name: 'covered-commitments-in-check',
    patch: {
      file: 'node/network/frames/verify.ts',
      from: 'checksCommitment?.(validator) ?? true',
      to: 'checksCommitment?.(validator) ?? false',
    },
    killedBy: 'check finds the forgeries that block sync leaves',
  },
  {
    name: 'covered-proof-in-check',
    patch: { file: 'node/replica/blocks/execution.ts', from: "vrf === 'trust'", to: 'true' },
    killedBy: 'check finds the forgeries that block sync leaves',
  },
] satisfies Mutant[]
