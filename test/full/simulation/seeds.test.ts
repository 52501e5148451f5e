// Random faults and Byzantine validators against every invariant.
import { isLong } from '../../support/extent.ts'
import { testManySeeds, testSeeds } from '../../simulation/seeds.ts'

testManySeeds(1, isLong ? 200 : 40)
testSeeds(1, 2, 'synchronous')
