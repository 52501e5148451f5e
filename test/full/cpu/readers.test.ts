// Every reader against a first node that lacks blocks, alone and beside a healthy node. An answer is complete, or says
// that it is not.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { after, describe, it, type TestContext } from 'node:test'
import { BlobServer, ProxyMethods, Upstreams } from '../../../src/node/blob-api/index.ts'
import { Methods } from '../../../src/node/blob-api/methods.ts'
import {
  Client,
  NamespaceSequencer,
  senderOfSeed,
  signMessage,
  VerifiedClient,
} from '../../../src/client/index.ts'
import { consume, genesisBlock, LightClient } from '../../../src/client/consumer/index.ts'
import { newestHeaderOf } from '../../../src/proofs/attach-sets.ts'
import { dataKey } from '../../../src/proofs/index.ts'
import { findAnnouncement, followRounds, openAuction } from '../../../src/client/sealed/index.ts'
import { aMessage } from '../../support/chain-builder.ts'
import { serverOf } from '../../support/chain-node.ts'
import { ReadingNode } from '../../support/chains/reading-node.ts'
import { diseq } from '../../support/operators.ts'
import { provenChain } from '../../support/proven-chain.ts'
import { lacksPython, pythonVerifier } from '../../support/python.ts'
import { tempDir } from '../../support/scope.ts'
import { runProgram } from '../../support/spawn.ts'
import { deadline, World } from '../../unit/client/sealed/world.ts'

// The namespace "log" has one message in each of the blocks 1 to 5, and in block 8. Block 3 announces an auction, the
// next two have a bid each, and blocks 6 and 7 open them.
const world = await World.make({ validatorCount: 1 })
const { trust } = world.chain
const seller = senderOfSeed(new Uint8Array(32).fill(1))
const entry = (height: number) => aMessage(`entry-${height}`, { namespace: 'log' })
const terms = Buffer.from(`auction deadline ${new Date(deadline).toISOString()}\nanyone`)
const announcement = { namespace: 'lot', data: terms, timestamp: 0, expiresAt: 4_096 }
await world.block(entry(1))
await world.block(entry(2))
await world.block(entry(3), await signMessage({ trust, sender: seller, message: announcement }))
await world.block(entry(4), await world.bid('bid-4'))
await world.block(entry(5), await world.bid('bid-5'))
world.timeMs = deadline
await openAuction({ ...world.reader(), opensAt: deadline, from: 1 })
await world.block(entry(8))
assert.equal(world.blocks.length, 8)
const timeOf = (height: number) => world.blocks[height - 1].final.block.header.time
const idOf = (height: number) =>
  world.blocks[height - 1].messages.find(({ message }) => message.namespace === 'log').id

async function aNode({ height = 8, first = 1, ...fields } = {}) {
  const chain = await provenChain({ validatorCount: 1 })
  for (const [at, { messages }] of world.blocks.slice(0, height).entries())
    await chain.builder.addBlock({ messages: messages.map(({ message }) => message), timeMs: timeOf(at + 1) })
  const node = Object.assign(await ReadingNode.of(chain), fields)
  node.pendingIds.add(idOf(8))
  if (first > 1) await Array.fromAsync(chain.builder.store.prune({ whole: first, ids: first }))
  const local = { host: '127.0.0.1', port: 0 }
  const options = { maxBodyBytes: 10_000, maxConnections: 100, corsOrigins: [], onFailure: assert.ifError }
  const blobs = new BlobServer(new Methods(node), options)
  after(() => blobs.close())
  return {
    blobs,
    url: await serverOf(node).app.listen(local),
    blobUrl: `http://127.0.0.1:${(await blobs.listen(local)).port}`,
  }
}

const [healthy, ahead] = [await aNode(), await aNode()]
const faulty = {
  'lags without knowing it': await aNode({ height: 2 }),
  'is catching up': await aNode({
    height: 2,
    ready: { isReady: false, code: 'catching-up', reason: 'catching up: 6 blocks behind' },
  }),
  'has pruned': await aNode({ first: 5 }),
  'understates its height': await aNode({ reportedHeight: 2 }),
}
type Fault = keyof typeof faulty
type Node = typeof healthy

const hanging = createServer((socket) => socket.unref().on('error', () => undefined))
  .listen(0, '127.0.0.1')
  .unref()
