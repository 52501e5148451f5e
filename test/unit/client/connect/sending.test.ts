// What a connection adds to the queue: duplicates in `sendMany`, proofs for every wait, and `close`. The conformance suite has
// the rules that all clients share.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { Database } from 'node:sqlite'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { promisify } from 'node:util'
import { connect, messageToText, replicate, senderOfSeed } from '../../../../src/index.ts'
import { ChainNode, fetchOf } from '../../../support/chain-node.ts'
import { provenChain } from '../../../support/proven-chain.ts'
import { waitFor } from '../../../support/wait.ts'

const entry = (data: string, more = {}) => ({ namespace: 'log', data, ...more })
const problem = (status: number, code: string) =>
  Response.json({ type: `urn:diseq:problem:${code}` }, { status })

/** @param intercept may answer a request in the node's place, or change the node's response. */
async function aNetwork(intercept = (_path, pass) => pass(), more = {}) {
  const node = new ChainNode(await provenChain({ validatorCount: 1 }))
  const [reach, paths] = [fetchOf({ 'http://a': node }), [] as string[]]
  const fetch = (url, init) => {
    const { pathname } = new URL(url)
    paths.push(pathname)
    return intercept(pathname, () => reach(url, init))
  }
  const finalize = async () => {
    await waitFor('a submission', () => node.waiting.length > 0)
    node.waiting = [...new Map(node.waiting.map((each) => [`${each.data} ${each.timestamp}`, each])).values()]
    await node.makeBlock()
    node.finalise()
  }
  const texts = () =>
    node.submissions.flatMap(({ messages }) => messages.map(({ data }) => `${Buffer.from(data)}`))
  const diseq = await connect({
    nodes: 'http://a',
    fetch,
    trust: node.chain.trust,
    onFailure: () => {},
    ...more,
  })
  return { node, diseq, paths, finalize, texts }
}

test('sendMany stops at a repeat in its input, says what was stored, and fails again on a retry', async () => {
  const { diseq, texts } = await aNetwork()
  const input = ['a', 'b', 'a', 'c'].map((text) => entry(text))
  const error = await diseq.sendMany(input).catch((thrown) => thrown)
  assert.deepEqual(
    [error.code, error.duplicates, error.stored, error.ids.length],
    ['duplicate', [2], [0, 1], 2],
  )
  assert.match(error.message, /an id in its data.*repeatsAreRetries/)
  await assert.rejects(diseq.sendMany(input), { code: 'duplicate', duplicates: [0], stored: [] })
  assert.deepEqual(texts(), ['a', 'b'])
})

test('sendMany of an array sends what the array held at the call, up to its first invalid message', async () => {
  const { diseq, texts } = await aNetwork()
  const [buffer, json] = [Buffer.from('b'), { id: 1 }]
  const batch = [entry('a'), entry('', { data: buffer }), { namespace: 'log', json }]
  const first = diseq.sendMany(batch)
  batch[0].data = 'x'
  buffer.write('y')
  json.id = 2
  batch.splice(0, 3, entry('c'), { namespace: 'log', json: { id: Number.NaN } }, entry('d'))
  const second = assert.rejects(diseq.sendMany(batch), { index: 1, message: /NaN/ })
  batch.length = 0
  assert.equal((await first).length, 3)
  await second
  assert.deepEqual(texts(), ['a', 'b', '{"id":1}', 'c'])
})

test('a send behind a stopped message names the stop, although a request may have stored it', async () => {
  let posts = 0
  const { diseq } = await aNetwork((path, pass) => {
    if (path !== '/v1/messages' || posts++ === 0) return pass()
    return posts === 2 ? new Response('', { status: 502 }) : problem(410, 'pruned')
  })
  await diseq.send({ namespace: 'other', data: 'reaches the node' })
  const [first, second] = [diseq.send(entry('a')), diseq.send(entry('b'))]
  await Promise.all([
    assert.rejects(first, { mayBecomeFinal: true }),
    assert.rejects(second, {
      code: 'outcome-unknown',
      mayBecomeFinal: true,
      message: /stopped.*connect again/,
    }),
  ])
})

