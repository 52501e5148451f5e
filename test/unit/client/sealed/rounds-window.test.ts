// Which bids count in a round when blocks are dated before its window (Z8), and that all readers agree on them.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeCall } from '../../../../src/core/codec/index.ts'
import { LightClient, trustCheckpoint } from '../../../../src/client/consumer/index.ts'
import { Auctions } from '../../../../src/client/sealed/auctions.ts'
import { followRounds, type RoundsOptions } from '../../../../src/client/sealed/index.ts'
import type { MessageId } from '../../../../src/core/types/index.ts'
import { aMessage } from '../../../support/chain-builder.ts'
import { powerChange } from '../../../support/power-change.ts'
import { deadline, World } from './world.ts'

const windowMs = 10_000
const windowStart = deadline - windowMs

/** The texts of the first round. Its reader's calls land in blocks at the deadline, unless `onPause` says otherwise. */
async function firstRound(
  world: World,
  options: Partial<RoundsOptions> = {},
  onPause = () => {
    world.timeMs = Math.max(world.timeMs, deadline)
  },
): Promise<string[]> {
  const rounds = { everyMs: 1_000, windowMs, after: deadline - 1_000, onSkip: () => undefined }
  for await (const { bids } of followRounds({ ...world.reader(onPause), ...rounds, ...options }))
    return bids.map((bid) => (bid.verdict === 'opened' ? Buffer.from(bid.content).toString() : bid.verdict))
  return []
}

/** A block for each character: a bid for a letter, and another namespace's message for a dot. At `|` the window starts. */
async function worldOf(blocks: string): Promise<World> {
  const world = await World.make({ validatorCount: 1, rules: { protocol: 4 } })
  for (const [at, name] of [...blocks].entries())
    if (name === '|') world.timeMs = windowStart
    else await world.block(name === '.' ? aMessage(`${at}`) : await world.bid(name))
  return world
}

async function trustAt(world: World, height: number) {
  const { trust, nodes, fetch } = world.reader()
  const light = new LightClient({ trust, nodes, fetch, pageBlocks: height })
  await light.nextHeaders()
  const verdict = trustCheckpoint({ trust, checkpoint: light.checkpoint })
  return verdict.ok ? verdict.trust : assert.fail(verdict.reason)
}

test('a bid counts in the two blocks before its window and in no earlier one, wherever its reader starts', async () => {
  const world = await worldOf('.abcd|e')
  assert.deepEqual(await firstRound(world), ['c', 'd', 'e'])
  const skipped: string[] = []
  const onSkip = ({ height, reason }) => skipped.push(`${height} ${reason}`)
  assert.deepEqual(await firstRound(world, { after: deadline - 59_000, onSkip }), ['c', 'd', 'e'])
  assert.deepEqual(skipped, ['2 too-early', '3 too-early'])
  for (const height of [2, 3, 4, 5])
    assert.deepEqual(await firstRound(world, { trust: await trustAt(world, height) }), ['c', 'd', 'e'])
})

test('a backdated bid on an idle chain counts, even if the block of the first call is backdated too', async () => {
  const world = await worldOf('..a')
  let pauses = 0
  const onPause = () => {
    if (++pauses > 1) world.timeMs = deadline
  }
  assert.deepEqual(await firstRound(world, {}, onPause), ['a'])
  assert.ok((world.blocks[3]?.final.block.header.time ?? Infinity) < windowStart)
})

test('a round whose only bid was too early is not yielded, and gets one warning', async (t) => {
  const warned = t.mock.method(console, 'warn', () => undefined)
  const world = await worldOf('ab..|.')
  await world.block(await world.bid('next round', { opensAt: deadline + 1_000 }))
  world.timeMs = deadline + 1_000
  assert.deepEqual(await firstRound(world, { after: deadline - 59_000, onSkip: undefined }), ['next round'])
  assert.equal(warned.mock.callCount(), 1)
  assert.match(warned.mock.calls[0]?.arguments[0], /the bid at 1\/0 is too early .* clocks/)
})

test('a reader fetches the deciding header if a span proof jumps over it, and retries that', async () => {
  const quiet = (count: number) => '.'.repeat(count)
  for (const [gap, expected] of [
    [1, ['a', 'b']],
    [2, ['b']],
  ] as const) {
    const world = await worldOf(`${quiet(19)}a${quiet(gap)}|${quiet(30)}b`)
    const { fetch: served = assert.fail } = world.reader()
    let askedCount = 0
    const fetch: typeof served = (url, init) =>
      world.requests.some((each) => each.includes('span-proofs')) &&
      /headers\?from=22\b/.test(String(url)) &&
      askedCount++ === 0
        ? Promise.resolve(new Response('', { status: 500 }))
        : served(url, init)
    const options = { fetch, after: deadline - 59_000, onFailure: () => undefined }
    assert.deepEqual(await firstRound(world, options), expected)
    assert.equal(askedCount, 2)
    assert.deepEqual(await firstRound(world), expected)
  }
})

test('a bid before a checkpoint counts, even if the checkpoint has other validators', async () => {
  const world = await World.make()
  await world.block(aMessage('a change needs an earlier block'))
  await world.block(powerChange(world.chain.builder, [2, 1, 1, 1]))
  await world.block(await world.bid('old set'))
  await world.block(aMessage('first block of the new set'))
  assert.equal(world.chain.builder.state.set.number, 1)
  assert.deepEqual(await firstRound(world, { trust: await trustAt(world, 4) }), ['old set'])
})

test('empty calls do not sort all rounds again, and the earliest round stays first', async (t) => {
  const { trust } = (await World.make({ validatorCount: 1 })).chain
  const auctions = new Auctions({ counts: () => true }, 0)
  const call = { id: '' as MessageId, index: 0, message: { timestamp: 0, data: encodeCall(undefined) } }
  const listing = t.mock.method(Map.prototype, 'values')
  for (const opensAt of [3, 4, 1, 2]) {
    auctions.expect(opensAt)
    auctions.add(trust, { height: 1, time: 9, messages: [call, call] }, 0)
  }
  assert.equal(listing.mock.callCount(), 1)
  assert.deepEqual(
    Array.from({ length: 5 }, () => auctions.takeComplete()?.opensAt),
    [1, 2, 3, 4, undefined],
  )
})
