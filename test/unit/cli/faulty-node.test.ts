// One faulty node beside an honest one, or a rollback during a read: the result is the honest one, or an error.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { consume } from '../../../src/client/consumer/index.ts'
import { Client } from '../../../src/client/index.ts'
import { fetchOf } from '../../support/chain-node.ts'
import { HeaderChain } from '../../support/chains/header-chain.ts'
import { HeaderNode } from '../../support/chains/header-node.ts'
import { ReadingNode } from '../../support/chains/reading-node.ts'
import { AttestingWorld } from '../../support/ethereum/attesting-world.ts'
import { diseq } from '../../support/operators.ts'
import { chainOf } from '../../support/proven-chain.ts'
import { tempDir } from '../../support/scope.ts'

const scratch = tempDir()

function genesisFlag(name: string, text: string): string[] {
  writeFileSync(join(scratch, name), text)
  return ['--genesis', join(scratch, name)]
}

const blocks = [['log'], ['other'], ['log'], ['log'], ['log'], ['other']]
const chain = await chainOf(blocks, { validatorCount: 1 })
const honest = fetchOf({ 'http://honest': await ReadingNode.of(chain) })
const genesis = genesisFlag('genesis.json', chain.genesisText)
const id = (await new Client({ nodes: ['http://honest'], fetch: honest }).block(3))?.messages[0]?.id ?? ''

/** Returns the faulty node's body for a path, or undefined to pass on the honest response. */
type Edit = (path: string, body) => unknown

/** Runs a command that asks `http://faulty` first. */
async function run(t: TestContext, args: readonly string[], edit: Edit, source = honest): Promise<string> {
  const fetch: typeof honest = async (url, init) => {
    const response = await source(String(url).replace('faulty', 'honest'), init)
    const { host, pathname } = new URL(String(url))
    const body = host === 'faulty' ? edit(pathname, await response.clone().json()) : undefined
    return body === undefined ? response : Response.json(body, { headers: response.headers })
  }
  const mocks = [t.mock.method(globalThis, 'fetch', fetch), t.mock.method(console, 'warn', () => undefined)]
  const { code, out, err } = await diseq([...args, '--node', 'http://honest', '--node', 'http://faulty'])
  for (const { mock } of mocks) mock.restore()
  return `${code} ${out.trim()}${code === 0 ? '' : err}`
}

const none: Edit = () => undefined

test('a node cannot deny a final message that another proves', async (t) => {
  const args = ['message', id, ...genesis]
  for (const state of ['pending', 'rejected', 'expired'])
    assert.equal(
      await run(t, args, (path) => (path === `/v1/messages/${id}` ? { id, state } : undefined)),
      await run(t, args, none),
      state,
    )
})

test('a node cannot show other data for a pending message', async (t) => {
  const pending = 'ab'.repeat(32)
  const forged = { id: pending, data: btoa('forged'), timestamp: 0 }
  const edit: Edit = (path) =>
    ({ [`/v1/messages/${pending}`]: { id: pending, state: 'pending' }, '/v1/pool': { messages: [forged] } })[
      path
    ]
  assert.match(await run(t, ['message', pending, ...genesis], edit), /^1 .*not that of message/)
})

test('a height that a node cannot prove is not the latest', async (t) => {
  const boast: Edit = (path, body) => (path === '/v1/status' ? { ...body, finalHeight: 1_000 } : undefined)
  for (const args of [['checkpoint'], ['block', 'latest'], ['proof', '--namespace', 'log', '--to', 'latest']])
    assert.equal(await run(t, [...args, ...genesis], boast), await run(t, [...args, ...genesis], none))
})

test('proof --sets prints no part of the changes that the nodes prove', async (t) => {
  const changing = new HeaderChain()
  for (const person of [0, 1]) changing.add().add({ powers: { [person]: 0, [person + 4]: 1 } })
  const own = new HeaderNode(changing.add().add())
  const args = ['proof', '--sets', ...genesisFlag('changing.json', own.genesisText())]
  const source = fetchOf({ 'http://honest': own })
  const cut: Edit = (_, body) => body.links && { ...body, links: body.links.slice(0, 1) }
  assert.match(await run(t, args, none, source), /^0 /)
  assert.match(await run(t, args, cut, source), /^1 .*lacks later changes; fetch them with --height 4/s)
})

