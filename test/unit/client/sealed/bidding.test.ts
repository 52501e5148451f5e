// `placeBid` and `diseq send --seller`: a bid that they confirm counts for every reader, and any other fails.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { senderOfSeed, signMessage, VerifiedClient } from '../../../../src/client/index.ts'
import { genesisToJson } from '../../../../src/core/codec/index.ts'
import { readSenderKey } from '../../../../src/state/home/senders.ts'
import { connect } from '../../../../src/index.ts'
import {
  type BidOptions,
  findAnnouncement,
  followRounds,
  openAuction,
  placeBid,
  verifyAuction,
} from '../../../../src/client/sealed/index.ts'
import { aMessage } from '../../../support/chain-builder.ts'
import { diseq, Operators } from '../../../support/operators.ts'
import { powerChange } from '../../../support/power-change.ts'
import { World } from './world.ts'

const keyOf = (seed: number) => senderOfSeed(new Uint8Array(32).fill(seed))
const [seller, alice, mallory] = [keyOf(1), keyOf(2), keyOf(3)]
const opensAt = Date.parse('2130-03-01T12:00:00.250Z')

/** A chain whose last block has the announcement. Each write becomes final at once, after `beforeBid`. */
async function announced(bidders: string, deadline = opensAt, earlier?: World) {
  const world = earlier ?? (await World.make())
  const data = Buffer.from(`auction deadline ${new Date(deadline).toISOString()}\n${bidders}`)
  const message = { namespace: 'lot', data, timestamp: 0, expiresAt: 4_096 }
  const { trust, nodes, fetch: served = assert.fail } = world.reader()
  await world.block(await signMessage({ trust, sender: seller, message }))
  const auction = {
    world,
    writeCount: 0,
    beforeBid: async (): Promise<unknown> => undefined,
    fetch: (async (url, init) => {
      const isWrite = init?.method === 'POST' && String(url).includes('/messages?')
      if (isWrite) {
        auction.writeCount += 1
        await auction.beforeBid()
      }
      const reply = await served(url, init)
      if (isWrite) await world.block()
      return reply
    }) as typeof served,
    bid: (options: Partial<BidOptions> = {}) =>
      placeBid({
        ...{ trust, nodes, fetch: auction.fetch, namespace: 'lot', seller: seller.publicKey },
        ...{ sender: alice, data: '120', ...options },
      }),
  }
  return auction
}

test('text that UTF-8 cannot represent is not sent', async () => {
  const auction = await announced('anyone')
  await assert.rejects(auction.bid({ data: '120\ud800' }), /unpaired surrogate/)
  assert.equal(auction.writeCount, 0)
})

test('a confirmed bid is opened by readers, at the position that it reports', async () => {
  const { world, bid } = await announced('anyone')
  const [first, reused] = [await bid(), Buffer.from('95')]
  const second = bid({ sender: undefined, data: reused })
  reused.fill(0)
  const placed = [first, await second]
  world.timeMs = opensAt
  await world.block(aMessage('the deadline has passed'))
  const bids = await openAuction({ ...world.reader(), opensAt, from: 2 })
  assert.deepEqual(
    bids.map(({ id, height, index }) => ({ id, height, index, opensAt })),
    placed,
  )
  assert.deepEqual(
    bids.map((each) => [each.sender, each.verdict === 'opened' && Buffer.from(each.content).toString()]),
    [
      [alice.publicKey, '120'],
      [undefined, '95'],
    ],
  )
})

test('no reader ignores a list of bidders, or takes a promise for a yes', async () => {
  const { world, bid } = await announced(`${alice.publicKey} alice`)
  const terms = await findAnnouncement({ ...world.reader(), seller: seller.publicKey, from: 1 })
  for (const list of [terms, { sendersFile: 'bidders.txt' }]) {
    const options = { ...world.reader(), opensAt, ...list, from: 2 }
    const refusal = /^TypeError: (bidders|sendersFile): /
    await assert.rejects(openAuction(options), refusal)
    await assert.rejects(followRounds({ ...options, everyMs: 1_000 }).next(), refusal)
    assert.throws(() => verifyAuction({ ...options, proofs: [] }), refusal)
  }
  await bid()
  const senders = (async () => false) as never
  await assert.rejects(openAuction({ ...world.reader(), opensAt, from: 2, senders }), /got a promise/)
})

