import assert from 'node:assert/strict'
import { test } from 'node:test'
import { HedgedFetch, Holders } from '../../../../src/core/sync/index.ts'
import type { PeerId } from '../../../../src/core/types/index.ts'
import { VirtualPeers } from '../../../support/virtual-peers.ts'

const silent = 1e9

/** Peers that are 100 ms away, unless they claim otherwise. */
function someHolders(roundTripsMs: Record<string, number> = {}) {
  const world = new VirtualPeers([])
  const holders = new Holders({ clock: world.clock, roundTripMs: (peer) => roundTripsMs[peer] ?? 100 })
  /** Resolves to the requests of one fetch, as peer@time. A negative reply time means a reply without the data.
   *  @param late a peer that becomes a holder only after 10 ms. */
  async function fetch(replyMs: Record<string, number>, forMs = 20_000, late?: string): Promise<string[]> {
    const startMs = world.clock.elapsedMs()
    const left = new Set(Object.keys(replyMs) as PeerId[])
    const asked: string[] = []
    const requests = new HedgedFetch(holders, {
      candidates: () => [...left].filter((peer) => peer !== late || world.clock.elapsedMs() > startMs),
      async request(peer) {
        left.delete(peer)
        asked.push(`${peer}@${world.clock.elapsedMs() - startMs}`)
        await world.sleep(Math.abs(replyMs[peer]))
        if (replyMs[peer] < 0) return false
        left.clear()
        requests.cancel(peer)
        return true
      },
    })
    requests.advance()
    world.clock.schedule(10, () => requests.advance())
    await world.timeOf(world.sleep(forMs))
    requests.cancel()
    return asked
  }
  return { fetch }
}

test('the wait for a holder follows the reply time of the next one, not its own', async () => {
  const { fetch } = someHolders()
  await fetch({ honest: 400 }, 1_000)
  await fetch({ faulty: 300 }, 1_000)
  assert.deepEqual(await fetch({ faulty: silent, honest: 400 }, 2_000), ['faulty@0', 'honest@600'])
})

test('a prompt reply does not buy back the first place, but 30 s do', async () => {
  const { fetch } = someHolders()
  await fetch({ slow: 900 }, 1_000)
  await fetch({ slow: 100 }, 1_000)
  assert.deepEqual(await fetch({ slow: 100, other: 200 }), ['other@0'])
  await fetch({ other: 200 }, 10_000)
  assert.deepEqual(await fetch({ slow: 100, other: 200 }), ['slow@0'])
})

test('a holder that overstates its round trip does not hold up those behind it', async () => {
  const { fetch } = someHolders({ distant: 5_000 })
  assert.deepEqual(await fetch({ first: silent, distant: silent, near: 100 }), ['first@0', 'near@150'])
})

test('a silent holder ranks below one that said at once that it lacks the data', async () => {
  const { fetch } = someHolders()
  await fetch({ faulty: silent, honest: -100 }, 1_000)
  assert.deepEqual(await fetch({ faulty: silent, honest: 100 }), ['honest@0'])
})

test('a quick empty reply does not discredit the holder that was sending the data', async () => {
  const { fetch } = someHolders()
  assert.deepEqual(await fetch({ honest: 400, faulty: -10 }, 1_000), ['honest@0', 'faulty@150'])
  assert.deepEqual(await fetch({ faulty: silent, honest: 100 }), ['honest@0'])
})

test('a silent holder is waited for once, even if the others have failed before', async () => {
  const { fetch } = someHolders()
  await fetch({ honest: -100 }, 1_000)
  assert.deepEqual(await fetch({ faulty: silent, honest: 100 }, 1_000), ['faulty@0', 'honest@150'])
  assert.deepEqual(await fetch({ faulty: silent, honest: 100 }), ['honest@0'])
})

test('a holder that has failed does not delay one that becomes known later', async () => {
  const { fetch } = someHolders()
  assert.deepEqual(await fetch({ faulty: silent, honest: 400 }, 1_000, 'honest'), ['faulty@0', 'honest@150'])
  assert.deepEqual(await fetch({ faulty: silent, honest: 400 }, 1_000, 'honest'), ['faulty@0', 'honest@10'])
})
