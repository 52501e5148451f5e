// Auctions as readers see them, against bidders who cheat.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { only } from '../../../../src/client/transport/option-names.ts'
import { clientOptionNames } from '../../../../src/client/transport/options.ts'
import { senderOfSeed, VerifiedClient } from '../../../../src/client/index.ts'
import { encodeAnswer, encodeCall, messageIdOf } from '../../../../src/core/codec/index.ts'
import { sha256 } from '../../../../src/core/crypto/native/index.ts'
import { deriveOpeningKey } from '../../../../src/node/process/signing/opening-key.ts'
import type { NamespaceBlock } from '../../../../src/proofs/index.ts'
import { Auctions } from '../../../../src/client/sealed/auctions.ts'
import {
  type Bid,
  followRounds,
  openAuction,
  PendingError,
  verifyAuction,
} from '../../../../src/client/sealed/index.ts'
import type { BlockId, Message } from '../../../../src/core/types/index.ts'
import { aMessage } from '../../../support/chain-builder.ts'
import { fetchOf } from '../../../support/chain-node.ts'
import { powerChange } from '../../../support/power-change.ts'
import { spanProofOf } from '../../../support/proven-chain.ts'
import { blockIdAt } from '../../../support/set-changes.ts'
import { callFor, deadline, World } from './world.ts'

const alice = senderOfSeed(new Uint8Array(32).fill(1))
const mallory = senderOfSeed(new Uint8Array(32).fill(2))
const terms = { opensAt: deadline, from: 1 }
const texts = (bids: readonly Bid[]) =>
  bids.map((bid) => (bid.verdict === 'opened' ? Buffer.from(bid.content).toString() : bid.verdict))

/** Every failure is a wrong result. */
async function open(world: World, options: object = {}): Promise<string[]> {
  world.timeMs = Math.max(world.timeMs, deadline)
  return openAuction({ ...world.reader(), ...terms, ...options }).then(texts, (error: Error) => [
    error.message,
  ])
}

test('bids open with one validator down, and a later reader gets the same without sending, also offline', async () => {
  const world = await World.make()
  world.down.add(3)
  const wrong = await world.bid('200', {
    bend: (sealed) => ({ ...sealed, points: sealed.points.toReversed() }),
  })
  await world.block(await world.bid('120'), wrong)
  await world.block(await world.bid('95'))
  assert.deepEqual(await open(world), ['120', 'invalid', '95'])
  assert.deepEqual([world.blocks.length, world.count('call'), world.count('answer')], [4, 3, 9])
  assert.deepEqual(await open(world), ['120', 'invalid', '95'])
  assert.deepEqual(await open(world, { from: 2 }), ['95'])
  assert.equal(world.count('call'), 3)

  const proofOf = (from: number, count: number) => world.chain.maker.namespace('lot', { from, count })
  const offline = async (...proofs: Promise<unknown>[]) =>
    texts(
      verifyAuction({
        ...terms,
        trust: world.chain.trust,
        namespace: 'lot',
        proofs: await Promise.all(proofs),
      }),
    )
  assert.deepEqual(await offline(proofOf(1, 2), proofOf(3, 2)), ['120', 'invalid', '95'])
  await assert.rejects(offline(proofOf(1, 1), proofOf(3, 2)), /proofs\[1\]: other-range/)
  await assert.rejects(offline(proofOf(1, 3)), PendingError)
})

test('a later reader neither calls nor times out while short pages bring it old blocks', async () => {
  const world = await World.make({ validatorCount: 1 })
  await world.block(await world.bid('120'))
  for (const text of ['a', 'b', 'c', 'd']) await world.block(aMessage(text, { namespace: 'lot' }))
  assert.deepEqual(await open(world), ['120'])
  // A node cuts a proof short if its messages are large.
  const { fetch = assert.fail } = world.reader()
  const short = (url: string, init: RequestInit) => fetch(url.replace(/limit=\d+/, 'limit=1'), init)
  const calls = world.count('call')
  assert.deepEqual(await open(world, { fetch: short, waitTimeoutMs: 1_000 }), ['120'])
  assert.equal(world.count('call'), calls)
})

