// `diseq/ethereum` before nodes that lie.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { AttestationsReply } from '../../../../src/client/index.ts'
import { type AttesterList, bytesToHex, encodeAttesters } from '../../../../src/core/codec/index.ts'
import {
  attestedBatch,
  attestedBlock,
  attestedMessage,
  attesterChanges,
  attesterList,
  decodeAttesters,
  inboxConstructorData,
} from '../../../../src/client/ethereum/index.ts'
import { AttestingWorld, follower } from '../../../support/ethereum/attesting-world.ts'
import { aMessage } from '../../../support/chain-builder.ts'
import { idsOf, there } from '../../../support/proven-chain.ts'

const world = await AttestingWorld.create([5, 5, 5, 1, 1])
await world.addBlock([aMessage('one', { namespace: 'a' }), aMessage('two')])
await world.start([0, 1, 2])
await world.pass()
const { trust } = world.chain
const [id = '', otherId = ''] = await idsOf(world.chain, 2)
const bytesOf = (list: AttesterList) => encodeAttesters(list, list.attesters)
const honest = (t: TestContext) => world.clientOf(t, () => 0)

test('the newest list is checked, and names who is missing', async (t) => {
  const found = there(await attesterList({ ...honest(t), trust }))
  assert.deepEqual([found.power, found.threshold, found.missing, found.isNewest], [15, 12, [3, 4], true])
  assert.equal(bytesToHex(found.list), bytesToHex(bytesOf(world.listOf([0, 1, 2]))))
})

test('bigint heights and hex strings, as viem and ethers return them, give the same calls', async (t) => {
  const node = honest(t)
  const list = bytesOf(world.listOf([0, 1, 2]))
  const hex = `0x${bytesToHex(list).toUpperCase()}`
  const range = { ...node, namespace: 'a' }
  const inbox = { lightClient: `0x${'Ab'.repeat(20)}`, namespace: 'a' }
  for (const [given, plain] of [
    [attestedBlock({ ...node, height: 2n, list: hex }), attestedBlock({ ...node, height: 2, list })],
    [attestedMessage({ ...node, id: `0x${id}`, list: hex }), attestedMessage({ ...node, id, list })],
    [attestedBatch({ ...range, from: 1n, to: 2n }), attestedBatch({ ...range, from: 1, to: 2 })],
    [attesterList({ ...node, trust, list: hex }), attesterList({ ...node, trust, list })],
    [attesterChanges({ ...node, after: hex }), attesterChanges({ ...node, after: list })],
    [attesterChanges({ ...node, after: 2n }), attesterChanges({ ...node, after: 2 })],
    [decodeAttesters(hex), decodeAttesters(list)],
    [inboxConstructorData({ ...inbox, from: 7n }), inboxConstructorData({ ...inbox, from: 7 })],
  ])
    assert.deepEqual(await given, there(await plain))
  for (const height of [-1n, 2n ** 53n, '2' as never])
    await assert.rejects(attestedBlock({ ...node, height }), /^RangeError: height must be a block height/)
  for (const after of ['0x123', 'a list'])
    await assert.rejects(attesterChanges({ ...node, after }), /^RangeError: an attester list must be/)
})

test('a node cannot give a new contract a false list', async (t) => {
  const list = world.listOf([0, 1, 2])
  const owned = (places: readonly unknown[]) =>
    ({
      ...list,
      attesters: places.map((validator, at) => ({ ...world.keyOf(0, at), validator, power: 5 })),
    }) as AttesterList
  let offered = list
  const node = world.clientOf(
    t,
    () => 0,
    (path, body) => {
      if (path !== '/v1/attesters') return body
      const cards = offered.attesters.map(({ validator, address, card }) => ({
        validator,
        address: bytesToHex(address),
        card: bytesToHex(card),
      }))
      return { newest: { list: Buffer.from(bytesOf(offered)).toString('base64') }, cards, changes: [] }
    },
  )
  assert.equal((await attesterList({ ...node, trust }))?.power, 15)
  for (offered of [
    owned([0, 0, 0]),
    // Places that are no numbers would name the same validator to a careless reader.
    owned([0, '0', ['0']]),
    owned([0, 1, 2]),
    { ...list, threshold: 8 },
    { ...list, height: 3 },
    { ...list, attesters: [{ ...world.keyOf(0), power: 12 }] },
    world.listOf([0, 1]),
  ])
    await assert.rejects(attesterList({ ...node, trust }), { code: 'bad-proof' })
})