test('the retry of a sendMany that failed succeeds once, although it repeats what was sent', async () => {
  const { diseq, finalize } = await aNetwork()
  async function* input(isBroken: boolean) {
    yield* [entry('a'), entry('b')]
    if (isBroken) {
      await finalize()
      await diseq.client.flush()
      throw new Error('the database is down')
    }
    yield entry('c')
  }
  await assert.rejects(diseq.sendMany(input(true)), /database is down/)
  const retry = diseq.sendMany(input(false))
  await assert.doesNotReject(retry)
  assert.equal((await retry).length, 3)
  await assert.rejects(diseq.sendMany(input(false)), { code: 'duplicate' })
})

test('a wait costs one request for all the messages of a block, and no proof of a single one', async () => {
  const { diseq, paths, finalize } = await aNetwork()
  const sending = diseq.send(
    Array.from({ length: 50 }, (_, at) => entry(`${at}`)),
    { wait: 'final' },
  )
  await finalize()
  assert.deepEqual(
    (await sending).map(({ index }) => index),
    [...Array(50).keys()],
  )
  assert.deepEqual(new Set(paths), new Set(['/v1/status', '/v1/messages', '/v1/messages/proofs']))
})

test('a wait refuses a position that its proof does not show', async () => {
  for (const change of [(states) => states.reverse(), (states) => states.map(() => states[0])]) {
    const { diseq, finalize } = await aNetwork(async (path, pass) => {
      const response = await pass()
      if (path !== '/v1/messages/proofs') return response
      const body = await response.json()
      const positions = change(body.messages.map(({ id: _, ...position }) => position))
      return Response.json(
        { ...body, messages: body.messages.map(({ id }, at) => ({ id, ...positions[at] })) },
        response,
      )
    })
    const sending = assert.rejects(diseq.send([entry('a'), entry('b')], { wait: 'final' }), {
      code: 'bad-proof',
      mayBecomeFinal: true,
    })
    await finalize()
    await sending
    await assert.rejects(diseq.close(), { code: 'bad-proof' })
  }
})

test('a wait for an id fails at once if no node will prove it', async () => {
  const { diseq, finalize } = await aNetwork((path, pass) =>
    path.endsWith('/proofs') ? problem(410, 'pruned') : pass(),
  )
  const sender = await connect({ ...diseq.options, trust: undefined })
  const sending = sender.send(entry('a'), { wait: 'final' })
  await finalize()
  await assert.rejects(diseq.wait(await sending), { status: 410 })
})

test('close waits until what was sent is final, or names what is not', async () => {
  const { diseq, finalize } = await aNetwork()
  await diseq.send(entry('a'))
  let isClosed = false
  const closing = diseq.close().then(() => (isClosed = true))
  await assert.rejects(diseq.send(entry('b')), { code: 'aborted', mayBecomeFinal: false })
  assert.equal(isClosed, false)
  await finalize()
  await closing

  const halted = await aNetwork()
  const { id } = await halted.diseq.send(entry('a'))
  await assert.rejects(halted.diseq.close({ timeoutMs: 1 }), {
    code: 'timeout',
    ids: [id],
    mayBecomeFinal: true,
  })
})

test('close delivers the sends that were not awaited, in order', async () => {
  const { diseq, finalize, texts } = await aNetwork()
  const names = Array.from({ length: 100 }, (_, at) => `${at}`)
  const sends = names.map((name, at) => diseq.send(entry(name), at % 2 ? { wait: 'final' } : {}))
  const results = Promise.allSettled(sends)
  let isFinal = false
  const closing = diseq.close().then(() => isFinal)
  await Promise.race([closing, waitFor('all are stored', () => texts().length === 100)])
  assert.deepEqual(texts(), names)
  isFinal = true
  await finalize()
  assert.equal(await closing, true)
  assert((await results).every(({ status }) => status === 'fulfilled'))
})

test('close takes nothing more from an iterable, and delivers what sendMany has taken', async () => {
  for (const isWaiting of [true, false]) {
    const [held, next] = [Promise.withResolvers(), Promise.withResolvers()]
    const { diseq, texts } = await aNetwork((path, pass) =>
      path === '/v1/messages' ? held.promise.then(pass) : pass(),
    )
    const given: string[] = []
    async function* source() {
      while (!isWaiting || given.length < 3)
        yield entry(`${given.push(`${given.length + 1}`)}`.padEnd(200_000))
      await next.promise
      yield entry('late')
    }
    const sending = assert.rejects(diseq.sendMany(source()), { code: 'aborted' })
    await waitFor('the source is read', () => given.length >= 3)
    const patience = new AbortController()
    const [closing, taken] = [diseq.close({ signal: patience.signal }), [...given]]
    held.resolve(undefined)
    next.resolve(undefined)
    await sending
    assert.deepEqual([texts().map((text) => text.trim()), given], [taken, taken])
    patience.abort()
    await assert.rejects(closing, ({ ids }) => ids.length === taken.length)
  }
})