test('plain, late and other sealed messages are no bids', async () => {
  const world = await World.make()
  const bid = await world.bid('120')
  const others = [
    await world.bid('later', { opensAt: deadline + 1 }),
    await world.bid('earlier', { opensAt: deadline - 1 }),
  ]
  await world.block(bid, { ...bid, timestamp: 1 }, aMessage('121', { namespace: 'lot' }), ...others)
  world.timeMs = deadline
  await world.block(await world.bid('122'))
  assert.deepEqual(await open(world), ['120'])
})

test('with a list of senders only their validly signed bids count', async () => {
  const world = await World.make()
  const distant = await world.bid('replayable', { sender: alice, expiresAt: 8_193 })
  await world.block(
    await world.bid('120', { sender: alice }),
    await world.bid('130', { sender: mallory }),
    await world.bid('140'),
    distant,
  )
  assert.deepEqual(await open(world, { senders: (key: string) => key === alice.publicKey }), ['120'])
  const bids = await openAuction({ ...world.reader(), ...terms })
  assert.deepEqual(
    bids.map(({ sender }) => sender),
    [alice.publicKey, mallory.publicKey, undefined, undefined],
  )
})

test('an auction without bids ends on an idle chain', async () => {
  const world = await World.make()
  assert.deepEqual(await open(world), [])
  assert.equal(world.blocks.length, 1)
})

test('a bidder cannot bury the calls or answers for its bid by sending them ahead', async () => {
  const world = await World.make()
  const bid = await world.bid('95')
  const { keys, genesis } = world.chain.builder
  const answers: Message[] = []
  for (const [validator, { votingSeed }] of keys.entries()) {
    const [reply] = await deriveOpeningKey(
      votingSeed,
      genesis.hash,
      () => true,
    )([{ call: encodeCall(bid), first: validator + 1, count: 1 }])
    for (const blockId of [blockIdAt(1), '00'.repeat(32) as BlockId]) {
      const data = encodeAnswer({
        ...(reply ?? assert.fail()),
        id: messageIdOf(bid, sha256),
        blockId,
        validator,
      })
      answers.push({ namespace: 'lot', timestamp: 0, data })
    }
  }
  await world.block(...answers)
  await world.block(bid, ...[0, 1, 2, 3].map((timestamp) => callFor(bid, { timestamp })))
  assert.deepEqual(await open(world), ['95'])
})

test('a reader whose clock is ahead calls again with backoff, and soon after block time has caught up', async () => {
  const world = await World.make()
  await world.block(await world.bid('120'))
  let pauses = 0
  const reader = world.reader(() => {
    if (++pauses === 4) world.timeMs = deadline
  })
  assert.deepEqual(texts(await openAuction({ ...reader, ...terms, waitTimeoutMs: 4_900 })), ['120'])
  assert.equal(world.count('call'), 3)
})

test('bids stay pending without enough validators, and open whenever these are back', async () => {
  const world = await World.make()
  await world.block(await world.bid('120'))
  for (const validator of [0, 2, 3]) world.down.add(validator)
  assert.deepEqual(await open(world), ['1 of 1 bids are still sealed: no answer from v0, v2, v3'])
  assert.equal(world.count('call'), 3)
  world.timeMs += 30 * 86_400_000
  world.down.delete(2)
  assert.deepEqual(await open(world), ['120'])
})

test('each bid is opened by its own validator set, and one that meets a new set does not count', async () => {
  const world = await World.make()
  const [early, overtaken] = [await world.bid('old set'), await world.bid('overtaken')]
  await world.block(early)
  await world.block(powerChange(world.chain.builder, [2, 1, 1, 0]))
  await world.block(aMessage('last block of the old set'))
  const client = new VerifiedClient(only(world.reader(), clientOptionNames))
  assert.equal((await client.updateTrust()).sets.at(-1)?.set.number, 1)
  await world.block(overtaken, await world.bid('new set'))
  // The old set needs the validator that has left.
  for (const validator of [1, 2]) world.down.add(validator)
  assert.deepEqual(await open(world), ['old set', 'new set'])
})