test('a copied signature stands once in a call, and a false one not at all', async (t) => {
  const node = world.clientOf(
    t,
    () => 0,
    (path, body: AttestationsReply) => {
      if (path !== '/v1/attestations/2') return body
      const copy = { ...body.attestations[0], validator: 3, power: 1 }
      return {
        ...body,
        attestations: [...body.attestations, copy, { ...copy, validator: 4, signature: '01'.repeat(64) }],
      }
    },
  )
  const call = there(await attestedMessage({ ...node, id }))
  assert.deepEqual(call.data, (await attestedMessage({ ...honest(t), id }))?.data)
  assert.deepEqual([call.signatures.length, call.declined], [3 * 64, [4]])
})

test("with a contract's list a call has the fewest signatures, and is counted by that list", async (t) => {
  const changing = await AttestingWorld.create([1, 4, 2, 3, 0])
  await changing.start([0, 1, 2, 3])
  await changing.pass()
  const node = changing.clientOf(t, () => 0)
  const first = changing.listOf([0, 1, 2, 3])
  const counted = async (list?: Uint8Array) => {
    const block = there(await attestedBlock({ ...node, height: 1, list }))
    const batch = there(await attestedBatch({ ...node, namespace: 'a', from: 1, list }))
    assert.deepEqual(
      [batch.validators, block.signatures.length],
      [block.validators, 64 * block.validators.length],
    )
    return [block.validators.join(''), block.power, block.threshold]
  }
  assert.deepEqual(await counted(), ['0123', 10, 7])
  assert.deepEqual(await counted(bytesOf(first)), ['13', 7, 7])
  await assert.rejects(counted(Uint8Array.of(1)), RangeError)

  await changing.change([2, 4, 2, 3, 0])
  await changing.pass()
  const signers = async (after: Uint8Array | number) =>
    (await attesterChanges({ ...node, after })).calls.map(({ signatures }) => signatures.length / 64)
  assert.deepEqual([await signers(bytesOf(first)), await signers(first.height)], [[2], [4]])

  // The incoming validator does not attest, so there is no new list, and contracts go on with the old one.
  await changing.change([2, 4, 2, 3, 10])
  await changing.pass()
  assert.deepEqual(await counted(), ['0123', 11, 15])
  assert.deepEqual(await counted(bytesOf(first)), ['13', 7, 7])
  changing.stop(1)
  await changing.pass()
  assert.deepEqual(await counted(bytesOf(first)), ['023', 6, 7])
})

test('answers about something else are refused, and what is not final is undefined', async (t) => {
  const node = honest(t)
  const asking = (from: string, to: string) => ({
    ...node,
    fetch: (url: unknown) => node.fetch(String(url).replace(from, to)),
  })
  const range = { namespace: 'a', from: 1, to: 1 }
  for (const call of [
    () => attestedMessage({ ...asking(id, otherId), id }),
    () => attestedBlock({ ...asking('ions/2', 'ions/1'), height: 2 }),
    () => attestedBatch({ ...asking('=a', '=b'), ...range }),
    () => attestedBatch({ ...asking('to=1', 'to=2'), ...range }),
  ])
    await assert.rejects(call, { code: 'bad-reply' })
  assert.equal(await attestedBlock({ ...node, height: 3 }), undefined)
  assert.equal(await attestedBatch({ ...node, namespace: 'a', from: 3 }), undefined)
})

