// Quotas and rights, and how a client's writes are charged.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  type AccountEntry,
  Accounts,
  type AccountsFile,
  loopholesOf,
  type Need,
} from '../../../../src/state/accounts/index.ts'
import { messageIdOf } from '../../../../src/core/codec/index.ts'
import { sha256 } from '../../../../src/core/crypto/native/index.ts'
import { chargeWrites } from '../../../../src/node/process/accounts/client-writes.ts'
import { WriteWatch } from '../../../../src/node/process/accounts/write-watch.ts'
import type { Message, PeerId } from '../../../../src/core/types/index.ts'
import { bearerOf, closed, tokenOf, tokensOf } from '../../../support/accounts.ts'
import { fc } from '../../../support/fast-check.ts'

const daySeconds = 86_400
/** Costs 4,000 bytes alone, and 1,000 more in a list. */
const aMessage = (timestamp: number, namespace = 'acme/a'): Message => ({
  namespace,
  timestamp,
  data: new Uint8Array(700 - namespace.length),
})

function aNode(terms: AccountEntry) {
  const clock = { ms: 0 }
  const accounts = new Accounts({ now: () => clock.ms, validatorCount: () => 4 })
  const replace = (entry: AccountEntry) =>
    accounts.replace({ ...closed, accounts: { acme: { ...tokensOf('acme'), ...entry } } })
  replace(terms)
  const head = { state: { height: 1, set: { eraBlocks: 0, firstEra: 0 } } }
  const heights = new Map<string, number>()
  const pool = { isFull: false, stored: [] as number[] }
  const ports: Parameters<typeof chargeWrites>[0] = {
    messageStates: async (ids) =>
      ids.map((id) =>
        heights.has(id) ? { state: 'final', height: heights.get(id) ?? 0, index: 0 } : { state: 'unknown' },
      ),
    submitMessages: async (messages) => {
      if (pool.isFull) return { kind: 'refused', code: 'pool-full', reason: 'full', stored: pool.stored }
      const ids = messages.map((message) => messageIdOf(message, sha256))
      const duplicates = [...ids.keys()].filter((at) => heights.has(ids[at]))
      for (const id of ids) heights.set(id, head.state.height)
      return { kind: 'accepted', ids, duplicates }
    },
  }
  const submit = chargeWrites(ports, accounts, head as never)
  const caller = accounts.callerOf(bearerOf('acme').authorization)
  const send = async (...messages: Message[]) => {
    const result = await submit(messages, { address: '', caller })
    return result.kind === 'accepted' ? 'accepted' : `${result.code} ${result.retryAfterSeconds ?? ''}`.trim()
  }
  return { accounts, clock, head, pool, caller, replace, send }
}

const messagesFrom = (first: number, count: number) =>
  Array.from({ length: count }, (_, at) => aMessage(first + at))

const small = { bytesPerDay: 100 * daySeconds, burstBytes: 8_000 }

test('a quota allows its burst, says when it allows more, and refills evenly', async () => {
  const { send, clock, head, caller } = aNode(small)
  const results = await Promise.all([1, 2, 3].map((at) => send(aMessage(at))))
  assert.deepEqual(results, ['accepted', 'accepted', 'over-quota 40'])
  head.state.height += 2
  clock.ms += 39_000
  assert.equal(await send(aMessage(3)), 'over-quota 1')
  clock.ms += 1_000
  assert.equal(await send(aMessage(3)), 'accepted')
  const refusals = { unauthorized: 0, forbidden: 0, 'over-quota': 2 }
  assert.deepEqual(caller.account?.usage, { bytes: 12_000, messages: 3, refusals })
})

test('duplicates and rejected writes are free, also in a later era', async () => {
  const { send, pool, head, caller } = aNode(small)
  pool.isFull = true
  assert.equal(await send(aMessage(1), aMessage(2)), 'pool-full')
  pool.isFull = false
  assert.equal(await send(aMessage(1)), 'accepted')
  assert.equal(await send(aMessage(1), aMessage(2)), 'accepted')
  assert.equal(await send(aMessage(1), aMessage(2)), 'accepted')
  assert.equal(caller.account?.usage.bytes, 8_000)
  head.state = { height: 100, set: { eraBlocks: 10, firstEra: 1 } }
  assert.equal(await send(aMessage(1)), 'accepted')
  assert.equal(await send(aMessage(3)), 'over-quota 40')
})

test('a rejected write pays for the messages that the node has stored', async () => {
  const { send, pool, caller } = aNode(small)
  Object.assign(pool, { isFull: true, stored: [0, 1] })
  assert.equal(await send(aMessage(1), aMessage(2), aMessage(3)), 'pool-full')
  assert.deepEqual([caller.account?.usage.bytes, caller.account?.usage.messages], [5_000, 2])
})

