// A property of every way to write, on a real node: what the reference allows is accepted, and a call that is refused for
// its size, rights or quota stores and bills nothing. The sizes here come from the reference, not from the sources.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { homePaths } from '../../../src/state/home/home-paths.ts'
import { makeTestnet } from '../../../src/state/home/testnet.ts'
import { bearerOf, closed, tokenOf, tokensOf } from '../../support/accounts.ts'
import { BlobClient, blobNamespace, FrameSocket, requestOf } from '../../support/blob-client.ts'
import { isLong } from '../../support/extent.ts'
import { fc } from '../../support/fast-check.ts'
import { freePorts } from '../../support/free-ports.ts'
import { startLocalNode } from '../../support/local-network.ts'
import { tempDir } from '../../support/scope.ts'
import { waitFor } from '../../support/wait.ts'

const [messageMax, batchMax, smallBlobMax, blobMax] = [262_144, 524_288, 262_016, 8 * 2 ** 20]
const [own, other] = ['own', 'other'].map(blobNamespace)
const nameOf = (namespace) => `0x${Buffer.from(namespace, 'base64').toString('hex')}`
const sum = (numbers) => numbers.reduce((total, each) => total + each, 0)

/** The refill is too slow to hide a charge. */
const plans = {
  full: { burstBytes: 1e11 },
  scoped: { burstBytes: 1e11, namespaces: [`${nameOf(own)}*`] },
  exact: { burstBytes: 1e11, namespaces: [nameOf(own)] },
  poor: { burstBytes: 700_000 },
  reader: { bytesPerDay: 0 },
}
const blobRoutes = ['blob', 'blob batch', 'blob socket']
const routes = ['single', 'list', 'group', 'lines', 'schedule', ...blobRoutes]

/** Returns the call's items, and whether the reference allows their sizes. */
function sized(route, { sizes, slack, isAtBatchLimit, foreignAt }, eraBytes) {
  const overhead = eraBytes + (route === 'schedule' ? 9 : 70)
  const isBlob = blobRoutes.includes(route)
  const limit = isBlob ? smallBlobMax : messageMax - overhead
  const count = route === 'single' || route === 'schedule' ? 1 : sizes.length
  const lengths = sizes.slice(0, count).map((size) => (size === 'limit' ? limit + slack : size))
  const inBatch = () => 36 + sum(lengths.map((length) => length + overhead))
  const rest = batchMax - inBatch() - overhead + slack
  if (count > 1 && isAtBatchLimit && rest > 0) lengths.push(rest)
  const small = lengths.filter((length) => length <= limit)
  const isSplit = isBlob && small.length < lengths.length
  const fits = isSplit
    ? Math.max(...lengths) <= blobMax && sum(small) <= batchMax
    : small.length === lengths.length && (!(isBlob || route === 'group') || inBatch() <= batchMax)
  const items = lengths.map((length, at) => ({ length, namespace: at === foreignAt ? other : own }))
  return { items, fits, isSplit }
}

function mayWrite(account, route, { items, isSplit }) {
  if (plans[account].namespaces === undefined) return account !== 'reader'
  const isOwn = route !== 'schedule' && items.every(({ namespace }) => namespace === own)
  return isOwn && !(isSplit && account === 'exact')
}

let timestamp = 0

/** Resolves to the refusal, if any, and the ids that an NDJSON upload reports as accepted before it. */
async function send({ httpAddress, blobApiAddress }, route, account, items) {
  const post = (url, body, type = 'application/json') =>
    fetch(url, { method: 'POST', body, headers: { 'content-type': type, ...bearerOf(account) } })
  const blobs = items.map(({ namespace, length }) => ({
    namespace,
    data: Buffer.alloc(length, 7).toString('base64'),
  }))
  if (blobRoutes.includes(route)) {
    const call = requestOf('blob.Submit', [blobs, { wait_for_quota: false }])
    const { result, error } =
      route === 'blob socket'
        ? await overSocket(`${blobApiAddress}?token=${tokenOf(account)}`, call)
        : [await (await post(blobApiAddress, route === 'blob' ? call : `[${call}]`)).json()].flat()[0]
    if (error !== undefined) return { refusal: error.message }
    const read = await new BlobClient(blobApiAddress, bearerOf('full')).call('blob.GetAll', result, [
      own,
      other,
    ])
    assert.ok(read.length === blobs.length && read.every(({ data }, at) => data === blobs[at].data))
    return {}
  }
  const lines = blobs.map(({ namespace, data }) =>
    JSON.stringify({ namespace: nameOf(namespace), data, timestamp: ++timestamp }),
  )
  const url = `${httpAddress}/v1/messages`
  const reply = await {
    single: () => post(url, lines[0]),
    list: () => post(url, `[${lines}]`),
    group: () => post(`${url}?group=true`, `[${lines}]`),
    lines: () => post(url, lines.join('\n'), 'application/x-ndjson'),
    schedule: () =>
      post(
        `${httpAddress}/schedule`,
        `{"data":[${'7,'.repeat(items[0].length - 1)}7],"timestamp":${timestamp}}`,
      ),
  }[route]()
  const text = await reply.text()
  assert.ok(reply.status < 500, text)
  return reply.ok ? {} : { refusal: text, ids: route === 'lines' ? JSON.parse(text).ids : [] }
}

