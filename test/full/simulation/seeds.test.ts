// Random faults and Byzantine validators against every invariant.
import { testManySeeds, testSeeds } from '../../simulation/seeds.ts'

testManySeeds(1, 40)
testSeeds(1, 2, 'synchronous')
