// The Python consumer and auditor on a chain that switches to protocol 4.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { consume, trustCheckpoint, trustGenesis } from '../../../src/client/consumer/index.ts'
import { SpanChain } from '../../support/chains/span-chain.ts'
import { lacksPython, pythonVerifier } from '../../support/python.ts'
import { tempDir } from '../../support/scope.ts'
import { runProgram } from '../../support/spawn.ts'
import { spanHistory, without } from '../../support/vectors/span-vectors.ts'

const skip = lacksPython()
const [real, forged] = [new SpanChain(spanHistory), new SpanChain(without(270))]
/** Its block 257 has the time of block 256. */
const early = new SpanChain({
  ...spanHistory,
  changeOf: (height) => (height === 257 ? { time: 13_800 } : undefined),
})
const server = createServer(async ({ url }, response) => {
  const reply = ({ forged, early }[url.split('/')[1]] ?? real).respond(`http://node${url}`)
  response.writeHead(reply.status, { 'content-type': 'application/json' }).end(await reply.text())
}).listen(0, '127.0.0.1')
await once(server, 'listening')
after(() => server.close().closeAllConnections())
const node = `http://127.0.0.1:${server.address().port}`

const scratch = tempDir()
function file(name: string, ...lines: object[]): string {
  writeFileSync(join(scratch, name), lines.map((line) => JSON.stringify(line)).join('\n'))
  return join(scratch, name)
}
const genesis = file('genesis', JSON.parse(real.genesisText))
const checkpoint = file('checkpoint', real.checkpoint(300))

async function python(t, command: string, ...args: string[]) {
  const all = [pythonVerifier, command, '--genesis', genesis, '--namespace', 'log', ...args]
  const result = await runProgram(t, 'python3', all)
  return { ...result, lines: result.out.match(/.+/g)?.map((line) => JSON.parse(line)) ?? [] }
}

test('Python yields the same items and cursors from span proofs', { skip }, async (t) => {
  const trust = trustGenesis(real.genesisText).value
  const expected = (options = {}) =>
    Array.fromAsync(consume({ trust, nodes: [node], namespace: 'log', to: 640, ...options }), (item) =>
      JSON.parse(JSON.stringify({ ...item, data: item.data && Buffer.from(item.data).toString('base64') })),
    )
  const follow = async (...args: string[]) =>
    (await python(t, 'follow', ...args, '--node', node, '--to', '640')).lines
  const items = await expected()
  assert.deepEqual(await follow(), items)
  for (const { cursor } of items.filter(({ height }) => height === 256 || height === 260))
    assert.deepEqual(await follow('--cursor', file('cursor', cursor)), await expected({ cursor }))
  assert.deepEqual(
    await follow('--checkpoint', checkpoint, '--node', `${node}/forged`),
    await expected({ trust: trustCheckpoint({ trust, checkpoint: real.checkpoint(300) }).trust }),
  )
})

test('Python refuses a page whose time does not follow the previous page', { skip }, async (t) => {
  const start = ['--checkpoint', file('start', real.checkpoint(256)), '--from', '257', '--to', '257']
  const { lines, err } = await python(t, 'follow', ...start, '--node', `${node}/early`, '--node', node)
  assert.match(err, /early: time-goes-back/)
  assert.deepEqual(lines.at(-1).cursor.checkpoint, real.checkpoint(257))
})

test('an audit takes any mix of both proofs, but no gap and no jump over its checkpoint', {
  skip,
}, async (t) => {
  const spans = (from: number, to: number, chain = real) => ({
    ...chain.prove('log', from, to),
    sets: chain.links(),
  })
  const plain = { ...real.prove('log', 250, 255), type: 'diseq/1/namespace-proof' }
  const audit = (...proofs: object[]) =>
    python(t, 'audit', '--json', '--checkpoint', checkpoint, file('export', spans(1, 249), plain, ...proofs))
  const { lines, err } = await audit(spans(256, 300), spans(301, 640))
  assert.match(err, /^OK: nothing is missing from block 1 to block 640 /)
  assert.deepEqual(
    lines.map(({ height, time, index, id }) => [height, time, index, id]),
    real
      .contents('log', 1, 640)
      .flatMap(({ height, time, messages }) => messages.map((each) => [height, time, ...each])),
  )
  for (const [proof, cause] of [
    [spans(256, 640, forged), /line 3: refused: skips-trusted: a jump covers block 300; export with/],
    [spans(256, 300, forged), /line 3: refused: other-block/],
    [spans(272, 300), /line 3: refused: incomplete: block 256 is missing/],
  ]) {
    const refused = await audit(proof)
    assert.match(refused.err, cause)
    assert.deepEqual([refused.code, refused.out], [1, ''])
  }
  const alone = await runProgram(t, 'python3', [pythonVerifier, genesis, file('proof', spans(256, 512))])
  assert.match(alone.err, /other-type: check a span proof with "audit"/)
})

test('an audit takes exports that overlap, as those of consecutive periods do, and lists each entry once', {
  skip,
}, async (t) => {
  const spans = (from: number, to: number, chain = real) => ({
    ...chain.prove('log', from, to),
    sets: chain.links(),
  })
  const audit = (earlier: object, ...later: object[]) =>
    python(t, 'audit', '--json', file('earlier', earlier), file('later', ...later))
  const expected = real.contents('log', 1, 640).flatMap(({ height, messages }) => messages.map(() => height))
  // The last case jumps over the end of the earlier export.
  for (const [end, ...later] of [
    [260, spans(259, 640)],
    [260, spans(250, 259), spans(260, 640)],
    [640, spans(639, 640)],
    [257, spans(256, 640)],
  ] as const) {
    const { lines, err } = await audit(spans(1, end), ...later)
    assert.match(err, /^OK: nothing is missing from block 1 to block 640 /)
    assert.deepEqual(
      lines.map(({ height }) => height),
      expected,
    )
  }
  const adding = new SpanChain({
    ...spanHistory,
    namesAt: (height) => (height === 257 ? ['log'] : spanHistory.namesAt(height)),
  })
  const backdated = new SpanChain({
    ...spanHistory,
    length: 257,
    changeOf: (height) => (height === 257 ? { time: 1 } : undefined),
  })
  for (const [earlier, later, cause] of [
    [spans(1, 271, forged), spans(270, 640), /broken-link: block 271 differs/],
    [spans(1, 273, forged), spans(272, 640), /broken-link/],
    [spans(1, 257, backdated), spans(256, 640), /time-goes-back/],
    [spans(1, 640), spans(250, 300, adding), /ends before the previous one/],
    [spans(1, 257, adding), spans(256, 640), /broken-link: block 257 differs/],
    [spans(1, 265), spans(256, 640), /jumps over block 265, .* --from 266/],
  ] as const) {
    const refused = await audit(earlier, later)
    assert.match(refused.err, cause)
    assert.deepEqual([refused.code, refused.out], [1, ''])
  }
})
