// fast-check with the seed of this run. A failing property prints the seed.
import * as fc from 'fast-check'
import { testSeed } from './seed.ts'

fc.configureGlobal({ seed: testSeed })

export { fc }