test('close names the queued messages that fail meanwhile, but not those that the program cancels', async () => {
  const { diseq } = await aNetwork(() => new Promise(() => {}))
  const [caller, late] = [new AbortController(), entry('late')]
  const sends = Promise.allSettled([
    diseq.send(entry('cancelled'), { signal: caller.signal }),
    diseq.send(late, { timeoutMs: 1 }),
  ])
  const closing = diseq.close()
  caller.abort()
  await assert.rejects(closing, { code: 'timeout', ids: [JSON.parse(messageToText(late)).id] })
  await sends
})

/** A key whose signatures arrive when the test says so, as from a vault. */
function aSlowKey() {
  const { publicKey, sign } = senderOfSeed(new Uint8Array(32))
  const signatures: (() => void)[] = []
  const slowly = (bytes) => new Promise((resolve) => signatures.push(() => resolve(sign(bytes))))
  return { sender: { publicKey, sign: slowly }, signatures }
}

test('tasks that sign and then send keep their order, however long each signature takes', async () => {
  const { sender, signatures } = aSlowKey()
  const { diseq, texts } = await aNetwork(undefined, { sender })
  const place = async (text: string) => diseq.send(await diseq.sign(entry(text)))
  const tasks = ['a', 'b', 'c'].map(place)
  await waitFor('all are being signed', () => signatures.length === 3)
  for (const finish of signatures.toReversed()) finish()
  await Promise.all(tasks)
  assert.deepEqual(
    texts().map((text) => text.at(-1)),
    ['a', 'b', 'c'],
  )
  await assert.rejects(diseq.close({ timeoutMs: 0 }))
})

const lastOf = (texts: string[]) => texts.map((text) => text.at(-1)).join('')

test('a send follows the calls that were started before it, and close delivers them all', async (t) => {
  const { sender, signatures } = aSlowKey()
  const { diseq, texts, finalize } = await aNetwork(undefined, { sender })
  const place = async (text: string, hops: number) => {
    const signed = await diseq.sign(entry(text))
    for (let hop = 0; hop < hops; hop++) await undefined
    return diseq.send({ ...signed })
  }
  const reused = Buffer.from('b')
  const calls: Promise<unknown>[] = [
    place('a', 500),
    diseq.send({ namespace: 'log', data: reused }),
    diseq.sendMany([entry('c'), entry('d')]),
    diseq.sign(entry('never sent')),
    place('e', 0),
    diseq.send([entry('f'), entry('g')]),
    place('h', 500),
  ]
  reused.fill(0)
  const closing = diseq.close({ signal: t.signal })
  await assert.rejects(diseq.send(entry('x')), { code: 'aborted' })
  await assert.rejects(diseq.sign(entry('x')), { code: 'aborted' })
  await waitFor('all are being signed', () => signatures.length === 4)
  for (const finish of signatures.toReversed()) finish()
  await Promise.all(calls)
  assert.equal(lastOf(texts()), 'abcdefgh')
  assert.equal(await Promise.race([closing, setImmediate('open')]), 'open')
  await finalize()
  await closing
})

test('a send follows the whole of an earlier array, and an iterable follows earlier calls', async () => {
  const { diseq, texts } = await aNetwork(undefined, { sender: senderOfSeed(new Uint8Array(32)) })
  const large = [...'abcdefghijklmnopqrstuvw'].map((text) => entry(text.padStart(200_000)))
  const place = async (text: string) => diseq.send(await diseq.sign(entry(text)))
  await Promise.all([
    diseq.sendMany(large),
    diseq.send(entry('x')),
    place('y'),
    diseq.sendMany([entry('z')].values()),
  ])
  assert.equal(lastOf(texts()), 'abcdefghijklmnopqrstuvwxyz')
  await assert.rejects(diseq.close({ timeoutMs: 0 }))
})

