// Short eras, signed messages that expire within one, and a retention of 30 days that lasts about seven seconds.
import '../manual/short-eras.mjs'
import { loadWithPatches } from '../../mutants/patch.ts'

loadWithPatches([
  { file: 'home/history-option.ts', from: 'hourMs = ', to: 'hourMs = 10 || ' },
  { file: 'codec/limits.ts', from: 'signedLifeBlocks = ', to: 'signedLifeBlocks = 48 || ' },
])
