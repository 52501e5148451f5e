// The node functions that the blob API needs. They are a subset of the HTTP API's ports, so a node implements them
// once.
import type { ApiPorts } from '../api/ports.ts'

export type BlobPorts = Pick<
  ApiPorts,
  | 'bestKnownHeight'
  | 'block'
  | 'finalityProof'
  | 'firstHeight'
  | 'heightOfBlock'
  | 'limits'
  | 'messageAt'
  | 'messagePositions'
  | 'messageStates'
  | 'onFinalBlock'
  | 'provenPosition'
  | 'readiness'
  | 'status'
  | 'submitMessages'
  | 'tipHeight'
  | 'validatorSet'
  | 'withheld'
>