test('a node without validators is not waited for', async (t) => {
  const alone = await AttestingWorld.create([1])
  await alone.start([follower])
  await assert.rejects(attestedBlock({ ...alone.clientOf(t, () => follower), height: 1 }), {
    code: 'failed',
    message: /not connected to any validator/,
  })
})

test('changes are the fewest that lead on, from a list or its height, as far as there is a way', async (t) => {
  const changing = await AttestingWorld.create([1, 0, 0])
  await changing.start([0, 1, 2])
  const first = bytesOf(changing.listOf([0]))
  const node = changing.clientOf(t, () => 2)
  const way = async (after: Uint8Array | number) => {
    await changing.pass()
    const { calls, isComplete } = await attesterChanges({ ...node, after })
    return [calls.map(({ height }) => height), isComplete]
  }
  assert.deepEqual(await way(first), [[], true])
  await changing.change([2, 0, 0])
  assert.deepEqual(await way(first), [[5], true])
  await changing.change([1, 0, 0])
  assert.deepEqual(await way(first), [[7], true], 'it passes a change that was taken back')
  await changing.change([0, 1, 0])
  await changing.pass()
  changing.stop(0)
  await changing.change([0, 2, 0])
  for (const after of [first, 3]) assert.deepEqual(await way(after), [[9, 11], true])
  changing.stop(1)
  await changing.change([0, 0, 1])
  assert.deepEqual(await way(first), [[9, 11], false])
  assert.equal((await attesterList({ ...node, trust: changing.chain.trust, list: first }))?.isNewest, false)
})

test('a signal ends every call, at whichever of its requests a node freezes', async (t) => {
  const node = honest(t)
  const calls = [
    (options) => attestedBlock({ ...options, height: 2 }),
    (options) => attestedMessage({ ...options, id }),
    (options) => attestedBatch({ ...options, namespace: 'a', from: 1 }),
    (options) => attesterList({ ...options, trust }),
    (options) => attesterChanges({ ...options, after: 2 }),
  ]
  for (const call of calls)
    for (let answeredMax = 0; ; answeredMax++) {
      const stop = new AbortController()
      let count = 0
      const fetch = (url, init) => {
        if (count++ < answeredMax) return node.fetch(url, init)
        stop.abort()
        return new Promise(() => undefined)
      }
      const code = await call({ ...node, fetch, signal: stop.signal }).then(
        () => 'answered',
        (error) => error.code,
      )
      assert.equal(code, stop.signal.aborted ? 'aborted' : 'answered')
      if (code === 'answered') break
    }
})

test('a list of a block that the nodes lack is not called up to date', async (t) => {
  const { isComplete, staleReason } = await attesterChanges({ ...honest(t), after: 999_999 })
  assert.deepEqual([isComplete, /of block 999999/.test(`${staleReason}`)], [false, true])
})

test('a node that is not ready confirms no list, even if it serves one', async (t) => {
  const node = honest(t)
  const fetch = async (url) => {
    const reply = await node.fetch(url)
    if (!url.endsWith('/status')) return reply
    return Response.json({ ...(await reply.json()), isReady: false, reason: 'cut off' })
  }
  const options = { ...node, fetch, catchUpTimeoutMs: 0 }
  const list = bytesOf(world.listOf([0, 1, 2]))
  const { isComplete, staleReason } = await attesterChanges({ ...options, after: list })
  assert.deepEqual([isComplete, /cut off/.test(`${staleReason}`)], [false, true])
  const busy = { code: 'busy', message: /cut off/ }
  await assert.rejects(attesterList({ ...options, trust }), busy)
  await assert.rejects(attesterList({ ...options, trust, list }), busy)
  await assert.rejects(attestedBatch({ ...options, namespace: 'a', from: 3 }), busy)
  assert.equal((await attestedBatch({ ...options, namespace: 'a', from: 1 }))?.count, 1)
})