const closing = createServer((socket) => socket.destroy())
  .listen(0, '127.0.0.1')
  .unref()
await Promise.all([once(hanging, 'listening'), once(closing, 'listening')])

const scratch = tempDir()
let fileCount = 0
function file(content?: unknown): string {
  const path = join(scratch, String(fileCount++))
  if (content !== undefined)
    writeFileSync(path, typeof content === 'string' ? content : JSON.stringify(content))
  return path
}
const genesis = ['--genesis', file(world.chain.genesisText)]
const items = await Array.fromAsync(consume({ trust, nodes: [healthy.url], namespace: 'log', to: 8 }))
const cursorAt5 = items[4].cursor
const checkpoint = ['--checkpoint', file(items.at(-1).cursor.checkpoint)]

/** What a reader returned, as text, and its notes. A reader that fails throws instead. */
type Result = string | { readonly answer: string; readonly notes: string }
type Read = (nodes: readonly Node[], t: TestContext) => Promise<Result>

const urlsOf = (nodes: readonly Node[]) => nodes.map(({ url }) => url)
const over = (nodes: readonly Node[]) => ({ nodes: urlsOf(nodes), trust, busyTimeoutMs: 600 })
const client = (nodes: readonly Node[]) => new Client(over(nodes))
const heights = async (blocks) => (await Array.fromAsync(blocks, ({ height }) => height)).join(' ')
const messagesIn = (all) => heights(all.filter(({ kind = 'message' }) => kind === 'message'))
const texts = (bids) => bids.map(({ content }) => Buffer.from(content)).join(' ')
const jsonLines = (out: string) => out.match(/.+/g)?.map((line) => JSON.parse(line)) ?? []

/** For readers that are meant to wait for blocks: fails with what they have reported, if they still wait after 1 s. */
async function waiting(nodes: readonly Node[], read: (options: object) => Promise<string>): Promise<string> {
  const failures: string[] = []
  const signal = nodes.length === 1 ? AbortSignal.timeout(1_000) : undefined
  const answer = await read({ signal, onFailure: ({ message }) => failures.push(message) }).catch((error) =>
    signal?.aborted ? '' : Promise.reject(error),
  )
  if (signal?.aborted) throw new Error(`still waiting ${failures[0] ?? ''}`)
  return answer
}

function outcomeOf({ code, out, err }, parse): Promise<Result> {
  if (code !== 0) throw new Error(err)
  return Promise.resolve(parse(out)).then((answer) => ({ answer: String(answer), notes: err }))
}

/** Commands that took one node in earlier releases ask the last one first. */
function command(parse: (out: string) => unknown, ...args: (string | (() => string))[]): Read {
  return async (nodes) => {
    const urls = ['follow', 'open'].includes(args[0] as string) ? urlsOf(nodes) : urlsOf(nodes).reverse()
    const words = args.map((word) => (typeof word === 'string' ? word : word()))
    return outcomeOf(await diseq([...words, ...urls.flatMap((url) => ['--node', url])]), parse)
  }
}
const lines = (out: string) => messagesIn(jsonLines(out))
const follow = (...args) => command(lines, 'follow', '--json', '--namespace', 'log', ...args)
const light = (...args) => follow('--light', ...genesis, '--to', 'latest', ...args)
const headers = (...args) =>
  command(lines, 'follow', '--json', '--light', ...genesis, '--to', 'latest', ...args)
const proof = (...args) => command((out) => newestHeaderOf(jsonLines(out).at(-1))?.height, 'proof', ...args)
const heightIn = (out: string) => JSON.parse(out).height
const since = (height: number) => ['--since', new Date(timeOf(height)).toISOString()]

function python(...args: (string | (() => string))[]): Read {
  return async (nodes, t) => {
    const words = args.map((word) => (typeof word === 'string' ? word : word()))
    const urls = urlsOf(nodes).flatMap((url) => ['--node', url])
    const all = [
      pythonVerifier,
      'follow',
      ...genesis,
      '--namespace',
      'log',
      '--to',
      'latest',
      ...words,
      ...urls,
    ]
    return outcomeOf(await runProgram(t, 'python3', all), lines)
  }
}

