// Short eras, and signed messages that expire within one.
import '../manual/short-eras.mjs'
import { loadWithPatches } from '../../mutants/patch.ts'

loadWithPatches([{ file: 'codec/limits.ts', from: 'signedLifeBlocks = ', to: 'signedLifeBlocks = 48 || ' }])
