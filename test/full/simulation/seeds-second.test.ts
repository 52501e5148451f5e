// The second half of the fixed budget of seeds.
import { isLong } from '../../support/extent.ts'
import { testManySeeds } from '../../simulation/seeds.ts'

testManySeeds(101, isLong ? 200 : 140)