test('an account writes at most its quota, its burst and one write, however it sends and is reloaded', async () => {
  const step = fc.record({
    waitMs: fc.nat(60_000),
    counts: fc.array(fc.integer({ min: 1, max: 20 }), { maxLength: 4 }),
  })
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 20 }), async (steps) => {
      const { send, clock, caller, replace } = aNode(small)
      let made = 0
      for (const { waitMs, counts } of steps) {
        clock.ms += waitMs
        if (waitMs % 2 === 0) replace({ bytesPerDay: 0 })
        replace({ ...small, read: waitMs % 3 === 0 ? 'all' : 'none' })
        await Promise.all(
          counts.map((count) => send(...Array.from({ length: count }, () => aMessage(made++)))),
        )
        assert.ok((caller.account?.usage.bytes ?? 0) <= clock.ms / 10 + 23_000 + 1)
      }
    }),
    { numRuns: 30 },
  )
})

test('a higher quota applies at once, and a lower one leaves no debt', async () => {
  const { send, replace } = aNode({ bytesPerDay: 24 * 40_000 })
  assert.equal(await send(...Array.from({ length: 37 }, (_, at) => aMessage(at))), 'accepted')
  replace(small)
  assert.equal(await send(aMessage(50)), 'over-quota 40')
  replace({ ...small, burstBytes: 12_000 })
  assert.equal(await send(aMessage(50)), 'accepted')
})

test('an account pays for no more blocks than its writes can be in', async () => {
  const { send, head, caller } = aNode({})
  const blocksPaid = () =>
    ((caller.account?.usage.bytes ?? 0) - 1_000 * (caller.account?.usage.messages ?? 0)) / 3_000
  for (const message of messagesFrom(0, 200)) await send(message)
  assert.equal(blocksPaid(), 2)
  head.state.height += 1
  for (const message of messagesFrom(200, 10)) await send(message)
  assert.equal(blocksPaid(), 3)
  head.state.height += 100
  await send(aMessage(300))
  assert.equal(blocksPaid(), 4)
})

test("a write leaves a debt of at most a day's quota, unless it is a single message", async () => {
  const { send, clock, caller, replace } = aNode({ bytesPerDay: 100_000, burstBytes: 4_000 })
  assert.equal(await send(...messagesFrom(0, 102)), 'exceeds-quota')
  assert.equal(await send(...messagesFrom(0, 101)), 'accepted')
  assert.equal(caller.account?.balance.bytes, -100_000)
  assert.equal(await send(...messagesFrom(0, 102)), `over-quota ${1.04 * daySeconds}`, 'only one is new')
  replace({ bytesPerDay: 1_000, burstBytes: 4_000 })
  assert.equal(caller.account?.balance.bytes, -1_000, 'a lower quota does not prolong the debt')
  clock.ms += 6_000 * daySeconds
  assert.equal(await send({ ...aMessage(0), data: new Uint8Array(50_000) }), 'accepted')
})

test('neither small nor large writes starve the others, however often they retry', async () => {
  for (const sizes of [
    [1, 5],
    [1, 40],
    [1, 3, 40],
  ]) {
    const { send, clock, head } = aNode({ bytesPerDay: 1_000 * daySeconds, burstBytes: 20_000 })
    const writers = sizes.map((count) => ({ count, atMs: 0, acceptedCount: 0 }))
    let made = 0
    for (; clock.ms < 600_000; clock.ms += 1_000, head.state.height += 2)
      for (const writer of writers.filter(({ atMs }) => atMs <= clock.ms)) {
        const [result, seconds = 1] = (await send(...messagesFrom(made, writer.count))).split(' ')
        made += writer.count
        if (result === 'accepted') writer.acceptedCount += 1
        // The smallest polls, and the others do as they are told.
        if (writer.count > 1) writer.atMs = clock.ms + 1_000 * Number(seconds)
      }
    for (const { count, acceptedCount } of writers)
      assert.ok(acceptedCount >= 3, `of ${sizes}, ${acceptedCount} writes of ${count} were accepted`)
  }
})

test('a refused write takes nothing from the balance, and its savings return if it does not', async () => {
  const { send, clock, head } = aNode({ bytesPerDay: 1_000 * daySeconds, burstBytes: 20_000 })
  assert.equal(await send(...messagesFrom(0, 9)), 'accepted')
  assert.equal(await send(...messagesFrom(100, 17)), 'over-quota 12')
  assert.equal(await send(...messagesFrom(200, 5)), 'accepted')
  head.state.height += 2
  clock.ms += 12_000
  assert.equal(await send(...messagesFrom(300, 5)), 'over-quota 4', 'half of the refill is saved')
  clock.ms += 10_001
  assert.equal(await send(...messagesFrom(400, 16)), 'accepted')
})

test('an account writes only to its namespaces, even if the message is a duplicate', async () => {
  const { send, replace } = aNode({})
  assert.equal(await send(aMessage(1, 'bolt/a')), 'accepted')
  replace({ namespaces: ['acme/*', 'news'] })
  for (const name of ['acme/', 'acme/a/b', 'news', 'diseq/evidence'])
    assert.equal(await send(aMessage(1, name)), 'accepted', name)
  for (const name of ['bolt/a', 'acme', 'Acme/a', 'news/a', 'x/acme/a'])
    assert.equal(await send(aMessage(2), aMessage(1, name)), 'forbidden', name)
  replace({ namespaces: ['*'] })
  assert.equal(await send({ data: new Uint8Array(1), timestamp: 0 }), 'forbidden')
  replace({ tokens: [] })
  assert.equal(await send(aMessage(3)), 'unauthorized')
})

