// What outside input may cost a node.
import type { Mutant } from '../index.ts'

export default [
  {
    name: 'body-pieces-never-joined',
    patch: { file: 'util/byte-collector.ts', from: 'count * pieceOverheadBytes + ', to: '' },
    killedBy: 'a collector joins one-byte pieces',
  },
  {
    name: 'span-jumps-ignore-max-bytes',
    patch: {
      file: 'node/process/proofs/span-jumps.ts',
      from: 'let { roomBytes } = limit',
      to: 'let roomBytes = Infinity',
    },
    killedBy: 'ends a proof soon after maxBytes',
  },
  {
    name: 'gossip-fields-repeat',
    patch: { file: 'node/network/patches/strict-envelopes.ts', from: 'seen |= bit', to: 'seen = 0' },
    killedBy: 'an envelope that would escape the limits on lists',
  },
] satisfies Mutant[]
