// The first half of the fixed budget of seeds.
import { isLong } from '../../support/extent.ts'
import { testManySeeds } from '../../simulation/seeds.ts'

testManySeeds(1, isLong ? 100 : 40)