function proxy(method: string, ...params: unknown[]): Read {
  return async (nodes) => {
    const log = { info: () => undefined, warn: () => undefined }
    const upstreams = new Upstreams(
      nodes.map(({ blobUrl }) => blobUrl),
      log,
    )
    try {
      await upstreams.start()
      const call = { method, params, address: '', signal: new AbortController().signal }
      return (await new ProxyMethods(upstreams, log).answer(call)).height
    } finally {
      upstreams.stop()
    }
  }
}

async function untilEmpty(next: () => Promise<readonly number[]>): Promise<string> {
  const all: number[] = []
  for (let page = await next(); page.length > 0; page = await next()) all.push(...page)
  return all.join(' ')
}

const log = '1 2 3 4 5 8'
const gol = '8 5 4 3 2 1'
const [lags, catchesUp, pruned, understates] = Object.keys(faulty) as Fault[]

/** A reader, its complete answer, and the other answers that it gives if a faulty node is its only one. There are two
 *  kinds. A lone node that lags without knowing it is at the latest block as far as anyone can tell, and a lone node's
 *  oldest block is the start that `oldest` asks for. Other results state the blocks that they cover, or come with a note. */
const readers: Record<string, [Read, string, Partial<Record<Fault, string | RegExp>>?]> = {
  read: [(nodes) => heights(client(nodes).read('log', { limit: 2 })), log, { [lags]: '1 2' }],
  'read from the oldest block': [
    (nodes) => heights(client(nodes).read('log', { from: 'oldest', limit: 2 })),
    log,
    { [lags]: '1 2', [pruned]: '5 8' },
  ],
  'read from to': [(nodes) => heights(client(nodes).read('log', { from: 1, to: 8 })), log],
  'read to': [(nodes) => heights(client(nodes).read('log', { to: 8 })), log],
  'read since': [(nodes) => heights(client(nodes).read('log', { since: timeOf(4), to: 8 })), '4 5 8'],
  'read after a position': [(nodes) => heights(client(nodes).read('log', { from: '5/1' })), '8'],
  'read backwards': [
    (nodes) => heights(client(nodes).read('log', { order: 'desc', limit: 1 })),
    gol,
    { [lags]: '2 1' },
  ],
  'read backwards to the oldest block': [
    (nodes) => heights(client(nodes).read('log', { order: 'desc', to: 'oldest', limit: 1 })),
    gol,
    { [lags]: '2 1', [pruned]: '8 5' },
  ],
  'read backwards from to': [
    (nodes) => heights(client(nodes).read('log', { order: 'desc', from: 8, to: 1 })),
    gol,
  ],
  readPage: [
    async (nodes) => {
      const { messages, isEnd } = await client(nodes).readPage('log', { from: 1, to: 8 })
      return `${await heights(messages)}${isEnd ? '' : ' and more'}`
    },
    log,
    { [lags]: '1 2 and more', [catchesUp]: '1 2 and more' },
  ],
  namespaces: [
    async (nodes) => {
      const { namespaces, firstHeight, height } = await client(nodes).namespaces({ prefix: 'log' })
      return `${namespaces[0].messageCount} in ${firstHeight} to ${height}`
    },
    '6 in 1 to 8',
    { [lags]: '2 in 1 to 2', [pruned]: '2 in 5 to 8' },
  ],
  'block latest': [
    async (nodes) => String((await client(nodes).block('latest')).height),
    '8',
    { [lags]: '2', [catchesUp]: '2' },
  ],
  message: [
    async (nodes) => (await client(nodes).message(idOf(8))).state,
    'final',
    { [lags]: 'pending', [catchesUp]: 'pending' },
  ],
  trieProof: [
    async (nodes) => String(newestHeaderOf(await client(nodes).trieProof(dataKey(entry(5).data))).height),
    '8',
    { [lags]: '2', [catchesUp]: '2' },
  ],
  stream: [
    (nodes) =>
      waiting(nodes, ({ signal }) =>
        heights(client(nodes).stream({ namespace: 'log', from: 1, to: 8, signal })),
      ),
    log,
  ],
  'VerifiedClient.data': [
    async (nodes) => {
      const { data, block } = await new VerifiedClient(over(nodes)).data(entry(5).data)
      return data === undefined ? `absent at ${block.header.height}` : 'present'
    },
    'present',
    { [lags]: 'absent at 2', [catchesUp]: 'absent at 2' },
  ],
  'VerifiedClient.namespace': [
    async (nodes) => {
      const found = await new VerifiedClient(over(nodes)).namespace('log', { from: 1, to: 8 })
      return String(found?.blocks.length ?? 'not final yet')
    },
    '8',
    { [lags]: 'not final yet', [catchesUp]: 'not final yet' },
  ],
  LightClient: [
    (nodes) => {
      const own = new LightClient(over(nodes))
      return untilEmpty(async () => (await own.nextHeaders()).map(({ header }) => header.height))
    },
    '1 2 3 4 5 6 7 8',
    { [lags]: '1 2', [catchesUp]: '1 2' },
  ],
  NamespaceSequencer: [
    (nodes) => {
      const sequencer = new NamespaceSequencer({ ...over(nodes), namespace: 'log' })
      let block = genesisBlock(trust)
      return untilEmpty(async () => {
        const batch = await sequencer.nextBatch(block)
        block = batch?.block
        return batch === undefined ? [] : [block.height]
      })
    },
    log,
    { [lags]: '1 2', [catchesUp]: '1 2' },
  ],
  'consume to latest': [
    async (nodes) =>
      messagesIn(await Array.fromAsync(consume({ ...over(nodes), namespace: 'log', to: 'latest' }))),
    log,
    { [lags]: '1 2' },
  ],
  'consume from a cursor': [
    (nodes) =>
      waiting(nodes, async (options) => {
        const all = consume({ ...over(nodes), ...options, namespace: 'log', cursor: cursorAt5, to: 8 })
        return messagesIn(await Array.fromAsync(all))
      }),
    '8',
  ],
  findAnnouncement: [
    async (nodes) => {
      const found = await findAnnouncement({
        ...over(nodes),
        namespace: 'lot',
        from: 1,
        seller: seller.publicKey,
      })
      return String(found?.height ?? 'none yet')
    },
    '3',
    { [lags]: 'none yet' },
  ],
  openAuction: [
    async (nodes) =>
      texts(
        await openAuction({
          ...over(nodes),
          namespace: 'lot',
          from: 1,
          opensAt: deadline,
          waitTimeoutMs: 1_000,
        }),
      ),
    'bid-4 bid-5',
  ],
  followRounds: [
    (nodes) =>
      waiting(nodes, async (options) => {
        const rounds = { everyMs: deadline, windowMs: deadline - timeOf(4), after: deadline - 1 }
        const { value } = await followRounds({
          ...over(nodes),
          ...options,
          ...rounds,
          namespace: 'lot',
        }).next()
        return texts(value?.bids ?? [])
      }),
    'bid-4 bid-5',
  ],
  'blob proxy, a block': [proxy('header.GetByHeight', 4), '4'],
  'blob proxy, the head': [proxy('header.NetworkHead'), '8', { [lags]: '2' }],
  'blob proxy, the tail': [proxy('header.Tail'), '1', { [pruned]: '5' }],
  'diseq follow --to latest': [follow('--to', 'latest'), log, { [lags]: '1 2', [understates]: '1 2' }],
  'diseq follow --from oldest': [
    follow('--from', 'oldest', '--to', 'latest'),
    log,
    { [lags]: '1 2', [understates]: '1 2', [pruned]: /^5 8\nStarting at block 5: this node has pruned/ },
  ],
  'diseq follow --from --to latest': [
    follow('--from', '4', '--to', 'latest'),
    '4 5 8',
    { [lags]: /--from 4 is ahead of the chain/, [understates]: /--from 4 is ahead of the chain/ },
  ],
  'diseq follow --light': [light(), log, { [lags]: '1 2' }],
  'diseq follow --light --since': [light(...since(5)), '5 8', { [lags]: '' }],
  'diseq follow --light --since --items': [light(...since(8), '--items'), '8', { [lags]: '' }],
  'diseq follow --light --cursor': [light('--cursor', () => file(cursorAt5)), '8'],
  'diseq follow --light --cursor --checkpoint': [light('--cursor', () => file(), ...checkpoint), log],
  'diseq follow --light --cursor --checkpoint --since': [
    light('--cursor', () => file(), ...checkpoint, ...since(5)),
    '5 8',
  ],
  'diseq follow --light --checkpoint': [light('--checkpoint', () => file(cursorAt5.checkpoint)), '8'],
  'diseq follow --light, blocks --from': [headers('--from', '5'), '5 6 7 8', { [lags]: /--from 5 is ahead/ }],
  'diseq follow --light, blocks --checkpoint': [
    headers('--checkpoint', () => file(cursorAt5.checkpoint)),
    '6 7 8',
  ],
  'diseq proof, an export': [proof('--namespace', 'log', '--to', 'latest', ...checkpoint), '8'],
  'diseq proof, an export to a height': [proof('--namespace', 'log', '--to', '8'), '8'],
  'diseq proof --blocks': [proof('--headers', '--height', '1', '--blocks', '8'), '8'],
  'diseq proof --key': [proof('--key', dataKey(entry(5).data)), '8', { [lags]: '2' }],
  'diseq proof ID': [proof(idOf(4)), '4'],
  'diseq checkpoint': [command(heightIn, 'checkpoint'), '8', { [lags]: '2', [understates]: '2' }],
  'diseq block': [command(heightIn, 'block', '4', '--json'), '4'],
  'diseq block latest': [command(heightIn, 'block', 'latest', '--json'), '8', { [lags]: '2' }],
  'diseq message': [command(heightIn, 'message', idOf(4), '--json'), '4'],
  'diseq open': [
    command(
      (out) => out.match(/bid-\d/g).join(' '),
      'open',
      ...genesis,
      '--namespace',
      'lot',
      '--seller',
      seller.publicKey,
    ),
    'bid-4 bid-5',
  ],
  Python: [python(), log, { [lags]: '1 2' }],
  'Python --cursor': [python('--cursor', () => file(cursorAt5)), '8'],
  'Python --checkpoint': [python(...checkpoint), log],
}