test('a bid that the auction would ignore is not sent', async () => {
  const listed = `${alice.publicKey} alice`
  const rows: [string, Partial<BidOptions>, string, number?][] = [
    [listed, { sender: undefined }, 'not-signed'],
    [listed, { sender: mallory }, 'unlisted'],
    [`version 2\n${listed} to=1`, {}, 'unlisted'],
    [`version 2\n${listed} from=3`, {}, 'unlisted'],
    [listed, { seller: mallory.publicKey }, 'no-announcement'],
    [listed, { from: 2 }, 'no-announcement'],
    [listed, {}, 'late', Date.now() - 1],
  ]
  for (const [bidders, options, code, deadline] of rows) {
    const auction = await announced(bidders, deadline)
    await assert.rejects(auction.bid(options), { name: 'BidError', code, id: undefined })
    assert.equal(auction.writeCount, 0)
  }
})

test('a bid that becomes final without counting is an error', async () => {
  const rows: Record<string, (world: World) => Promise<unknown>> = {
    late: async (world) => (world.timeMs = opensAt),
    unlisted: (world) => world.block(aMessage('the last block of her key')),
    'other-validators': async (world) => {
      await world.block(powerChange(world.chain.builder, [2, 1, 1, 1]))
      await world.block(aMessage('the last block of the old set'))
    },
  }
  for (const [code, happen] of Object.entries(rows)) {
    const auction = await announced(`version 2\n${alice.publicKey} alice to=${code === 'unlisted' ? 2 : 9}`)
    auction.beforeBid = () => happen(auction.world)
    await assert.rejects(auction.bid(), { name: 'BidError', code, id: /^[\da-f]{64}$/ })
  }
})

test("a connection's wait fails for a sealed message that does not count", async () => {
  const rows: [RegExp | undefined, (world: World) => Promise<unknown>][] = [
    [undefined, async (world) => (world.timeMs = opensAt - 1)],
    [/after its deadline/, async (world) => (world.timeMs = opensAt)],
    [
      /sealed for another validator set/,
      async (world) => {
        await world.block(powerChange(world.chain.builder, [2, 1, 1, 1]))
        await world.block(aMessage('the last block of the old set'))
      },
    ],
  ]
  for (const [cause, happen] of rows)
    for (const hasGenesis of [true, false]) {
      const { world } = await announced('anyone')
      const { fetch: served = assert.fail } = world.reader()
      const fetch: typeof served = async (url, init) => {
        const reply = await served(url, init)
        if (world.node.waiting.length === 0) return reply
        await world.block()
        world.node.finalise()
        return reply
      }
      const trusted = hasGenesis ? { trust: world.chain.trust } : {}
      await using client = await connect({ nodes: 'http://node', fetch, repeatsAreRetries: true, ...trusted })
      const bid = await world.bid('120', { opensAt, ...(hasGenesis && { sender: alice }) })
      const messages = [{ namespace: 'lot', data: 'plain', timestamp: 1 }, bid]
      await happen(world)
      // The node counts its own blocks.
      for (const _ of world.blocks) world.node.finalise()
      const waits: [number, () => Promise<unknown>][] = [
        [1, () => client.send(messages, { wait: 'final' })],
        [1, () => client.sendMany(messages, { wait: 'final' })],
        [0, async () => client.wait((await client.send(bid)).id)],
      ]
      for (const [index, wait] of waits)
        if (cause === undefined) await wait()
        else await assert.rejects(wait(), { code: 'not-placed', message: cause, index })
    }
})

test('a bid whose fate is unknown is told apart from one that no node has stored', async () => {
  const { world, bid } = await announced('anyone')
  const { fetch = assert.fail } = world.reader()
  await assert.rejects(bid({ fetch, waitTimeoutMs: 0 }), { code: 'unconfirmed', id: /^[\da-f]{64}$/ })
  world.node.refusal = { kind: 'refused', code: 'forbidden', reason: 'read only' }
  await assert.rejects(bid({ fetch }), { name: 'ClientError', mayBecomeFinal: false })
})

async function commandFor(t: TestContext, earlier?: World) {
  const files = new Operators(t)
  const [bob, dave] = [files.path('bob.key'), files.path('dave.key')]
  for (const path of [bob, dave]) await diseq(['sender-key', path])
  const auction = await announced(`${readSenderKey(bob).publicKey} bob`, opensAt, earlier)
  const { world } = auction
  t.mock.method(globalThis, 'fetch', (url, init) => auction.fetch(url, init))
  // The fake node does not know its chain's messages. Each bid is alone in the latest block.
  world.node.messageStates = async (ids) =>
    ids.map(() => ({ state: 'final', height: world.blocks.length, index: 0 }))
  const genesis = files.file('genesis.json', genesisToJson(world.chain.builder.genesis))
  const flags = ['--node', 'http://node', '--genesis', genesis, '--namespace', 'lot']
  const send = (...args: string[]) => diseq(['send', ...flags, '--seller', seller.publicKey, ...args, '135'])
  return { auction, bob, dave, flags, send }
}

