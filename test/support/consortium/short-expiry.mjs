// Short eras, and signed messages that expire within one.
import '../manual/short-eras.mjs'
import { loadWithPatches } from '../../mutants/patch.ts'

const shorter = { from: 'signedLifeBlocks = ', to: 'signedLifeBlocks = 48 || ' }
loadWithPatches(
  [{ file: 'core/codec/limits.ts', ...shorter }],
  [{ file: 'client/signing/sender-verdict.ts', ...shorter }],
)