async function overSocket(address, call) {
  const socket = await FrameSocket.open(address)
  socket.send(call)
  return socket.next().finally(() => socket.close())
}

async function getText({ httpAddress }, path, account) {
  const reply = await fetch(`${httpAddress}/${path}`, { headers: bearerOf(account) })
  const text = await reply.text()
  assert.equal(reply.status, 200, text)
  return text
}

async function metric(node, name) {
  const text = await getText(node, 'metrics', 'full')
  return text.match(new RegExp(`(?<=^${name}\\S* ).+`, 'gm')).map(Number)
}

async function effectsOn(node, account) {
  const { httpAddress } = node
  const get = async (path) => JSON.parse(await getText(node, `v1/${path}`, account))
  // An accepted message may still be in the log, which a later one takes along.
  const marker = await fetch(`${httpAddress}/v1/messages?wait=final`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', ...bearerOf('marker') },
    body: JSON.stringify({ data: '', timestamp: ++timestamp }),
  })
  assert.equal(marker.status, 200, await marker.text())
  await waitFor('the pool is empty', async () => (await get('status')).pool.messageCount === 0)
  return {
    messages: sum(await metric(node, 'diseq_chain_messages_total')),
    balance: (await get('account')).balanceBytes,
  }
}

async function aNode(t, eraBlocks) {
  const port = await freePorts(3)
  const shape = { chain: 'test', faultModel: 'byzantine', validators: 1, protocol: 4 }
  const ports = { baseHttpPort: port, baseP2pPort: port + 1 }
  const [{ home }] = makeTestnet(join(tempDir(t), 'net'), { ...shape, ...ports }, Date.now()).nodes
  const paths = homePaths(home)
  writeFileSync(
    paths.genesis,
    JSON.stringify({ ...JSON.parse(readFileSync(paths.genesis, 'utf8')), eraBlocks }),
  )
  const accounts = Object.entries({ ...plans, marker: plans.full }).map(([name, plan]) => [
    name,
    { bytesPerDay: 1_000, read: 'all', ...plan, ...tokensOf(name) },
  ])
  writeFileSync(paths.accounts, JSON.stringify({ ...closed, accounts: Object.fromEntries(accounts) }))
  // Tokens are rate limited on loopback too, and a fast machine would reach the limit.
  return startLocalNode(t, home, { blobApi: `127.0.0.1:${port + 2}`, rateLimitPerSecond: '0' })
}

const size = fc.constantFrom(1, 300, 150_000, 'limit', 'limit', 600_000)
const calls = fc.record({
  account: fc.constantFrom('full', 'full', 'scoped', ...Object.keys(plans)),
  sizes: fc.array(size, { minLength: 1, maxLength: 4 }),
  slack: fc.constantFrom(0, 1),
  isAtBatchLimit: fc.boolean(),
  foreignAt: fc.nat(8),
})
const examples = [
  ...[0, 1].flatMap((slack) => [
    { sizes: ['limit'], slack },
    { sizes: [150_000, 150_000], isAtBatchLimit: true, slack },
  ]),
  { sizes: [2_000_000, 250_000, 250_000] },
  { sizes: [600_000, 1], account: 'scoped', foreignAt: 1 },
  { sizes: Array(5).fill('limit'), account: 'scoped', foreignAt: 4 },
  { sizes: [300_000, 600_000], account: 'poor' },
].map((call) => [{ account: 'full', slack: 0, ...call }])
const largest = [blobMax, blobMax + 1].map((length) => [{ account: 'full', slack: 0, sizes: [length] }])

for (const eraBlocks of [undefined, 100_000])
  test(`a write is accepted as the reference says, or has no effect, ${eraBlocks ? 'with' : 'without'} eras`, async (t) => {
    const node = await aNode(t, eraBlocks)
    for (const route of routes) {
      const property = fc.property(calls, async ({ account, ...call }) => {
        const plan = sized(route, call, eraBlocks ? 8 : 0)
        const before = await effectsOn(node, account)
        const { refusal, ids = [] } = await send(node, route, account, plan.items)
        const after = await effectsOn(node, account)
        const stored = after.messages - before.messages - 1
        const isAllowed = plan.fits && mayWrite(account, route, plan)
        if (refusal === undefined) assert.ok(isAllowed && stored >= plan.items.length, `${stored} stored`)
        else {
          assert.ok(!isAllowed || (account === 'poor' && /quota/.test(refusal)), refusal)
          assert.equal(stored, ids.length, refusal)
        }
        assert.equal(after.balance < before.balance, stored > 0, refusal)
      })
      const given = route === 'blob' ? [...examples, ...largest] : examples
      const numRuns = given.length + (isLong ? 100 : 8)
      await t.test(route, () => fc.assert(property, { examples: given, numRuns, endOnFailure: true }))
    }
    assert.deepEqual(await metric(node, 'diseq_writes_held_bytes'), [0, 0])
  })
