// What every entry point that sends does with a message that is not what its sender means.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import {
  Client,
  connect,
  messageFromText,
  messageToText,
  NamespaceSequencer,
  signMessage,
  toBase64,
  VerifiedClient,
  verifySignedMessage,
} from '../../../src/index.ts'
import { placementOf, seal } from '../../../src/client/sealed/index.ts'
import { ChainNode, fetchOf } from '../../support/chain-node.ts'
import { ann, ben } from '../../support/consuming.ts'
import { provenChain } from '../../support/proven-chain.ts'
import { waitFor } from '../../support/wait.ts'

const bytes = (text: string) => new TextEncoder().encode(text)
const bid = { namespace: 'lot', data: bytes('135') }
const opensAt = Date.now() + 3_600_000

async function aNetwork(t: TestContext) {
  const node = new ChainNode(await provenChain({ validatorCount: 1 }))
  const { trust } = node.chain
  const options = {
    nodes: ['http://a'],
    fetch: fetchOf({ 'http://a': node }),
    trust,
    repeatsAreRetries: true,
  }
  const diseq = await connect({ ...options, sender: ann })
  const [client, verified] = [new Client(options), new VerifiedClient(options)]
  const warnings: string[] = []
  t.mock.method(console, 'warn', (line: string) => warnings.push(line))
  const senders = {
    'connection.send': (message, more?) => diseq.send(message, more),
    'connection.sendMany': (message, more?) => diseq.sendMany([message], more),
    'Client.send': (message, more?) => client.send(message, more),
    'Client.sendMany': (message, more?) => Array.fromAsync(client.sendMany([[message]], more)),
    'VerifiedClient.send': (message, more?) => verified.send(message, more),
  }
  return { node, trust, options, diseq, client, verified, warnings, senders: Object.entries(senders) }
}

test('a row with columns of its own is sent, and each column gets one warning', async (t) => {
  const { node, senders, warnings } = await aNetwork(t)
  const row = { id: 17, data: bytes('a'), namespace: 'lot', topic: 'art', date: 1, name: 'a', expired: false }
  for (const [, send] of senders) await send({ ...row, absent: undefined, opensAt: null, expiry: null })
  assert.equal(node.submissions.length, senders.length)
  assert.deepEqual(
    warnings.map((line) => line.replace(/^diseq: a message has no field |, so that is not sent/g, '')),
    ['"id"', '"topic"', '"date"', '"name"', '"expired"'],
  )
})

test('a message with a near miss of a field that it lacks is not sent', async (t) => {
  const { node, senders } = await aNetwork(t)
  const hints = {
    nameSpace: /rename it to namespace/,
    namspace: /rename it to namespace/,
    topic: /rename it to namespace/,
    expires_at: /rename it to expiresAt/,
    nonce: /rename it to timestamp/,
    opens_at: /use seal/,
  }
  for (const [name, message] of Object.entries(hints))
    for (const [, send] of senders)
      await assert.rejects(send({ data: bytes('a'), [name]: 1 }), { name: 'TypeError', message })
  assert.deepEqual(node.submissions, [])
})

test('equal signed messages differ, or are refused, if their timestamp is 0', async (t) => {
  const { diseq } = await aNetwork(t)
  const [first, second] = await Promise.all([1, 2].map(() => diseq.sign({ ...bid, timestamp: 0 })))
  assert.notEqual(first.id, second.id)
  await assert.rejects(
    diseq.sign({ ...bid, timestamp: 0, expiresAt: 9 }),
    /^RangeError: timestamp: 0 counts as none/,
  )
  await assert.rejects(diseq.sign(first), /^RangeError: the message is signed already/)
})

/** A row as an ORM returns it, with inherited getters for its columns. */
function aRow(columns: object) {
  const getters = Object.entries(columns).map(([name, value]) => [name, { get: () => value }])
  return Object.create(Object.defineProperties({}, Object.fromEntries(getters)))
}

