import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Distance, NetworkConditions } from '../../../../src/simulation/world/network-conditions.ts'

const distances: Distance[] = [{ kind: 'uniform', minMs: 1, maxMs: 50 }, { kind: 'wan' }]

for (const distance of distances)
  test(`traffic on other links or of other kinds does not change the fate of a frame (${distance.kind})`, () => {
    const fates = (seed: number, between?: (conditions: NetworkConditions) => void) => {
      const conditions = new NetworkConditions({ seed, distance })
      conditions.disturb({ loss: 0.2, duplication: 0.2, delay: { rate: 0.2, maxMs: 100 } })
      return Array.from({ length: 20 }, () => {
        between?.(conditions)
        return conditions.drawDelays(0, 1, 'vote')
      })
    }
    const busy = fates(1, (conditions) => {
      conditions.drawDelays(2, 1, 'vote')
      conditions.drawDelays(1, 0, 'vote')
      conditions.drawDelays(0, 1, 'batch')
    })
    assert.deepEqual(busy, fates(1))
    assert.notDeepEqual(fates(2), fates(1))
  })