test('send --seller sends nothing that the announced auction would ignore', async (t) => {
  const { auction, bob, dave, send } = await commandFor(t)
  const rows: [string[], RegExp][] = [
    [['--sign', bob, '--opens-at', '2130-03-01T12:00:00Z'], /is not the announced deadline/],
    [[], /must be signed \(--sign\); nothing was sent/],
    [['--sign', dave], /does not list the key [\da-f]{64}; nothing was sent/],
    [['--sign', bob, '--from', '2'], /no valid announcement .* from block 2 on/],
  ]
  for (const [args, cause] of rows) {
    const { code, err } = await send(...args)
    assert.match(err, cause)
    assert.deepEqual([code, auction.writeCount], [1, 0])
  }
})

test('among three validators, a bid is sent only if its bidder accepts the risk, and then opens', async (t) => {
  const { auction, bob, send } = await commandFor(t, await World.make({ powers: [1, 1, 1] }))
  const refused = await send('--sign', bob)
  assert.match(refused.err, /cannot seal: one of this network's 3 validators .*--allow-early-opening/)
  const sender = readSenderKey(bob)
  await assert.rejects(auction.bid({ sender }), /^RangeError: .*allowEarlyOpening/)
  assert.deepEqual([refused.code, auction.writeCount], [2, 0])
  assert.equal((await send('--sign', bob, '--allow-early-opening')).code, 0)
  await auction.bid({ sender, allowEarlyOpening: true })
  const { world } = auction
  world.timeMs = opensAt
  await world.block(aMessage('the deadline has passed'))
  const bids = await openAuction({ ...world.reader(), opensAt, from: 2 })
  assert.deepEqual(
    bids.map(({ verdict }) => verdict),
    ['opened', 'opened'],
  )
})

test('send --seller exits with 0 only for a bid that counts', async (t) => {
  const { auction, bob, send } = await commandFor(t)
  const counted = await send('--sign', bob, '--json')
  assert.deepEqual([counted.code, JSON.parse(counted.out).placement], [0, 'placed'], counted.err)
  const repeated = await send('--sign', bob)
  assert.match(repeated.err, /this key has bid already, .* pass --unique/)
  assert.deepEqual([repeated.code, auction.writeCount], [1, 1])
  auction.beforeBid = async () => (auction.world.timeMs = opensAt)
  const late = await send('--sign', bob, '--json', '--unique')
  assert.deepEqual([late.code, JSON.parse(late.out).placement], [1, 'late'], late.err)
})

test('send --opens-at sends nothing that an announced auction would ignore, and no second bid', async (t) => {
  const { auction, bob, dave, flags } = await commandFor(t)
  const send = (time: number, ...args: string[]) =>
    diseq(['send', ...flags, '--opens-at', new Date(time).toISOString(), '--wait', ...args, '135'])
  const rows: [number, string[], number, RegExp][] = [
    [opensAt + 1, ['--sign', bob], 0, /block 1 announces the deadline 2130-03-01T12:00:00.250Z .* --seller/],
    [opensAt, ['--sign', dave], 0, /does not list the key/],
    [opensAt, ['--sign', bob], 1, /^$/],
    [opensAt, ['--sign', bob], 1, /this key has bid already/],
    [opensAt + 1, ['--sign', bob, '--from', '2'], 2, /^$/],
  ]
  for (const [time, args, writeCount, says] of rows) {
    const { code, err } = await send(time, ...args)
    assert.match(err, says)
    assert.deepEqual([code, auction.writeCount], [err === '' ? 0 : 1, writeCount])
  }
})

test('a signed bid that is repeated while it is pending is the same message, also a block later', async (t) => {
  const { auction, bob, flags } = await commandFor(t)
  const { world } = auction
  auction.fetch = world.reader().fetch ?? assert.fail()
  const terms = [...flags, '--opens-at', new Date(opensAt).toISOString(), '--sign', bob]
  const idsOf = async (...args: string[]) => {
    const { code, out, err } = await diseq(['send', ...terms, ...args])
    assert.equal(code, 0, err)
    world.node.waiting.length = 0
    return out.trim().split('\n')
  }
  const first = await idsOf('135', '135')
  await world.block(aMessage('another message'))
  assert.deepEqual(await idsOf('135', '135'), first)
  assert.equal(new Set([...first, ...(await idsOf('136')), ...(await idsOf('--unique', '135'))]).size, 4)
})

test('send --seller prints what the proof shows, and takes no claim of the node for a result', async (t) => {
  const { auction, bob, send } = await commandFor(t)
  const { world } = auction
  world.node.messageStates = async (ids) => ids.map(() => ({ state: 'final', height: 1, index: 77 }))
  const { code, out } = await send('--sign', bob, '--unique')
  assert.deepEqual([code, out.slice(65)], [0, `${world.blocks.length} 0\n`])
  world.node.messageStates = async (ids) => ids.map(() => ({ state: 'expired' }))
  const rejected = await send('--sign', bob, '--unique')
  assert.deepEqual([rejected.code, rejected.out.trim()], [1, ''])
  assert.match(rejected.err, /outcome is unknown.*diseq proof ID": [\da-f]{64}/)
})

test('send --seller fails if its node drops the bid, and claims an unknown state or the id of another bid', async (t) => {
  const { auction, bob, send } = await commandFor(t)
  const other = (await send('--sign', bob)).out.slice(0, 64)
  const { fetch: served = assert.fail } = auction.world.reader()
  auction.fetch = served
  auction.world.node.messageStates = async (ids) => ids.map(() => ({ state: '2 0' as 'final' }))
  const unknown = await send('--sign', bob, '--unique')
  const id = other.toUpperCase()
  auction.fetch = async (url, init) =>
    init?.method === 'POST'
      ? Response.json({ ids: [id], messages: [{ id, state: 'final', height: 2, index: 0 }] })
      : served(String(url).replace(id, other), init)
  for (const { code, out, err } of [unknown, await send('--sign', bob, '--unique')]) {
    assert.match(out, /^([\da-f]{64})?\n$/, 'no position is printed')
    assert(code === 1 && !out.includes(other), out)
    assert.match(
      err,
      /did not answer for the messages|acknowledged other messages|no node proves that message/,
    )
  }
})

test("a bid is not sealed for a set that is older than the announcement's", async (t) => {
  const world = await World.make()
  await world.block(aMessage('a change needs an earlier block'))
  await world.block(powerChange(world.chain.builder, [2, 2, 2, 1]))
  await world.block(aMessage('the last block of the old set'))
  const { auction, bob, send } = await commandFor(t, world)
  const served = auction.fetch
  /** Proves the change to the search for the announcement, and hides it afterwards. */
  const hideChange = () => {
    let askedCount = 0
    auction.fetch = async (url, init) =>
      String(url).includes('/sets') && askedCount++ > 0
        ? Response.json({}, { status: 404 })
        : served(url, init)
  }
  hideChange()
  await assert.rejects(auction.bid({ sender: readSenderKey(bob), waitTimeoutMs: 0 }), { code: 'bad-proof' })
  hideChange()
  assert.equal((await send('--sign', bob)).code, 1)
  assert.equal(auction.writeCount, 0)
  auction.fetch = served
  assert.equal((await send('--sign', bob)).code, 0)
})

test('nothing is sealed for former validators because no node has reported its changes', async (t) => {
  const world = await World.make()
  await world.block(aMessage('a change needs an earlier block'))
  await world.block(powerChange(world.chain.builder, [2, 1, 1, 1]))
  await world.block(aMessage('the last block of the old set'))
  const { auction, flags } = await commandFor(t, world)
  const served = auction.fetch
  for (const status of [200, 500, 502]) {
    auction.fetch = async (url, init) =>
      String(url).includes('/sets') ? Response.json({}, { status }) : served(url, init)
    const { code } = await diseq(['send', ...flags, '--opens-at', new Date(opensAt).toISOString(), '135'])
    assert.deepEqual([code, auction.writeCount], [1, 0], `${status}`)
  }
})

test('updateTrust waits for a node that restarts', async () => {
  const world = await World.make()
  await world.block(aMessage('a change needs an earlier block'))
  const { trust, nodes, fetch: served = assert.fail } = world.reader()
  let failuresLeft = 0
  const fetch: typeof served = async (url, init) =>
    failuresLeft-- > 0 ? new Response('', { status: 502 }) : served(url, init)
  const client = new VerifiedClient({ trust, nodes, fetch, sleep: async () => undefined })
  await client.updateTrust()
  await world.block(powerChange(world.chain.builder, [2, 1, 1, 1]))
  await world.block(aMessage('the last block of the old set'))
  failuresLeft = 3
  assert.equal((await client.updateTrust()).sets.at(-1)?.set.number, 1)
})

test('send --seller names the bid if its node fails before the proof', async (t) => {
  const { auction, bob, send } = await commandFor(t)
  const served = auction.fetch
  auction.fetch = async (url, init) =>
    /messages\/\w+\/proof/.test(String(url)) ? new Response('', { status: 500 }) : served(url, init)
  const { code, err } = await send('--sign', bob)
  assert.equal(code, 1)
  assert.match(err, /message [\da-f]{64} may count/)
})

test('plain send --wait fails for a state that it does not know', async (t) => {
  const { auction } = await commandFor(t)
  auction.world.node.messageStates = async (ids) => ids.map(() => ({ state: '2 0' as 'final' }))
  const { code, err } = await diseq(['send', '--node', 'http://node', '--wait', '135'])
  assert.equal(code, 1)
  assert.match(err, /did not answer for the messages/)
})
