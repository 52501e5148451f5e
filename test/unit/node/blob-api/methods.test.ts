import assert from 'node:assert/strict'
import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { BlobChain } from '../../../../src/node/blob-api/chain.ts'
import { commitmentOf } from '../../../../src/node/blob-api/commitment.ts'
import { lastMessageOf } from '../../../../src/node/blob-api/cut-blobs.ts'
import { timedOut } from '../../../../src/node/blob-api/errors.ts'
import { listOfPieces } from '../../../../src/node/blob-api/large-blobs.ts'
import { Methods } from '../../../../src/node/blob-api/methods.ts'
import { messageNamespaceOf } from '../../../../src/node/blob-api/namespace.ts'
import type { CallStore } from '../../../../src/node/blob-api/ports.ts'
import { requestOf } from '../../../../src/node/blob-api/rpc.ts'
import { Turns } from '../../../../src/node/blob-api/turns.ts'
import { BlobCallFile } from '../../../../src/node/process/blob-call-file.ts'
import { unpaced } from '../../../../src/util/steps.ts'
import { FakeNode } from '../../../support/api-node.ts'
import { type BlobJson, blobNamespace, blobOf } from '../../../support/blob-client.ts'
import { tempDir } from '../../../support/scope.ts'

const rollup = blobNamespace('rollup')
const other = blobNamespace('other')

function methodsOf(test: TestContext, node = new FakeNode(), calls?: CallStore) {
  const methods = new Methods(node, undefined, calls)
  methods.start()
  test.after(() => methods.stop())
  const call = async <T>(method: string, ...params: unknown[]): Promise<T> => {
    const { signal } = new AbortController()
    return (await methods.answer({ method, params, address: '127.0.0.1', signal })) as T
  }
  /** Submits texts, lets a block take them, and returns its height. */
  const submit = async (...texts: string[]): Promise<number> => {
    const isTaken = node.nextSubmission()
    const height = call<number>(
      'blob.Submit',
      texts.map((text) => blobOf(rollup, text)),
      null,
    )
    await isTaken
    node.finalise()
    return height
  }
  return { node, methods, call, submit }
}

test('submitted blobs come back from their block, in order, and equal ones count twice', async (t) => {
  const { call, submit } = methodsOf(t)
  assert.equal(await submit('a=1', 'b=2', 'a=1'), 1)
  const blobs = await call<BlobJson[]>('blob.GetAll', 1, [other, rollup])
  assert.deepEqual(
    blobs.map(({ data, index }) => [Buffer.from(data, 'base64').toString(), index]),
    [
      ['a=1', 0],
      ['b=2', 1],
      ['a=1', 2],
    ],
  )
  const [, second] = blobs
  assert.deepEqual(await call('blob.Get', 1, rollup, second?.commitment), second)
  assert.equal(await call('blob.GetAll', 1, [other]), null)
})

test("a message that was sent to the namespace's text by another way is a blob", async (t) => {
  const { node, call } = methodsOf(t)
  const namespace = `0x${Buffer.from(rollup, 'base64').toString('hex')}`
  await node.submitMessages([{ namespace, data: Buffer.from('x=1'), timestamp: 0 }], { address: '' })
  node.finalise()
  const [blob] = await call<BlobJson[]>('blob.GetAll', 1, [rollup])
  assert.equal(blob?.data, Buffer.from('x=1').toString('base64'))
})

test('the proof of a blob is the finality proof of its message, and the chain says what is included', async (t) => {
  const { node, call, submit } = methodsOf(t)
  await submit('a=1')
  const [blob] = await call<BlobJson[]>('blob.GetAll', 1, [rollup])
  const view = await node.block(1)
  assert(view?.kind === 'final')
  node.proofTexts.set(`message ${view.messages[0]?.id}`, '{"proof":1}')
  const proof = await call<{ nodes: string[] }[]>('blob.GetProof', 1, rollup, blob?.commitment)
  assert.deepEqual(proof, [
    { start: 0, end: 1, nodes: [btoa('{"proof":1}')], is_max_namespace_ignored: false },
  ])
  assert.equal(await call('blob.Included', 1, rollup, proof, blob?.commitment), true)
  assert.equal(await call('blob.Included', 1, other, proof, blob?.commitment), false)
  for (const none of [null, { start: 0, end: 1, nodes: [] }])
    assert.equal(await call('blob.Included', 1, rollup, none, blob?.commitment), true)
  await submit('a=1', 'b=2')
  const [entry] = proof
  for (const [height, wrong] of [
    [1, []],
    [1, [entry, entry]],
    [1, [{ ...entry, start: 1, end: 2 }]],
    [1, [{ ...entry, nodes: [btoa('{"proof":2}')] }]],
    [2, proof],
  ])
    assert.equal(await call('blob.Included', height, rollup, wrong, blob?.commitment), false)
})