test('a bid that is replayed in a later era counts once', async () => {
  const world = await World.make()
  const message = await world.bid('yes')
  await world.block(message)
  const { header } = world.blocks[0]?.final.block ?? assert.fail()
  const messages = [{ index: 0, id: messageIdOf(message, sha256), message }] as NamespaceBlock['messages']
  const auctions = new Auctions({ counts: () => true }, 0)
  for (const height of [1, 20_000])
    auctions.add(world.chain.trust, { height, time: header.time, messages }, 0)
  assert.deepEqual(
    auctions.first?.bids.map(({ height }) => height),
    [1],
  )
})

test('rounds follow each other with every block read once, and readers that start apart agree', async () => {
  const world = await World.make()
  const roundAt = (round: number) => ({ opensAt: deadline + 1_000 * round })
  await world.block(await world.bid('sent too far ahead', roundAt(4)))
  for (let block = 0; block < 20; block++) await world.block(aMessage(`long ago ${block}`))
  world.timeMs = deadline - 500
  await world.block(
    await world.bid('a', roundAt(0)),
    await world.bid('c', roundAt(1)),
    await world.bid('off the grid', roundAt(0.5)),
  )
  await world.block(await world.bid('b', roundAt(0)))
  const skipped: string[] = []
  const follow = async (
    after: number,
    onRound: (opensAt: number) => Promise<void> = async () => undefined,
  ) => {
    const rounds: string[] = []
    skipped.length = 0
    const reader = world.reader(() => (world.timeMs += 250))
    for await (const { opensAt, bids } of followRounds({
      ...reader,
      everyMs: 1_000,
      windowMs: 5_000,
      onSkip: ({ reason }) => skipped.push(reason),
      after,
      waitTimeoutMs: Infinity,
    })) {
      rounds.push(`${(opensAt - deadline) / 1_000}: ${texts(bids)}`)
      if (opensAt === roundAt(4).opensAt) break
      await onRound(opensAt)
    }
    return rounds
  }
  const live = await follow(deadline - 1_000, async (opensAt) => {
    if (opensAt === deadline) await world.block(await world.bid('d', roundAt(4)))
  })
  assert.deepEqual(live, ['0: a,b', '1: c', '4: d'])
  const starts = world.requests.flatMap((url) => /namespace.*from=(\d+)/.exec(url)?.[1] ?? []).map(Number)
  assert.deepEqual(
    starts,
    starts.toSorted((a, b) => a - b),
  )
  assert((starts[0] ?? 0) > 15)
  assert.deepEqual(await follow(deadline), live.slice(1))
  assert.deepEqual(skipped, ['other-deadline'])
  assert.deepEqual(await follow(deadline - 59_000), live)
  assert.deepEqual(skipped, ['too-early', 'other-deadline'])
})

test('a reader survives the outage of its node, and stops at its signal', async () => {
  const world = await World.make()
  await world.block(await world.bid('120'))
  world.timeMs = deadline
  let pauses = 0
  const reader = world.reader(() => pauses++)
  const flaky: typeof fetch = (...request) =>
    pauses === 1 || pauses === 2 ? Promise.reject(new Error('down')) : (reader.fetch ?? fetch)(...request)
  const failures: string[] = []
  const noting = { ...reader, ...terms, onFailure: ({ code }: { code: string }) => failures.push(code) }
  assert.deepEqual(texts(await openAuction({ ...noting, fetch: flaky })), ['120'])
  assert.deepEqual(failures.splice(0), ['unreachable', 'unreachable'])
  // A failure that ends the reader is reported only once, as its error.
  await assert.rejects(openAuction({ ...noting, fetch: fetchOf({}) }), { code: 'unreachable' })
  assert.deepEqual(failures, [])
  await assert.rejects(
    openAuction({ ...reader, ...terms, signal: AbortSignal.abort(new Error('enough')) }),
    /enough/,
  )
  await assert.rejects(openAuction({ ...reader, ...terms, from: 100 }), /block 99 is not final/)
})