test('messages that were signed beforehand keep the order of their sends', async () => {
  const { sender, signatures } = aSlowKey()
  const { diseq, texts } = await aNetwork(undefined, { sender })
  const [first, second] = [diseq.sign(entry('b')), diseq.sign(entry('c'))]
  await waitFor('both are being signed', () => signatures.length === 2)
  signatures[0]()
  const signed = await first
  // Both wait for the second signature, whose message must not overtake them.
  const sends = [diseq.send(entry('a')), diseq.send(signed)]
  signatures[1]()
  await Promise.all([...sends, diseq.send(await second)])
  assert.equal(lastOf(texts()), 'abc')
  await assert.rejects(diseq.close({ timeoutMs: 0 }))
})

test('a send that waits for a key has its limits, and close names it', async () => {
  const { diseq, texts } = await aNetwork(undefined, { sender: aSlowKey().sender })
  const hanging = assert.rejects(diseq.sign(entry('a')), { code: 'aborted' })
  await assert.rejects(diseq.send(entry('b'), { timeoutMs: 1 }), { code: 'timeout', mayBecomeFinal: false })
  await assert.rejects(diseq.sendMany([entry('b')], { timeoutMs: 1 }), { code: 'timeout' })
  const waiting = assert.rejects(diseq.send(entry('c')), { code: 'aborted', mayBecomeFinal: false })
  const ids = [JSON.parse(messageToText(entry('c'))).id]
  await assert.rejects(diseq.close({ timeoutMs: 1 }), { code: 'timeout', ids })
  await Promise.all([hanging, waiting])
  assert.deepEqual(texts(), [])
})

test('a send follows an earlier submit, which close lets finish', async () => {
  const { diseq, texts, finalize } = await aNetwork(undefined, { sender: senderOfSeed(new Uint8Array(32)) })
  using db = new Database(':memory:')
  const replica = replicate(diseq, db, {
    namespaces: ['log'],
    apply: (_, { text }) => text,
    owner: () => 'acme',
  })
  const outcome = replica.submit(entry('a'), { key: 'a' })
  const [sent, closing] = [diseq.send(entry('b')), diseq.close()]
  await assert.rejects(replica.submit(entry('x'), { key: 'x' }), { code: 'aborted' })
  await sent
  assert.equal(lastOf(texts()), 'ab')
  await finalize()
  assert.equal(await outcome, 'a')
  await Promise.all([closing, replica.join()])
})

test('a key that hangs holds up only its namespace, and only until its call ends', async () => {
  const { diseq } = await aNetwork(undefined, { sender: senderOfSeed(new Uint8Array(32)) })
  const caller = new AbortController()
  const hanging = diseq.sign(entry('a'), { sender: aSlowKey().sender, signal: caller.signal })
  await diseq.sign({ namespace: 'other', data: 'b' })
  await assert.rejects(diseq.sign(entry('c'), { timeoutMs: 1 }), { code: 'timeout' })
  const last = diseq.sign(entry('d'))
  caller.abort()
  await assert.rejects(hanging, { code: 'aborted' })
  await last
})

test('a request that a proxy repeats causes no duplicate, and hides none that was final before', async () => {
  const { node, diseq, finalize } = await aNetwork((path, pass) =>
    path === '/v1/messages' ? pass().then(pass) : pass(),
  )
  const submit = node.submitMessages.bind(node)
  let count = 0
  node.submitMessages = async (...args) => ({
    ...(await submit(...args)),
    duplicates: count++ > 0 ? [0] : [],
  })
  await Promise.all([
    diseq.send(entry('a'), { wait: 'final' }),
    waitFor('the repeat', () => count === 2).then(finalize),
  ])
  await assert.rejects(diseq.send(entry('a')), { code: 'duplicate' })
})

test('a process exits although its messages are pending, or its node has gone', async () => {
  const program = `
    import { Client } from ${JSON.stringify(new URL('../../../../src/client/index.ts', import.meta.url).href)}
    for (const isGone of [false, true]) {
      let isSent = false
      const fetch = async (url, { body }) => {
        if (isSent && isGone) throw new TypeError('fetch failed', { cause: { code: 'ECONNREFUSED' } })
        isSent ||= url.includes('/messages?')
        return Response.json({ ids: ['x'], messages: [{ id: 'x', state: 'pending' }] })
      }
      const client = new Client({ nodes: ['http://a'], fetch })
      await client.send({ data: Uint8Array.of(1) })
      console.log(await client.wait('x', { timeoutMs: 1 }).catch(({ code }) => code))
      await client.send({ data: Uint8Array.of(2) }, { wait: true, timeoutMs: 300 }).catch(() => {})
    }`
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program])
  assert.equal(stdout.split('\n').length, 3)
})