test('errors have the texts by which clients tell them apart', async (t) => {
  const { node, call, submit } = methodsOf(t)
  await submit('a=1')
  const refused = (text: RegExp, method: string, ...params: unknown[]) =>
    assert.rejects(call(method, ...params), text)
  await refused(/blob: not found/, 'blob.Get', 1, rollup, btoa('no commitment'))
  await refused(/given height is from the future/, 'blob.GetAll', 2, [rollup])
  await refused(/given height is from the future/, 'header.GetByHeight', 2)
  await refused(/not use data availability sampling/, 'share.SharesAvailable', 1)
  await refused(/no blobs provided/, 'blob.Submit', [], null)
  node.refusal = { kind: 'refused', code: 'too-large', reason: 'large' }
  await refused(/blob: over size limit/, 'blob.Submit', [blobOf(rollup, 'a=1')], null)
})

test('blobs that Celestia refuses are refused by name', async (t) => {
  const { call } = methodsOf(t)
  const blob = blobOf(rollup, 'a=1')
  const wrong: [object, RegExp][] = [
    [{ ...blob, namespace: btoa('short') }, /blob 0: namespace: expected a namespace of 29 bytes, got 5/],
    [{ ...blob, namespace: blobNamespace('\x01') }, /reserved/],
    [{ ...blob, namespace: Buffer.alloc(29, 1).toString('base64') }, /version 0/],
    [{ ...blob, data: '' }, /must not be empty/],
    [{ ...blob, data: '?' }, /base64/],
    [{ ...blob, share_version: 1 }, /share_version: only 0/],
    [{ ...blob, commitment: btoa('another') }, /commitment: does not match the data/],
  ]
  for (const [value, sentence] of wrong) await assert.rejects(call('blob.Submit', [value], null), sentence)
})

test('a header has its heights as numbers and text where rollups read them', async (t) => {
  const { node, call } = methodsOf(t)
  for (let height = 1; height <= 3; height += 1) node.finalise()
  interface HeaderJson {
    readonly header: { readonly height: number; readonly chain_id: string; readonly time: string }
    readonly commit: { readonly height: number }
    readonly height: string
  }
  const head = await call<HeaderJson>('header.NetworkHead')
  assert.deepEqual([head.header.height, head.commit.height, head.height], [3, 3, '3'])
  assert.deepEqual([head.header.chain_id, head.header.time], ['test', '2023-11-14T22:13:24.500Z'])
  const first = await call('header.GetByHeight', 1)
  const range = await call<HeaderJson[]>('header.GetRangeByHeight', first, 4)
  assert.deepEqual(
    range.map(({ header }) => header.height),
    [2, 3],
  )
  const { commit } = await call('header.GetByHeight', 2)
  assert.equal((await call('header.GetByHash', commit.block_id.hash)).header.height, 2)
  await assert.rejects(call('header.GetByHash', 'AB'.repeat(32)), { message: 'header: not found' })
  const state = await call('header.SyncState')
  const names = ['id', 'height', 'from_height', 'to_height', 'from_hash', 'to_hash', 'start', 'end', 'error']
  assert.deepEqual(Object.keys(state), names)
  assert.deepEqual([state.height, state.from_height, state.to_height, state.error], [3, 1, 3, null])
  const next = call<HeaderJson>('header.WaitForHeight', 4)
  node.finalise()
  assert.equal((await next).header.height, 4)
})

