// Simulator runs that start at TEST_SEED, so each soak run tries new ones.
import { testSeeds } from '../../simulation/seeds.ts'
import { testSeed } from '../../support/seed.ts'

testSeeds(testSeed, testSeed + 199)
testSeeds(testSeed, testSeed + 39, 'synchronous')
