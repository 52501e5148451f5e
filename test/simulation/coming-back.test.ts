// Protocol K3 and L2: a distant validator that was away for more than 16 blocks takes part and leads again.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as simulation from '../../src/simulation/index.ts'
import { comingBack } from './stages.ts'

test('a distant validator that was away leads again within a few dozen blocks', async () => {
  assert.equal(await comingBack(simulation, 2), undefined)
})
