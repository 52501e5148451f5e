// A pruning follower behind a relay that has pruned its next block. A wrong clock on the path stops the validator's heartbeats,
// so only the relay's last block can show the follower that it needs state sync (protocol D13).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { crash, passes, traffic } from './scripted.ts'

const follower = 2
const followers = {
  'a new follower': { faults: [crash(follower, 0, 15_000)] },
  'a follower with a retention period that was offline': {
    faults: [crash(follower, 2_000, 13_000)],
    retention: [{ node: follower, ms: 3_600_000 }],
  },
}

for (const [name, { faults, ...script }] of Object.entries(followers))
  for (const [node, owner] of ["the validator's", "its relay's", 'its own'].entries())
    test(`${name} uses state sync although ${owner} clock is wrong`, async () => {
      const { trace } = await passes({
        powers: [1],
        observers: 2,
        links: [
          [0, 1],
          [1, follower],
        ],
        genesisRules: { protocol: 4, eraBlocks: 66 },
        eraNodes: [0, 1, follower],
        submissions: traffic(290, 50, [0]),
        faults: [...faults, { kind: 'clock-jump', node, atMs: 14_900, byMs: 600_000 }],
        healMs: 17_000,
        mayBeVacuous: true,
        ...script,
      })
      assert.ok(trace.some((line) => line.includes(`node ${follower} info: state sync: joining`)))
    })