test('an auction verifies offline from span proofs, which must be consecutive and reach its end', async () => {
  const world = await World.make({ validatorCount: 1, rules: { protocol: 4 } })
  for (let height = 1; height <= 70; height++)
    await world.block(height % 25 === 0 ? await world.bid(`${height}`) : aMessage(`${height}`))
  assert.deepEqual(await open(world), ['25', '50'])
  const spans = (from: number, to: number, namespace = 'lot') =>
    spanProofOf(world.chain, namespace, { from, to })
  const offline = (proofs: unknown[], namespace = 'lot') =>
    texts(verifyAuction({ ...terms, trust: world.chain.trust, namespace, proofs }))
  const [start, rest] = [await spans(1, 40), await spans(41, 72)]
  assert.deepEqual(offline([JSON.stringify(start), rest]), ['25', '50'])
  assert.deepEqual(offline([await world.chain.maker.namespace('lot', { from: 1, count: 40 }), rest]), [
    '25',
    '50',
  ])
  assert.throws(() => offline([rest]), /proofs\[0\]: other-range/)
  assert.throws(() => offline([start]), /still sealed: the proofs end too early/)
  const empty = await spans(1, 72, 'empty')
  assert.deepEqual(offline([empty], 'empty'), [])
  assert.throws(() => offline([empty]), /other-namespace/)
})

test('a reader whose call is refused, or whose node is gone, blames no validator', async () => {
  const world = await World.make()
  const bid = await world.bid('120')
  await world.block(bid)
  world.timeMs = deadline
  const { fetch: served = assert.fail } = world.reader()
  const readOnly: typeof fetch = async (url, init) =>
    init?.method === 'POST' ? new Response('read only', { status: 403 }) : served(url, init)
  await assert.rejects(openAuction({ ...world.reader(), ...terms, fetch: readOnly }), {
    message: /still sealed: this reader's call failed: .*403/,
    validators: [],
  })
  let isGone = false
  const gone: typeof fetch = (...request) =>
    isGone ? Promise.reject(new Error('down')) : readOnly(...request)
  await assert.rejects(openAuction({ ...world.reader(() => (isGone = true)), ...terms, fetch: gone }), {
    message: /still sealed: this reader gets no further blocks/,
    validators: [],
  })
  world.node.waiting.push(callFor(bid))
  assert.deepEqual(await open(world, { fetch: readOnly }), ['120'], "another reader's call opens the bid")
})

test('a round that needs former validators names them, and with onPending holds back no later round', async () => {
  const world = await World.make()
  await world.block(await world.bid('old set'))
  await world.block(powerChange(world.chain.builder, [1, 0, 0, 0]))
  await world.block(aMessage('last block of the old set'))
  await world.block(await world.bid('new set', { opensAt: deadline + 1_000 }))
  for (const validator of [1, 2, 3]) world.down.add(validator)
  world.timeMs = deadline + 1_000
  const options = { ...world.reader(), everyMs: 1_000, windowMs: 100_000, after: deadline - 1 }
  await assert.rejects(followRounds(options).next(), /v1, v2, v3 left the validator set, .* allowlist/)
  const skipped: number[] = []
  const rounds = followRounds({ ...options, onPending: ({ round }) => skipped.push(round.opensAt) })
  assert.deepEqual([texts((await rounds.next()).value.bids), skipped], [['new set'], [deadline]])
})

test('a program that is slow with one round does not lose the next, which has opened meanwhile', async () => {
  const world = await World.make({ validatorCount: 1 })
  const first = await world.bid('first')
  await world.block(first, await world.bid('second', { opensAt: deadline + 1_000 }))
  // The reader is not catching up: these blocks are newer than its start.
  world.timeMs = Date.now() + 60_000
  await world.block(callFor(first))
  const reader = world.reader()
  const { sleep = assert.fail, waitTimeoutMs = 0 } = reader
  const options = { ...reader, everyMs: 1_000, windowMs: 100_000, after: deadline - 1 }
  const rounds = followRounds({ ...options, onPending: assert.ifError })
  assert.deepEqual(texts((await rounds.next()).value.bids), ['first'])
  await sleep(waitTimeoutMs)
  assert.deepEqual(texts((await rounds.next()).value.bids), ['second'])
})