test('a row is the same message as a plain object, if its columns are getters or null', async (t) => {
  const { trust, diseq, senders } = await aNetwork(t)
  const plain = { ...bid, timestamp: 7, expiresAt: 9 }
  const text = { ...plain, data: '135' }
  const { id } = await diseq.send(plain)
  for (const [name, send] of senders) assert.ok(JSON.stringify(await send(aRow(plain))).includes(id), name)
  assert.equal((await diseq.send(aRow(text))).id, id)
  assert.equal(messageFromText(messageToText(aRow(text))).id, id)
  await assert.rejects(diseq.send(aRow({ ...text, opensAt })), /not sealed/)

  const signed = await diseq.sign(plain)
  for (const row of [plain, text]) assert.equal((await diseq.sign(aRow(row))).id, signed.id)
  assert.deepEqual(
    { ...(await signMessage({ trust, sender: ann, message: aRow(plain) })), id: signed.id },
    signed,
  )
  assert.equal((await diseq.sign({ ...plain, namespace: null })).namespace, undefined)

  for (const row of [aRow(plain), { ...plain, expiresAt: null }]) {
    const message = await seal({ trust, opensAt, message: row })
    assert.equal(message.namespace, 'lot')
    assert.equal(placementOf({ trust, message, header: { height: 1, time: 1 } }), 'placed')
  }
})

test('a message is not stored without an expiresAt that has the wrong type', () => {
  for (const expiresAt of ['9', 9n, new Date(9)])
    assert.throws(() => messageToText({ ...bid, expiresAt }), /expiresAt is invalid/)
})

test('an unsealed message with opensAt is neither sent nor signed', async (t) => {
  const { node, trust, options, diseq, verified, senders } = await aNetwork(t)
  const refusal = { name: 'TypeError', message: /^opensAt: the message is not sealed/ }
  const signers = Object.entries({
    'connection.sign': (message, more?) => diseq.sign(message, more),
    'VerifiedClient.sign': (message, more?) => verified.sign(message, ann, more),
    signMessage: (message, more?) =>
      signMessage({ trust, sender: ann, message: { ...message, expiresAt: 9 }, ...more }),
  })
  for (const [name, call] of [...senders, ...signers]) {
    await assert.rejects(call({ ...bid, opensAt }), refusal, name)
    await assert.rejects(call(bid, { opensAt }), /^TypeError: .*opensAt/, name)
  }
  const sequencer = new NamespaceSequencer({ ...options, namespace: 'lot' })
  await assert.rejects(sequencer.submit(bid.data, { opensAt }), /^TypeError: .*opensAt/)
  await assert.rejects(diseq.send([bid, bid, { ...bid, opensAt }]), { ...refusal, index: 2 })
  assert.deepEqual(node.submissions, [])
})

test('a sealed message may keep its opensAt', async (t) => {
  const { node, trust, senders, warnings } = await aNetwork(t)
  for (const sender of [undefined, ann]) {
    const sealed = await seal({ trust, opensAt, sender, message: { ...bid, expiresAt: 9, opensAt } })
    for (const [, send] of senders) await send(sealed)
  }
  assert.deepEqual([node.submissions.length, warnings], [2 * senders.length, []])
})

test('a signed message that no longer matches its id is not sent', async (t) => {
  const { node, diseq, senders, warnings } = await aNetwork(t)
  const signed = await diseq.sign(bid)
  const hex = Buffer.from(signed.data).toString('hex')
  const changes = [
    { expiresAt: undefined },
    { expiresAt: String(signed.expiresAt) },
    { timestamp: undefined },
    { namespace: 'other' },
    { data: signed.data.subarray(0, -1) },
    { data: bytes(new TextDecoder().decode(signed.data)) },
    ...[toBase64(signed.data), hex, `0x${hex.toUpperCase()}`, `\\x${hex}`].map((text) => ({
      data: bytes(text),
    })),
  ]
  const refusal = { name: 'RangeError', message: /^id: the signed message no longer matches it/ }
  for (const [name, send] of senders)
    for (const change of changes) await assert.rejects(send({ ...signed, ...change }), refusal, name)
  await assert.rejects(diseq.send({ ...signed, data: toBase64(signed.data) }), /still encoded as text/)
  assert.deepEqual(node.submissions, [])
  for (const [, send] of senders)
    for (const id of [signed.id, signed.id.toUpperCase()]) await send({ ...signed, id })
  assert.deepEqual(warnings, [])
})

test('a damaged signed message is not sent, even without its id', async (t) => {
  const { node, diseq } = await aNetwork(t)
  const { id: _, ...signed } = await diseq.sign(bid)
  await assert.rejects(
    diseq.send({ ...signed, expiresAt: undefined }),
    /^RangeError: expiresAt: .*would skip/,
  )
  await assert.rejects(
    diseq.send({ ...signed, data: toBase64(signed.data) }),
    /^RangeError: data: .*would skip/,
  )
  await diseq.send(signed)
  assert.equal(node.waiting.length, 1)
})