const lacksBlocks =
  /behind|not final|no final block|does not know|no valid announcement|from the future|still waiting/
const causes: Record<Fault, RegExp> = {
  'lags without knowing it': lacksBlocks,
  'is catching up': lacksBlocks,
  'has pruned': /pruned|only has blocks from height 5|below (the )?Tail/i,
  'understates its height': /blocks up to 2|block 8 is not final/,
}

const noPython = lacksPython()
function forEachReader(check: (t: TestContext, reader: (typeof readers)[string]) => Promise<void>): void {
  for (const [name, reader] of Object.entries(readers))
    it(name, { skip: name.startsWith('Python') && noPython }, (t) => check(t, reader))
}
const answerOf = (result: Result) => (typeof result === 'string' ? result : result.answer)

describe('beside a healthy node, every reader gives the complete answer', () => {
  for (const [fault, node] of Object.entries(faulty))
    describe(`the first node ${fault}`, () =>
      forEachReader(async (t, [read, complete]) =>
        assert.equal(answerOf(await read([node, healthy], t)), complete),
      ))
})

describe('with only a faulty node, every reader gives the complete answer or names the cause', () => {
  for (const [fault, node] of Object.entries(faulty))
    describe(`the node ${fault}`, { concurrency: fault === lags || fault === catchesUp }, () =>
      forEachReader(async (t, [read, complete, others]) => {
        const result = await read([node], t).catch((error: Error) => error)
        const other = others?.[fault]
        if (other instanceof RegExp) assert.match(`${result.answer}\n${result.notes}`, other)
        else if (other === undefined && result instanceof Error) assert.match(result.message, causes[fault])
        else assert.equal(result.message ?? answerOf(result), other ?? complete)
      }),
    )
})

// The timeout is below that of a request.
describe('a second node that is down or hangs changes no answer', { timeout: 28_000 }, () => {
  for (const [fault, server] of Object.entries({ hangs: hanging, 'is down': closing })) {
    const url = `http://127.0.0.1:${server.address().port}`
    describe(`it ${fault}`, { concurrency: true }, () =>
      forEachReader(async (t, [read, complete]) =>
        assert.equal(answerOf(await read([healthy, { url, blobUrl: url }], t)), complete),
      ),
    )
  }
})

it("the blob proxy's head does not go back when only a node that lags remains", async (t) => {
  const log = { info: () => undefined, warn: () => undefined }
  const upstreams = new Upstreams([faulty[lags].blobUrl, ahead.blobUrl], log)
  t.after(() => upstreams.stop())
  await upstreams.start()
  await ahead.blobs.close()
  const call = { method: 'header.LocalHead', params: [], address: '', signal: t.signal }
  await assert.rejects(new ProxyMethods(upstreams, log).answer(call), /from the future/)
})