test('close throws for a message that has expired in the background, unless a wait has told the program', async () => {
  for (const isTold of [false, true]) {
    const reported = []
    const { node, diseq } = await aNetwork(undefined, { onFailure: ({ ids }) => reported.push(...ids) })
    const { id } = await diseq.send(entry('late', { expiresAt: 1 }))
    await node.chain.builder.addBlock({ messages: [] })
    node.expire(id, 'too late')
    await waitFor('the report', () => reported.includes(id))
    if (isTold) await assert.rejects(diseq.wait(id), { code: 'outcome-unknown' })
    assert.deepEqual(await diseq.close().catch(({ ids }) => ids), isTold ? undefined : [id])
  }
})

test('a process exits although several of its clients keep meeting frozen nodes', async () => {
  const program = `
    import { Client } from ${JSON.stringify(new URL('../../../../src/client/index.ts', import.meta.url).href)}
    let isFrozen = false
    const fetch = async () => (isFrozen ? new Promise(() => {}) : Response.json({ ids: ['x'] }))
    const clients = [300, 470, 710].map((timeoutMs) => new Client({ nodes: ['http://a'], fetch, timeoutMs }))
    for (const client of clients) await client.send({ data: Uint8Array.of(1) })
    isFrozen = true
    await Promise.allSettled(clients.map((client) => client.wait('x', { timeoutMs: 1 })))`
  await assert.doesNotReject(
    promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], { timeout: 60_000 }),
  )
})

/** A connection whose first node misbehaves, and whose second is honest. */
async function withTwoNodes(misbehave) {
  const chain = await provenChain({ validatorCount: 1 })
  const [first, honest] = [new ChainNode(chain), new ChainNode(chain)]
  const reach = fetchOf({ 'http://a': first, 'http://b': honest })
  const fetch = async (url, init) =>
    (url.startsWith('http://a') && (await misbehave(url, first))) || reach(url, init)
  const diseq = await connect({
    nodes: ['http://a', 'http://b'],
    fetch,
    trust: chain.trust,
    onFailure: () => {},
  })
  const finalize = async () => {
    await waitFor('the honest node', () => honest.waiting.length > 0)
    await honest.makeBlock()
    honest.finalise()
  }
  return { diseq, finalize }
}

const reporting = (state) => (_url, node) => {
  node.messageStates = async (ids) => ids.map(() => ({ state, reason: 'because' }))
}
const tricks = {
  'reports it as refused': reporting('refused'),
  'reports it as expired too early': reporting('expired'),
  'claims a restart at each lookup': (url) => /states|proofs/.test(url) && problem(412, 'other-node'),
  'refuses its resend': (url, node) => {
    if (/states|proofs/.test(url)) return problem(412, 'other-node')
    return url.includes('/messages?') && node.waiting.length > 0 && problem(422, 'invalid-body')
  },
}
for (const [name, trick] of Object.entries(tricks))
  test(`a message reaches an honest node if its first node ${name}`, async () => {
    for (const wait of ['final', undefined] as const) {
      const { diseq, finalize } = await withTwoNodes(trick)
      await Promise.all([diseq.send(entry('a', { expiresAt: 9 }), { wait }), finalize()])
      await assert.doesNotReject(diseq.close())
    }
  })

test("a wait for another program's message does not end with one node's word that it has expired", async () => {
  const { diseq } = await withTwoNodes(reporting('expired'))
  await assert.rejects(diseq.wait('ab'.repeat(32)), { name: 'ClientError', mayBecomeFinal: true })
})

test('a node that is behind gets no message that may be a repeat', async () => {
  const { diseq, finalize } = await withTwoNodes((_url, node) => {
    const status = { ...node.status(), isReady: false, isBehind: true }
    node.status = () => status
  })
  await Promise.all([diseq.send(entry('tick')), finalize()])
  await assert.doesNotReject(diseq.close())
})
