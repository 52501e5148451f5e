// Bugs in what the operators of a consortium do after its launch.
import type { Mutant } from '../index.ts'

export default [
  {
    name: 'rotated-record-looks-stale',
    patch: { file: 'home/key-rotation.ts', from: 'newRecordOf(owner, number)', to: 'newRecordOf(owner, 0)' },
    killedBy: 'rotated keys wait until --finish',
  },
  {
    name: 'rotation-halts-the-chain',
    patch: { file: 'home/key-rotation.ts', from: 'powerTotal - power >= quorum', to: 'powerTotal >= quorum' },
    killedBy: 'keys stay in place while the node runs, or if the chain needs them',
  },
  {
    name: 'repeated-rotation-overwrites-old-keys',
    patch: { file: 'home/key-rotation.ts', from: '!isRecordOf(votingKey, paths.signingRecord)', to: 'true' },
    killedBy: 'an interrupted rotation is completed',
  },
  {
    name: 'mailed-genesis-refused',
    patch: {
      file: 'connect/settings.ts',
      from: 'trustGenesis(asSent(content))',
      to: 'trustGenesis(content)',
    },
    killedBy: 'a genesis file may have come by email or chat',
  },
  {
    name: 'recovering-validator-called-absent',
    patch: { file: 'node/status/signing-view.ts', from: '!recovering.includes(each)', to: 'true' },
    killedBy: 'a validator names those whom it waits for',
  },
] satisfies Mutant[]