test('a large blob comes back whole, and a list of others’ pieces is no blob', async (t) => {
  const { node, call } = methodsOf(t)
  const data = Buffer.from(Array.from({ length: 600_000 }, (_, at) => at % 251)).toString('base64')
  let isTaken = node.nextSubmission()
  const height = call<number>('blob.Submit', [blobOf(rollup, 'a=1'), { namespace: rollup, data }], null)
  await isTaken
  isTaken = node.nextSubmission()
  node.finalise()
  await isTaken
  node.finalise()
  assert.equal(await height, 2)
  const blobs = await call<BlobJson[]>('blob.GetAll', 2, [rollup])
  assert.deepEqual(
    blobs.map((blob) => blob.data),
    [btoa('a=1'), data],
  )
  assert.equal(await call('blob.GetAll', 1, [rollup]), null)

  const list = (await node.block(2))?.kind === 'final' ? await node.block(2) : undefined
  assert(list?.kind === 'final')
  const own = list.messages.filter(({ message }) => !message.namespace?.includes('/'))
  assert.deepEqual(
    own.map(({ message }) => message.data.length),
    [3, 0],
    'an empty message marks the large blob',
  )
  const pieces = list.messages[1]?.message.data ?? new Uint8Array()
  const namespace = `0x${Buffer.from(other, 'base64').toString('hex')}/l`
  await node.submitMessages([{ namespace, data: pieces, timestamp: 0 }], { address: '' })
  node.finalise()
  assert.equal(await call('blob.GetAll', 3, [other]), null)
  const tooLarge = Buffer.alloc(8 * 1024 * 1024 + 1).toString('base64')
  await assert.rejects(
    call('blob.Submit', [{ namespace: rollup, data: tooLarge }], null),
    /blob: over size limit/,
  )
})

test('lists in many namespaces cannot make one call assemble gigabytes', async (t) => {
  const { node, call } = methodsOf(t)
  const namespaces = ['aa', 'bb', 'cc', 'dd', 'ee'].map(blobNamespace)
  for (const each of namespaces) {
    const name = `0x${Buffer.from(each, 'base64').toString('hex')}`
    const piece = { namespace: `${name}/p`, data: Buffer.alloc(250_000), timestamp: 0 }
    const submission = await node.submitMessages([piece], { address: '' })
    assert(submission.kind === 'accepted')
    const data = listOfPieces(Array(31).fill(submission.ids[0]))
    const lists = [0, 1, 2, 3].map((timestamp) => ({ namespace: `${name}/l`, data, timestamp }))
    await node.submitMessages(lists, { address: '' })
  }
  node.finalise()
  await assert.rejects(call('blob.GetAll', 1, namespaces), /too large for one call; ask for at most 4/)
})

test("a block's lists share one lookup of its validator set", async (t) => {
  const { node, call } = methodsOf(t)
  const namespace = `0x${Buffer.from(rollup, 'base64').toString('hex')}/l`
  const lists = Array.from({ length: 50 }, (_, timestamp) => ({
    namespace,
    data: new Uint8Array(),
    timestamp,
  }))
  await node.submitMessages(lists, { address: '' })
  node.finalise()
  const lookup = t.mock.method(node, 'validatorSet')
  assert.equal(await call('blob.GetAll', 1, [rollup]), null)
  assert.equal(lookup.mock.callCount(), 1)
})

test('invalid lists in many namespaces cannot make one call read thousands of blocks', async (t) => {
  const { node, call } = methodsOf(t)
  const namespaces = ['aa', 'bb', 'cc', 'dd', 'ee'].map(blobNamespace)
  const { ids } = await node.submitMessages([{ data: Buffer.from('a'), timestamp: 0 }], { address: '' })
  for (const each of namespaces) {
    const namespace = `0x${Buffer.from(each, 'base64').toString('hex')}/l`
    const lists = Array.from({ length: 70 }, (_, timestamp) => ({
      namespace,
      data: listOfPieces(ids),
      timestamp,
    }))
    await node.submitMessages(lists, { address: '' })
  }
  node.finalise()
  assert.equal(await call('blob.GetAll', 1, namespaces.slice(1)), null)
  await assert.rejects(call('blob.GetAll', 1, namespaces), /at most 4 at a time/)
})