test('a node cannot hide from attest that the validators have changed', async (t) => {
  const world = await AttestingWorld.create([1, 1, 1, 1])
  await world.start([0, 1, 2, 3])
  await world.pass()
  const { fetch } = world.clientOf(t, () => 0)
  const flag = genesisFlag('attesting.json', world.chain.genesisText)
  const list = (await run(t, ['attest', '--attesters', ...flag], none, fetch)).slice(2)
  const oldLists = await (await fetch('http://honest/v1/attesters')).json()
  await world.change([2, 1, 1, 0])
  /** It wins the first survey, and then shows the chain as it was. */
  const hiding = (): typeof fetch => {
    let finalHeight = 1_000
    return async (url, init) => {
      const { host, pathname, searchParams } = new URL(String(url))
      if (host !== 'hiding') return fetch(url, init)
      if (pathname === '/v1/attesters') return Response.json(oldLists)
      if (pathname === '/v1/status') {
        const status = { ...(await (await fetch(url)).json()), finalHeight }
        finalHeight = 1
        return Response.json(status)
      }
      return fetch(searchParams.has('after') ? String(url).replace(/after=\d+/, 'after=1000') : url, init)
    }
  }
  t.mock.method(console, 'warn', () => undefined)
  const check = async (...hosts: string[]) => {
    const { mock } = t.mock.method(globalThis, 'fetch', hiding())
    const nodes = hosts.flatMap((host) => ['--node', `http://${host}`])
    const { out, err } = await diseq(['attest', '--check', list, ...flag, ...nodes])
    mock.restore()
    return out + err
  }
  assert.match(await check('hiding', 'hiding'), /It has the latest validator set/)
  assert.match(await check('honest', 'hiding'), /validator set has changed since/)
})

const restoredChain = await chainOf(blocks.slice(0, 2), { validatorCount: 1 })
const until = (await chain.builder.store.readFinal(5)).block.header.time
for (const _ of blocks.slice(2))
  await restoredChain.builder.addBlock({
    messages: [{ namespace: 'log', data: Uint8Array.of(restoredChain.builder.state.height), timestamp: 0 }],
    timeMs: until + 60_000 * restoredChain.builder.state.height,
  })
const restored = fetchOf({ 'http://honest': await ReadingNode.of(restoredChain) })

/** A node that is restored from a backup of block 2 just before the given request for a namespace's messages. */
function restoredAt(request: number): typeof honest {
  return async (url, init) => {
    if (/namespace|stream/.test(String(url))) request -= 1
    return (request > 0 ? honest : restored)(url, init)
  }
}

test('a period yields no later message after a rollback', async (t) => {
  const options = { nodes: ['http://honest'], trust: chain.trust, namespace: 'log', until }
  await assert.rejects(Array.fromAsync(consume({ ...options, fetch: restoredAt(1) })), {
    code: 'other-chain',
  })
  const follow = ['follow', '--namespace', 'log', '--until', String(until)]
  for (const mode of [[], genesis, [...genesis, '--light']]) {
    const { mock } = t.mock.method(globalThis, 'fetch', restoredAt(1))
    const { code, out, err } = await diseq([...follow, ...mode, '--node', 'http://honest'])
    mock.restore()
    assert.match(`${code} ${/3\/0/.test(out)} ${err}`, /^1 false .*rollback/, String(mode))
  }
})

test('an export does not join two histories', async (t) => {
  const source = restoredAt(2)
  const short: typeof honest = (url, init) => source(String(url).replace('limit=6', 'limit=3'), init)
  const args = ['proof', '--namespace', 'log', '--to', '6', ...genesis]
  assert.match(await run(t, args, none, short), /^1 .*does not verify/s)
})

test('open never suggests a later start, which would leave out bids', async (t) => {
  const own = await chainOf(blocks, { validatorCount: 1 })
  const pruned = fetchOf({ 'http://honest': await ReadingNode.of(own) })
  await Array.fromAsync(own.builder.store.prune({ whole: 4, ids: 4 }))
  for (const terms of [
    ['--seller', id],
    ['--opens-at', String(until), '--from', '1'],
  ]) {
    const result = await run(t, ['open', '--namespace', 'log', ...terms, ...genesis], none, pruned)
    assert.match(result, /^1 .*has pruned blocks that may have bids/s)
    assert.doesNotMatch(result, /start there/)
  }
})

test('null is no end of a period', async () => {
  const options = { nodes: ['http://honest'], fetch: honest, trust: chain.trust, namespace: 'log' }
  const items = consume({ ...options, until: null })
  assert.equal((await items.next()).value?.kind, 'message')
  await items.return()
})

test('proof refuses a period that it would not apply', async (t) => {
  assert.match(
    await run(t, ['proof', '--key', id, '--since', '2030-01-31'], none),
    /^2 .*require --namespace/,
  )
})
