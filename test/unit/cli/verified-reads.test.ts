// With a genesis file, the reading commands print what they print without one, or refuse what a node has forged.
import assert from 'node:assert/strict'
import { mkdirSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { formatTime } from '../../../src/cli/format.ts'
import { Client } from '../../../src/client/index.ts'
import { connect } from '../../../src/client/connect/index.ts'
import { fetchOf } from '../../support/chain-node.ts'
import { HeaderChain } from '../../support/chains/header-chain.ts'
import { HeaderNode } from '../../support/chains/header-node.ts'
import { ReadingNode } from '../../support/chains/reading-node.ts'
import { logChain, sendersText } from '../../support/consuming.ts'
import { diseq } from '../../support/operators.ts'
import { chainOf } from '../../support/proven-chain.ts'
import { lacksPython, pythonFolder, pythonVerifier } from '../../support/python.ts'
import { tempDir } from '../../support/scope.ts'
import { runProgram } from '../../support/spawn.ts'

const blocks = [['verträge', undefined], ['other'], ['verträge'], ['verträge'], ['verträge'], ['other']]
const chain = await chainOf(blocks, { validatorCount: 1 })
const node = await ReadingNode.of(chain)
const honest = fetchOf({ 'http://honest': node })
const scratch = tempDir()
const file = (name: string) => join(scratch, name)
mkdirSync(file('home'))
writeFileSync(file('home/genesis.json'), chain.genesisText)
const genesis = ['--genesis', file('home/genesis.json')]
const id = (await new Client({ nodes: ['http://honest'], fetch: honest }).block(3))?.messages[0]?.id ?? ''
const timeOf = async (height: number, laterMs = 0) =>
  new Date((await chain.builder.store.readFinal(height)).block.header.time + laterMs).toISOString()

/** `http://forger` replaces the data of the message in block 3, wherever a response has it in base64. */
const fetch: typeof honest = async (url, init) => {
  const response = await honest(String(url).replace('forger', 'honest'), init)
  if (!String(url).includes('forger') || response.body === null) return response
  const forge = (text: string) =>
    Buffer.from(text, 'base64').includes('block 3 message')
      ? btoa(atob(text).replace('block 3 message', 'forged! message'))
      : text
  return new Response((await response.text()).replace(/[\w+/]{20,}=*/g, forge), response)
}

async function run(t: TestContext, hosts: string, args: readonly string[], env = {}) {
  const mocks = [t.mock.method(globalThis, 'fetch', fetch), t.mock.method(console, 'warn', () => undefined)]
  const result = await diseq([...args, ...hosts.split(' ').flatMap((host) => ['--node', `http://${host}`])], {
    env,
  })
  for (const { mock } of mocks) mock.restore()
  return result
}

const follow = ['follow', '--json', '--to', '6']
const inNamespace = ['--namespace', 'verträge']

test('a genesis file changes no output of an honest node', async (t) => {
  for (const args of [
    follow,
    [...follow, ...inNamespace],
    ['follow', '--from', '3', '--to', 'latest', '--namespaces', 'v*'],
    ['follow', '--since', await timeOf(3), '--to', '5'],
    ['block', '0', '--json'],
    ['block', '1', '--json'],
    ['block', 'latest'],
    ['proof', id, '--bare'],
    ['proof', ...inNamespace, '--to', '6'],
    ['proof', '--headers', '--height', '2'],
    ['checkpoint'],
  ]) {
    const [trusted, verified] = [await run(t, 'honest', args), await run(t, 'honest', [...args, ...genesis])]
    assert.ok(trusted.code === 0 && trusted.out.length > 1, `${args}: ${trusted.err}`)
    assert.deepEqual(verified, trusted)
  }
  const { out } = await run(t, 'honest', ['message', id, ...genesis])
  assert.match(out, /final\n.*message 0 of block 3\n.*"block 3 message 0"/)
})

test('with a genesis file or a home, no command prints a forged message', async (t) => {
  assert.match((await run(t, 'forger', ['follow', '--to', '6'])).out, /forged/)
  for (const args of [
    ['follow', '--to', '6'],
    ['block', '3'],
    ['message', id],
    ['proof', id],
  ])
    for (const [flags, env] of [
      [genesis, {}],
      [[], { DISEQ_HOME: file('home') }],
    ]) {
      const { code, out, err } = await run(t, 'forger', [...args, ...flags], env)
      assert.deepEqual([code, /forged/.test(out)], [1, false], `${args}: ${err}`)
    }
  for (const args of [follow, [...follow, ...inNamespace]])
    assert.equal(
      (await run(t, 'forger honest', [...args, ...genesis])).out,
      (await run(t, 'honest', args)).out,
    )
})

/** Runs a command against one node, whose successful responses pass through `edit`. */
async function runEdited(
  t: TestContext,
  args: readonly string[],
  edit: (path: string, body) => unknown,
  source = honest,
) {
  const { mock } = t.mock.method(globalThis, 'fetch', async (url, init) => {
    const response = await source(url, init)
    if (!response.ok) return response
    const body = await response.json()
    return Response.json((await edit(new URL(url).pathname, body)) ?? body, response)
  })
  const result = await diseq([...args, '--node', 'http://honest'])
  mock.restore()
  return result
}

test('block --json and checkpoint pass on no field that a node has forged', async (t) => {
  const other = await (await honest('http://honest/v1/blocks/4')).json()
  const block = ['block', '3', '--json', ...genesis]
  const { out } = await run(t, 'honest', block)
  for (const name of [...Object.keys(other), 'extra']) {
    const forge = (path, body) => (path === '/v1/blocks/3' ? { ...body, [name]: other[name] ?? 1 } : body)
    const forged = await runEdited(t, block, forge)
    assert.deepEqual(
      [forged.code, forged.out.trim()],
      /^(messages|signature)$/.test(name) ? [1, ''] : [0, out.trim()],
      name,
    )
  }
  const order = await (await honest('http://honest/v1/blocks/4/order')).json()
  const { err } = await runEdited(t, block, (path) => (path.endsWith('/order') ? order : undefined))
  assert.match(err, /commitments that are not those of block 3/)
  const checkpoint = ['checkpoint', ...genesis]
  const forged = await runEdited(t, checkpoint, (_, body) =>
    'set' in body ? { ...body, verifiedFrom: 5 } : body,
  )
  assert.equal(forged.out, (await run(t, 'honest', checkpoint)).out)
})

test('proof refuses a valid proof that is not the requested one', async (t) => {
  const proof = await (await honest(`http://honest/v1/messages/${id}/proof`)).text()
  const replaying: typeof honest = async (url, init) =>
    String(url).includes('/proof') ? Response.json(JSON.parse(proof)) : honest(url, init)
  for (const [args, code] of [
    [[id, '--height', '3'], 0],
    [[id, '--height', '4'], 1],
    [[id, '--trie'], 1],
    [['--key', id], 1],
  ] as const) {
    const result = await runEdited(t, ['proof', ...args, ...genesis], () => undefined, replaying)
    assert.deepEqual(
      [result.code, /not the one that was requested/.test(result.err)],
      [code, code === 1],
      result.err,
    )
  }
})

test('proof --sets verifies a later part of the changes, and a node that lacks the first needs its checkpoint', async (t) => {
  const changing = new HeaderChain()
  for (const person of [0, 1, 2]) changing.add().add({ powers: { [person]: 0, [person + 4]: 1 } })
  changing.add().add().add()
  const own = new HeaderNode(changing)
  const source = fetchOf({ 'http://honest': own })
  mkdirSync(file('joined'))
  writeFileSync(file('joined/genesis.json'), own.genesisText())
  const trusted = ['--genesis', file('joined/genesis.json')]
  const sets = ['proof', '--sets', '--height', '4', ...trusted]
  const whole = await runEdited(t, sets, () => undefined, source)
  assert.equal(JSON.parse(whole.out).links.length, 2, whole.err)
  const skipping = (_, body) => (body.links?.length === 2 ? { ...body, links: body.links.slice(1) } : body)
  assert.match((await runEdited(t, sets, skipping, source)).err, /does not verify/)

  const { out: checkpoint } = await runEdited(t, ['checkpoint', ...trusted], () => undefined, source)
  own.tellsSets = false
  const joined = async (...args: string[]) => {
    const { mock } = t.mock.method(globalThis, 'fetch', source)
    const { code, err } = await diseq([...args, '--node', 'http://honest'], {
      env: { DISEQ_HOME: file('joined') },
    })
    mock.restore()
    return `${code} ${err}`
  }
  assert.match(await joined('checkpoint'), /^1 .*joined from a checkpoint/)
  writeFileSync(file('joined/checkpoint.json'), checkpoint)
  assert.match(await joined('checkpoint'), /^0 /)
})

test('a node cannot make follow skip a block', async (t) => {
  t.mock.method(console, 'warn', () => undefined)
  t.mock.method(globalThis, 'fetch', async (url, init) =>
    String(url).includes('/v1/stream')
      ? new Response('id: 6\n\n', { headers: { 'content-type': 'text/event-stream' } })
      : honest(url, init),
  )
  const { code, err } = await diseq([...follow, ...genesis, '--node', 'http://honest'])
  assert.match(`${code} ${err}`, /^1 .*it skips block 1/)
})

test('follow prints a period, and fails if no block proves its end', async (t) => {
  for (const mode of [[], genesis, [...genesis, '--light']]) {
    const until = async (time: string) =>
      run(t, 'honest', ['follow', ...inNamespace, ...mode, '--since', await timeOf(3), '--until', time])
    assert.deepEqual((await until(await timeOf(5))).out.match(/\d\/\d/g), ['3/0', '4/0'])
    const { code, out, err } = await until(await timeOf(6, 1))
    assert.match(`${code} ${out.trim()} ${err}`, /^1 {2}.*proven up to block 6 /)
  }
})

test('an audit proves both ends of a period, and names what is wrong with a file', {
  skip: lacksPython(),
}, async (t) => {
  const period = ['--since', await timeOf(3), '--until', await timeOf(5)]
  const { out: exported } = await run(t, 'honest', ['proof', ...inNamespace, ...period])
  assert.match(exported, /^[\n -~]+$/)
  const audit = async (content: string | Uint8Array, ...args: string[]) => {
    writeFileSync(file('export'), content)
    const command = [pythonVerifier, 'audit', ...genesis, ...inNamespace, ...args, file('export')]
    const { code, out, err } = await runProgram(t, 'python3', ['-B', ...command])
    return `${code} ${out.match(/\d\/\d/g) ?? 'none'} ${err}`
  }
  assert.match(await audit(exported, ...period), /^0 3\/0,4\/0 OK: .* until .*blocks 2 to 5 prove, in "vertr/)
  assert.match(await audit(exported, '--since', await timeOf(2, -1)), /^1 none .*may lack earlier blocks/)
  assert.match(await audit(exported, '--since', await timeOf(5)), /^0 /)
  assert.match(await audit(exported, '--since', await timeOf(5, 1)), /^1 none .*start .* up to block 5 /)
  assert.match(
    await audit(exported, '--since', await timeOf(3), '--until', await timeOf(5, 1)),
    /^1 none .*proven up to block 5 .*emptyBlockIntervalMs/,
  )
  const behind = `import sys, diseq_verify as v; v.now_ms = lambda: ${new Date(await timeOf(5, -60_001)).getTime()}; sys.exit(v.main())`
  const args = ['-B', '-c', behind, 'audit', ...genesis, ...inNamespace, ...period, file('export')]
  const early = await runProgram(t, 'python3', args, { cwd: pythonFolder })
  assert.match(`${early.code} ${early.out} ${early.err}`, /^1 {2}.*block 5 cannot prove the end/)
  assert.match(await audit(JSON.stringify(JSON.parse(exported), null, 2)), /^1 none .*one proof per line/)
  assert.match(await audit(Buffer.from(exported, 'utf16le')), /^1 none .*byte order mark/)
})

test('both verifiers name the namespace and the times that a proof covers', {
  skip: lacksPython(),
}, async (t) => {
  const { out } = await run(t, 'honest', ['proof', '--namespace', 'quiet', '--height', '2', '--blocks', '3'])
  writeFileSync(file('proof'), out)
  const times = [await timeOf(2), await timeOf(4)].map(Date.parse)
  const own = await diseq(['verify', ...genesis, file('proof')])
  assert.match(own.out, new RegExp(`^namespace +quiet\\nperiod +${times.map(formatTime).join(' to ')}$`, 'm'))
  const python = JSON.parse(
    (await runProgram(t, 'python3', ['-B', pythonVerifier, genesis[1], file('proof')])).out,
  )
  assert.deepEqual([python.namespace, python.from, python.to, python.times], ['quiet', 2, 4, times])
})

test('both verifiers refuse an oversized proof without reading all of it', {
  skip: lacksPython(),
}, async (t) => {
  // A sparse file, of which a whole read would fail: it is larger than any string or buffer, and than the memory.
  writeFileSync(file('huge'), '{"type":')
  truncateSync(file('huge'), 2 ** 40)
  const own = await diseq(['verify', ...genesis, file('huge')])
  const python = await runProgram(t, 'python3', ['-B', pythonVerifier, genesis[1], file('huge')])
  for (const { code, err } of [own, python])
    assert.match(`${code} ${err}`, /^1 .*more than 67108864 characters/)
})

test('a running consumer applies an edit of its list of senders, and stops at an invalid one', async () => {
  const own = await logChain()
  const options = { nodes: ['http://a'], fetch: fetchOf({ 'http://a': await ReadingNode.of(own) }) }
  const connection = await connect({ ...options, trust: own.trust, pageBlocks: 1 })
  const kindsAfter = async (edited: string) => {
    writeFileSync(file('senders'), sendersText)
    const items = connection.consume({ namespace: 'log', sendersFile: file('senders'), to: 7 })
    const kinds = await Array.fromAsync(items, ({ kind }) => {
      writeFileSync(file('senders'), edited)
      return kind === 'progress' ? '' : kind[0]
    })
    return kinds.join('')
  }
  assert.equal(await kindsAfter(sendersText), 'msssms')
  assert.equal(await kindsAfter(sendersText.replace('to=3', 'to=1')), 'msssss')
  await assert.rejects(kindsAfter(''), /sendersFile .*no sender/)
})