test('a retried read does not hash a large blob again, despite new blocks and many small closing messages', async () => {
  const node = new FakeNode()
  const namespace = Buffer.from(rollup, 'base64')
  const name = `0x${namespace.toString('hex')}`
  const closing = (sizeBytes: number, timestamp: number) => ({
    namespace: `${name}/b`,
    data: lastMessageOf([], new Uint8Array(sizeBytes)),
    timestamp,
  })
  const small = Array.from({ length: 4_096 }, (_, timestamp) => closing(1, timestamp))
  await node.submitMessages([closing(20_000, 0), ...small], { address: '' })
  for (let height = 1; height <= 10; height += 1) node.finalise()
  const block = node.block.bind(node)
  node.block = async (height) => structuredClone(await block(height))
  const chain = new BlobChain(node)
  const first = await chain.blobs(1, [namespace], unpaced)
  for (let height = 2; height <= 10; height += 1) await chain.block(height, unpaced)
  const again = await chain.blobs(1, [namespace], unpaced)
  const kept = again.filter(({ commitment }, at) => commitment === first[at]?.commitment)
  assert.deepEqual(
    kept.map(({ data }) => data.length),
    [20_000],
  )
})

test('parameters can be given by name', () => {
  const ask = (params: unknown) => requestOf({ id: 1, method: 'blob.Get', params }).params
  assert.deepEqual(ask({ commitment: 'c', height: 2, namespace: 'n' }), [2, 'n', 'c'])
  assert.deepEqual(ask([2, 'n', 'c']), [2, 'n', 'c'])
  assert.throws(
    () => ask({ hight: 2 }),
    /params: blob.Get has no parameter "hight"; expected height, namespace, commitment/,
  )
})

test('blocks that the node has let go are below the tail', async (t) => {
  const { node, call } = methodsOf(t)
  for (let height = 1; height <= 4; height += 1) node.finalise()
  node.first = 4
  for (const method of ['blob.GetAll', 'header.GetByHeight', 'header.WaitForHeight'])
    await assert.rejects(call(method, 2, [rollup]), { message: 'requested header (2) is below Tail (4)' })
  assert.equal((await call('header.Tail')).header.height, 4)
  assert.equal((await call('header.SyncState')).from_height, 4)
})

test('a call whose blobs an outsider has separated fails, and submits none of them again', async (t) => {
  const { node, call } = methodsOf(t)
  const isTaken = node.nextSubmission()
  const height = call<number>('blob.Submit', [blobOf(rollup, 'a=1'), blobOf(rollup, 'b=2')], null)
  await isTaken
  node.finalise(1)
  node.finalise()
  // The proxy does not submit elsewhere after this code.
  await assert.rejects(height, { code: -32602, message: /final at height 1 and 2, but not contiguously/ })
  assert.equal(node.submissions.length, 1)
})

/** A node that makes a block of each submission, and a call that its client abandons once its group is pending. */
async function afterTimeout(t: TestContext, blobs: readonly object[]) {
  const { node, methods, call } = methodsOf(t)
  const gone = new AbortController()
  const accept = node.submitMessages.bind(node)
  node.submitMessages = async (messages, context) => {
    const submission = await accept(messages, context)
    if ('isGroup' in context && context.isGroup && !gone.signal.aborted) gone.abort()
    else node.finalise()
    return submission
  }
  const first = methods.answer({
    method: 'blob.Submit',
    params: [blobs],
    address: '127.0.0.1',
    signal: gone.signal,
  })
  await assert.rejects(first, { message: timedOut })
  const countAt = async (height: number) =>
    (await call<BlobJson[] | null>('blob.GetAll', height, [rollup]))?.length ?? 0
  return { node, methods, call, countAt }
}

test('the retry of a call that timed out adds no copy, and a later equal call does', async (t) => {
  const large = { namespace: rollup, data: Buffer.alloc(600_000).toString('base64') }
  for (const blobs of [
    [blobOf(rollup, 'a'), blobOf(rollup, 'a')],
    [large, blobOf(rollup, 'a')],
  ]) {
    const { node, call, countAt } = await afterTimeout(t, blobs)
    node.finalise()
    const height = node.tipHeight()
    assert.equal(await call('blob.Submit', blobs), height)
    assert.deepEqual([await countAt(height), await countAt(node.tipHeight())], [2, 0])
    const later = await call<number>('blob.Submit', blobs)
    assert.deepEqual([later > height, await countAt(later)], [true, 2])
  }
})