test("a row's own hash in the field id is no sign of damage", async (t) => {
  const { trust, diseq } = await aNetwork(t)
  const message = { ...bid, id: 'ab'.repeat(32), expiresAt: 9 }
  const signed = await signMessage({ trust, sender: ann, message })
  assert.equal(signed.id, message.id)
  await diseq.send([
    message,
    signed,
    await diseq.sign(message),
    await seal({ trust, opensAt, message, sender: ann }),
  ])
  await assert.rejects(diseq.send({ ...signed, expiresAt: 10 }), /no longer matches/)
})

test('sign and seal combine only in ways that readers accept', async (t) => {
  const { trust, diseq } = await aNetwork(t)
  const message = { ...bid, expiresAt: 9 }
  const signed = await diseq.sign(message)
  await assert.rejects(
    seal({ trust, opensAt, message: signed }),
    /^RangeError: the message is signed already/,
  )
  for (const sender of [undefined, ann]) {
    const sealed = await seal({ trust, opensAt, message, sender })
    for (const signing of [
      () => diseq.sign(sealed),
      () => signMessage({ trust, sender: ann, message: sealed }),
    ])
      await assert.rejects(signing, /^RangeError: the message is sealed already/)
  }
  // A broker may seal and sign a customer's signed order.
  const forwarded = await seal({ trust, opensAt, message: signed, sender: ben })
  await diseq.send(forwarded)
  assert.equal(placementOf({ trust, message: forwarded, header: { height: 1, time: 1 } }), 'placed')
  assert.equal(verifySignedMessage({ trust, message: forwarded, height: 1 }).sender, ben.publicKey)
})

test("an error has the node's code, and the index of the message in its own call", async (t) => {
  const { node, diseq, client, verified } = await aNetwork(t)
  await node.makeBlock()
  const expired = { ...bid, expiresAt: 1 }
  const refusal = { code: 'refused', status: 422, problemCode: 'expired', mayBecomeFinal: false }
  for (const sender of [diseq, client, verified])
    await assert.rejects(sender.send([bid, expired, bid]), { ...refusal, index: 1 })
  await assert.rejects(diseq.sendMany([bid, bid, expired, bid]), { ...refusal, index: 2 })
  await assert.rejects(diseq.sendMany([bid, { data: 5 }]), { name: 'TypeError', index: 1 })
  for (const method of ['send', 'sendMany'])
    await assert.rejects(diseq[method]([bid, bid, { ...bid, timestamp: 1n }]), {
      name: 'TypeError',
      index: 2,
    })
  await assert.rejects(diseq.send([bid, '135']), { name: 'TypeError', index: 1 })

  const shared = await Promise.allSettled([diseq.send([bid, bid]), diseq.send([bid, expired])])
  assert.deepEqual(
    shared.map(({ reason }) => reason?.index),
    [undefined, 1],
  )
})

test('a message that expires during the wait is named by its index', async (t) => {
  const { node, options } = await aNetwork(t)
  const diseq = await connect({ ...options, trust: undefined })
  const messages = [bid, { ...bid, expiresAt: 1 }]
  const [, { id }] = await diseq.send(messages)
  const sending = diseq.send(messages, { wait: 'final' })
  await waitFor('the second request', () => node.submissions.length === 2)
  node.expire(id, 'too late')
  await node.makeBlock()
  await assert.rejects(sending, { code: 'outcome-unknown', mayBecomeFinal: true, index: 1 })
})

test("an expiry counts from the chain's height while a node behind a load balancer catches up", async (t) => {
  const { node, options, trust } = await aNetwork(t)
  await node.makeBlock()
  const expected = await new VerifiedClient({ ...options, trust }).expiry()
  const headers = { 'diseq-node': 'lagging', 'diseq-genesis-hash': trust.genesis.hash }
  for (const turns of ['ab', 'ba', 'baa', 'abbbb']) {
    let turn = 0
    const fetch: typeof globalThis.fetch = async (url, init) => {
      if (turns[turn++ % turns.length] === 'a') return options.fetch(url, init)
      if (String(url).endsWith('/status'))
        return Response.json({ finalHeight: 0, isReady: false }, { headers })
      return Response.json({ type: 'urn:diseq:problem:not-found' }, { status: 404, headers })
    }
    assert.equal(await new VerifiedClient({ ...options, trust, fetch }).expiry(), expected, turns)
  }
})