test('a token adds to the anonymous right to read, and an unknown token has no rights', () => {
  const needs: Need[] = [
    'write',
    'chain',
    { namespace: 'acme/a' },
    { prefix: 'acme/' },
    { namespace: 'news' },
    { prefix: 'news' },
    { prefix: 'acme' },
    { namespace: undefined },
    'all',
  ]
  const accounts = new Accounts()
  const rightsOf = (header?: string) =>
    needs.map((need) => Number(accounts.callerOf(header).allows(need))).join('')
  const { authorization } = bearerOf('acme')
  assert.equal(rightsOf(authorization), '111111111', 'a node without accounts ignores tokens')
  const acme = { ...tokensOf('acme'), namespaces: ['acme/*'], read: 'own' } as const
  const writer = { ...tokensOf('writer'), namespaces: ['acme/*'] }
  accounts.replace({
    anonymousClients: { bytesPerDay: 0, namespaces: ['news'], read: 'own' },
    accounts: { acme, writer },
  })
  for (const header of [
    authorization,
    `bearer  ${tokenOf('acme')} `,
    `Basic ${btoa(`any:${tokenOf('acme')}`)}`,
    `Basic ${btoa(`${tokenOf('acme')}:`)}`,
  ])
    assert.equal(rightsOf(header), '111110000')
  assert.equal(rightsOf(bearerOf('writer').authorization), '110010000')
  for (const header of [
    undefined,
    'Bearer of-a-rollup',
    `Basic ${btoa('anna:secret')}`,
    `Bearer ${acme.tokens[0]}`,
  ])
    assert.equal(rightsOf(header), '010010000')
  assert.equal(rightsOf(bearerOf('other').authorization), '000000000')
})

test('a node names each way around its accounts', () => {
  const acme = { namespaces: ['acme/*'], read: 'own' } as const
  const textOf = (file: AccountsFile, isPermissioned = true) =>
    loopholesOf(
      { ...closed, accounts: { acme }, ...file },
      { isPermissioned, isTrusted: (peer) => peer === 'listed' },
    ).join()
  assert.equal(textOf({}), '')
  assert.match(textOf({}, false), /^any peer can read/)
  assert.match(
    textOf({ anonymousClients: { bytesPerDay: 0, read: 'all' } }),
    /^clients without a token can read/,
  )
  assert.match(textOf({ anonymousClients: { namespaces: ['a*'] } }), /^clients without a token can write/)
  assert.match(textOf({ anonymousPeers: {} }, false), /peers can write to any namespace/)
  assert.match(textOf({ accounts: { bolt: { peers: ['listed' as PeerId] } } }), /has no limits/)
})

test('a follower stops accepting messages only in overdue namespaces, and if none became final for a minute with a quorum online', () => {
  const watch = new WriteWatch()
  const codeOf = (...namespaces: string[]) =>
    watch.refusalOf(namespaces.map((namespace) => ({ namespace, data: new Uint8Array(), timestamp: 0 })))
      ?.code
  const at = (seconds: number, isServed = true) => {
    const namespacesPendingFor = (ms: number) => new Set(1000 * seconds >= ms ? ['test'] : [])
    watch.check(1000 * seconds, { isServed, namespacesPendingFor })
    return [watch.warnings().length, codeOf('test')]
  }
  assert.deepEqual([at(0), at(59), at(60, false), at(61), at(120)], Array(5).fill([0, undefined]))
  assert.deepEqual(at(121), [1, 'no-validator'])
  assert.deepEqual([codeOf('orders'), codeOf('orders', 'test')], [undefined, 'pool-full'])
  watch.noteFinal(130_000, ['test'])
  assert.deepEqual(at(189), [1, undefined], 'a load above its quota')
  assert.deepEqual(at(190), [1, 'no-validator'])
  watch.check(191_000, { isServed: true, namespacesPendingFor: () => new Set() })
  assert.deepEqual([watch.warnings(), codeOf('test')], [[], undefined])
})

test('a follower refuses a stuck namespace although its others become final, so that it cannot fill the pool', () => {
  const watch = new WriteWatch()
  const refusalOf = (...namespaces: string[]) => {
    const messages = namespaces.map((namespace) => ({ namespace, data: new Uint8Array(), timestamp: 0 }))
    const refusal = watch.refusalOf(messages)
    return refusal && [refusal.code, refusal.index]
  }
  for (const nowMs of [0, 60_000]) {
    watch.noteFinal(nowMs, ['orders'])
    watch.check(nowMs, { isServed: true, namespacesPendingFor: () => new Set(['test', 'orders']) })
  }
  assert.deepEqual(refusalOf('test'), ['pool-full', 0])
  assert.deepEqual(refusalOf('orders', 'test'), ['pool-full', 1])
  assert.equal(refusalOf('orders', 'invoices'), undefined)
})