test('the retry of a call that a crash has interrupted adds no copy, and an equal call after a result does', async (t) => {
  const [node, path] = [new FakeNode(), join(tempDir(t), 'blob-calls')]
  const restart = async () => {
    const file = await BlobCallFile.open(path, { warn: () => assert.fail() })
    return { file, ...methodsOf(t, node, file) }
  }
  const blobs = [blobOf(rollup, 'a')]
  const first = await restart()
  assert.equal(await first.submit('b'), 1)
  const isTaken = node.nextSubmission()
  const gone = new AbortController()
  const lost = first.methods.answer({
    method: 'blob.Submit',
    params: [blobs],
    address: '127.0.0.1',
    signal: gone.signal,
  })
  await isTaken
  gone.abort()
  await assert.rejects(lost, { message: timedOut })
  appendFileSync(path, '{"digest":"torn')
  node.finalise()

  const second = await restart()
  assert.equal(await second.call('blob.Submit', blobs), 2)
  await second.file.flush()
  const third = await restart()
  assert.deepEqual([await third.submit('a'), await third.submit('b')], [3, 4])
  await third.file.flush()
})

test('a call that cannot be recorded submits nothing', async (t) => {
  const file = await BlobCallFile.open(join(tempDir(t), 'gone/blob-calls'), { warn: () => undefined })
  const { node, call } = methodsOf(t, new FakeNode(), file)
  await assert.rejects(call('blob.Submit', [blobOf(rollup, 'a')]), { code: 'ENOENT' })
  assert.equal(node.submissions.length, 0)
})

test("a refused retry stays in doubt, and another client's equal call is no retry", async (t) => {
  const blobs = [blobOf(rollup, 'a')]
  const { node, methods, call } = await afterTimeout(t, blobs)
  node.refusal = { kind: 'refused', code: 'not-ready', reason: 'stopping' }
  await assert.rejects(call('blob.Submit', blobs), { message: timedOut })
  node.refusal = undefined
  const others = { method: 'blob.Submit', params: [blobs], address: '192.0.2.1', signal: t.signal }
  assert.equal(await methods.answer(others), 2)
  assert.equal(await call('blob.Submit', blobs), 1)
})

test('a retry whose blocks are pruned fails once, and the next call is new', async (t) => {
  const blobs = [blobOf(rollup, 'a')]
  const { node, call } = await afterTimeout(t, blobs)
  const { mock } = t.mock.method(node, 'submitMessages')
  node.refusal = { kind: 'refused', code: 'pruned', reason: 'pruned' }
  await assert.rejects(call('blob.Submit', blobs), /may be final already/)
  node.refusal = undefined
  assert.equal(await call('blob.Submit', blobs), 2)
  assert.deepEqual(
    mock.calls.map((each) => (each.arguments[1] as { since?: number }).since),
    [1, undefined],
  )
})

test('a call whose pieces have become too old stores none of its blobs', async (t) => {
  const { node, call } = methodsOf(t)
  void node.nextSubmission().then(() => {
    for (let count = 0; count <= 1_024; count++) node.finalise()
  })
  const large = { namespace: rollup, data: Buffer.alloc(300_000).toString('base64') }
  await assert.rejects(call('blob.Submit', [blobOf(rollup, 'a'), large]), /timed out.*too old/)
  assert.equal(node.submissions.length, 1)
})

test('a refusal after a stall of the disk is a timeout, because the first write goes on', async (t) => {
  const { node, call } = methodsOf(t)
  const refusals = [
    { kind: 'refused', code: 'no-validator', reasonCode: 'disk-stalled', reason: 'stalled' },
    { kind: 'refused', code: 'not-ready', reason: 'stopping' },
  ]
  node.submitMessages = async () => refusals.shift()
  await assert.rejects(call('blob.Submit', [blobOf(rollup, 'a=1')], null), {
    message: 'timed out waiting for tx to be included in a block',
  })
  assert.equal(refusals.length, 0)
})

