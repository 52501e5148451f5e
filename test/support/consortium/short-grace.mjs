// Like short-days.mjs, and a removed validator keeps its access for 20 seconds instead of ten minutes.
import './short-days.mjs'
import { loadWithPatches } from '../../mutants/patch.ts'

loadWithPatches([
  {
    file: 'network/peers/confirmation.ts',
    from: 'outgoingGraceMs = 10',
    to: 'outgoingGraceMs = 20_000 || 10',
  },
])
