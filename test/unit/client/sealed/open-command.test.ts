// `diseq open` on a chain whose bids are already opened: where its terms come from, and what it says it skipped.
import assert from 'node:assert/strict'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { type TestContext, test } from 'node:test'
import { type MessageSender, senderOfSeed, signMessage } from '../../../../src/client/index.ts'
import { genesisToJson } from '../../../../src/core/codec/index.ts'
import { openAuction } from '../../../../src/client/sealed/index.ts'
import { aMessage } from '../../../support/chain-builder.ts'
import { diseq, Operators } from '../../../support/operators.ts'
import { deadline, World } from './world.ts'

const keyOf = (seed: number) => senderOfSeed(new Uint8Array(32).fill(seed))
const [seller, alice, bob, mallory] = [keyOf(1), keyOf(2), keyOf(3), keyOf(4)]
const iso = (time: number) => new Date(time).toISOString()

/** Has the validators open all bids, and returns a function that runs the command against that chain. */
async function opened(t: TestContext, world: World) {
  world.timeMs = Math.max(world.timeMs, deadline)
  const reader = world.reader()
  await openAuction({ ...reader, opensAt: deadline, from: 1 })
  const server = createServer(async (request, response) => {
    const reply = await (reader.fetch ?? assert.fail)(`http://node${request.url}`, {})
    response.writeHead(reply.status, Object.fromEntries(reply.headers)).end(await reply.text())
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  t.after(() => server.close())
  const genesis = new Operators(t).file('genesis.json', genesisToJson(world.chain.builder.genesis))
  const node = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  return async (...args: string[]) => {
    const result = await diseq(['open', '--node', node, '--genesis', genesis, '--namespace', 'lot', ...args])
    return { ...result, out: result.out.replace(/^\d+\/\d+ +/gm, ''), err: result.err.split('\n') }
  }
}

function signed(world: World, sender: MessageSender, text: string) {
  const message = { namespace: 'lot', data: Buffer.from(text), timestamp: 0, expiresAt: 4_096 }
  return signMessage({ trust: world.chain.trust, sender, message })
}

test('open counts what it skips, by reason, and names the deadline that it nearly matched', async (t) => {
  const world = await World.make({ validatorCount: 1 })
  const bid = await world.bid('120', { sender: alice })
  await world.block(
    bid,
    { ...bid, timestamp: 1 },
    await world.bid('130', { sender: bob }),
    await world.bid('140', { sender: mallory }),
    await world.bid('150'),
    await world.bid('160', { sender: alice, expiresAt: 8_193 }),
    await world.bid('170', { sender: alice, opensAt: Number.MAX_SAFE_INTEGER }),
    aMessage('180', { namespace: 'lot' }),
  )
  world.timeMs = deadline
  await world.block(await world.bid('190', { sender: alice }))
  const open = await opened(t, world)
  const list = new Operators(t).file(
    'list',
    `version 2\n${alice.publicKey} alice\n${bob.publicKey} bob from=2`,
  )
  assert.deepEqual(await open('--from', '1', '--opens-at', iso(deadline), '--senders', list), {
    code: 0,
    out: 'alice  "120"\n',
    err: [
      'The auction has 1 bid under these terms.',
      'Skipped 8 messages: 1 unsigned, 1 with a bad expiry, 1 with a bad signature, 1 from an unlisted key, ' +
        '1 from a key that is not valid at that height, 1 not sealed, ' +
        '1 sealed for another deadline (nearest: 9007199254740991 ms), 1 too late.',
    ],
  })
  assert.deepEqual((await open('--from', '1', '--opens-at', iso(deadline - 1_000))).err, [
    `No bid counts for the deadline ${iso(deadline - 1_000)}.`,
    `Skipped 9 messages: 1 not sealed, 8 sealed for another deadline (nearest: ${iso(deadline)}).`,
  ])
})

test('open takes the terms from the first valid announcement of the seller', async (t) => {
  const world = await World.make({ validatorCount: 1 })
  const terms = (list: string) => `auction deadline ${iso(deadline)}\r\n${list}\r\n`
  const [both, onlyBob] = [
    terms(`${alice.publicKey} alice\r\n${bob.publicKey} bob`),
    terms(`${bob.publicKey} bob`),
  ]
  await world.block(
    await signed(world, mallory, terms('anyone')),
    { ...(await signed(world, seller, onlyBob)), timestamp: 1 },
    await signed(world, seller, terms('')),
    await signed(world, seller, terms('alice')),
  )
  await world.block(await signed(world, seller, `\ufeff${both}`), await world.bid('90', { sender: alice }))
  await world.block(await world.bid('120', { sender: alice }), await world.bid('110', { sender: bob }))
  await world.block(await signed(world, seller, onlyBob), await world.bid('130'))
  const open = await opened(t, world)
  assert.deepEqual(await open('--seller', seller.publicKey), {
    code: 0,
    out: 'alice  "120"\nbob  "110"\n',
    err: [
      'diseq: the announcement at 1/2 is malformed: it lists no sender; put a public key and a name on each line',
      'diseq: the announcement at 1/3 is malformed: line 2: expected a public key of 64 hex digits; comments start with #',
      `Announced in block 2: deadline ${iso(deadline)}, 2 bidder keys.`,
      'The auction has 2 bids under these terms.',
      'Skipped 5 messages: 1 unsigned, 1 not sealed, 2 with a malformed announcement, 1 sealed before the announcement was final.',
    ],
  })
  assert.equal(
    (await open('--seller', mallory.publicKey)).out.match(/"\d+"/g)?.join(),
    '"90","120","110","130"',
  )
  const none = await open('--seller', alice.publicKey)
  assert.deepEqual([none.code, none.out], [1, '\n'])
  assert.match(none.err.at(-1) ?? '', /no valid announcement in the namespace "lot" from block 1 on/)
})