test('the wait for all blocks ends when the node is ready, also without a new block, and fails if it is cut short', async (t) => {
  const { node, call } = methodsOf(t)
  const readiness = t.mock.method(node, 'readiness', () => ({ isReady: false }))
  const cut = { method: 'header.SyncWait', params: [], address: '', signal: AbortSignal.abort() }
  await assert.rejects(new Methods(node).answer(cut), /timed out before the node had all blocks/)
  const wait = call('header.SyncWait')
  readiness.mock.restore()
  assert.equal(await wait, null)
})

test('calls of one connection keep their order past a large blob and a full pool', async (t) => {
  const { node, methods, call } = methodsOf(t)
  const submitMessages = node.submitMessages.bind(node)
  let refusals = 1
  t.mock.method(node, 'submitMessages', async (...args: Parameters<typeof submitMessages>) => {
    if (refusals-- > 0) return { kind: 'refused', code: 'pool-full', reason: '', retryAfterSeconds: 0 }
    const submission = await submitMessages(...args)
    setImmediate(() => node.finalise())
    return submission
  })
  const texts = ['1', '2', '3'.repeat(node.limits().maxMessageBytes + 1), '4']
  const shared = { address: '', signal: new AbortController().signal, turns: new Turns() }
  const heights = await Promise.all(
    texts.map((text) =>
      methods.answer({ method: 'blob.Submit', params: [[blobOf(rollup, text)]], ...shared }),
    ),
  )
  const firsts: string[] = []
  for (const height of new Set((heights as number[]).sort((a, b) => a - b)))
    for (const { data } of await call<BlobJson[]>('blob.GetAll', height, [rollup])) firsts.push(atob(data)[0])
  assert.deepEqual(firsts, ['1', '2', '3', '4'])
})

test('other work runs while the commitments of a call are checked', async (t) => {
  const { call } = methodsOf(t)
  const commitment = commitmentOf(Buffer.from(rollup, 'base64'), Buffer.from('a=1'))
  const blob = { ...blobOf(rollup, 'a=1'), commitment: Buffer.from(commitment).toString('base64') }
  const blobs = [...Array(300).fill(blob), { ...blob, commitment: btoa('another') }]
  let hasRun = false
  setImmediate(() => {
    hasRun = true
  })
  await assert.rejects(call('blob.Submit', blobs, null), /blob 300: commitment: does not match/)
  assert.ok(hasRun)
})

test('a node that is behind denies no header, and names the head once it has it', async (t) => {
  const { node, call, submit } = methodsOf(t)
  const unknown = () => call('header.GetByHash', 'AB'.repeat(32))
  node.ready = { isReady: false, code: 'no-quorum', reason: 'halted' }
  await assert.rejects(unknown(), /header: not found/)
  await call('header.NetworkHead')
  node.ready = { isReady: false, code: 'catching-up', reason: 'catching up' }
  await assert.rejects(unknown(), /syncing in progress/)
  await assert.rejects(call('header.NetworkHead'), /syncing in progress/)
  await assert.rejects(call('blob.GetAll', 1, [rollup]), /from the future/)
  node.bestKnownHeight = () => 1
  const head = call<{ height: string }>('header.NetworkHead')
  await submit('a=1')
  assert.equal((await head).height, '1')
})

test('a read of over 24 MiB of blobs starts again in the lane for large reads, and returns them all', async () => {
  const node = new FakeNode()
  node.finalise()
  const namespace = messageNamespaceOf(Buffer.from(rollup, 'base64'))
  const message = { namespace, data: new Uint8Array(64 * 1024).fill(7) }
  const genuine = await node.block(1)
  for (const [count, expected] of [
    [384, ['blob']],
    [385, ['blob', 'large']],
  ] as const) {
    node.block = async () => ({ ...genuine, messages: Array(count).fill({ id: 'same', message }) }) as never
    const lanes: string[] = []
    const begin = async (lane: string) => {
      lanes.push(lane)
      return unpaced
    }
    const call = {
      method: 'blob.GetAll',
      params: [1, [rollup]],
      address: '',
      signal: new AbortController().signal,
    }
    const blobs = (await new Methods(node).answer({
      ...call,
      reading: { begin, laneFrom: () => 'live' },
    })) as { data: string }[]
    assert.deepEqual([lanes, blobs.length], [expected, count])
    assert.equal(JSON.parse(JSON.stringify(blobs.at(-1))).data, Buffer.from(message.data).toString('base64'))
  }
})
