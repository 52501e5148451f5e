// A cursor binds what was yielded, in the library and in Python. Validator 0 signs blocks 1 to 299, leaves, and then signs
// other histories.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { after, type TestContext, test } from 'node:test'
import { sha256, verifySignature } from '../../../../src/core/crypto/native/index.ts'
import { consume, trustCheckpoint, trustGenesis } from '../../../../src/client/consumer/index.ts'
import { SpanChain } from '../../../support/chains/span-chain.ts'
import { diseq } from '../../../support/operators.ts'
import { lacksPython, pythonVerifier } from '../../../support/python.ts'
import { tempDir } from '../../../support/scope.ts'
import { runProgram } from '../../../support/spawn.ts'

const chainOf = (length: number, sets: object, at: number[]) =>
  new SpanChain({ length, sets, namesAt: (height) => at.flatMap((each) => (each === height ? ['log'] : [])) })
const sets = { 2: [1], 300: [0, 1], 380: [0, 0, 1] }
const chains = {
  real: chainOf(400, sets, [32, 36, 40, 40, 44, 350]),
  forged: chainOf(420, { 2: [1] }, [32, 34, 42, 45, 410]),
  /** These two differ only in block 2. */
  early: chainOf(40, { 2: [1] }, [2, 2]),
  rewritten: chainOf(40, { 2: [1] }, [2, 2, 2]),
  /** Its sets have higher numbers than the real ones. */
  changing: chainOf(420, { 2: [1], 100: [2], 200: [3], 250: [4] }, [410]),
  short: chainOf(38, { 2: [1] }, [32, 36]),
}
const { real } = chains
const genesis = trustGenesis(real.genesisText, { sha256, verifySignature }).value

const server = createServer(async ({ url = '' }, response) => {
  const [, name, path] = /^\/(\w+)(.*)/.exec(url)
  const status = { finalHeight: { real: 400, short: 38, forged: 420 }[name], isReady: true }
  const reply = path === '/v1/status' ? Response.json(status) : chains[name].respond(`http://node${path}`)
  response.writeHead(reply.status, { 'content-type': 'application/json' }).end(await reply.text())
}).listen(0, '127.0.0.1')
await once(server, 'listening')
after(() => server.close().closeAllConnections())
const urlOf = (name: string) => `http://127.0.0.1:${server.address().port}/${name}`

const scratch = tempDir()
function file(name: string, content: unknown): string {
  writeFileSync(join(scratch, name), typeof content === 'string' ? content : JSON.stringify(content))
  return join(scratch, name)
}
const genesisFile = file('genesis', real.genesisText)

interface Run {
  readonly nodes: readonly string[]
  readonly cursor?: object
  readonly to: number | 'latest'
  /** The height of a trusted checkpoint. */
  readonly trusted?: number
}

async function inLibrary({ nodes, cursor, to, trusted }: Run) {
  const trust = trusted
    ? trustCheckpoint({ trust: genesis, checkpoint: real.checkpoint(trusted) }).trust
    : genesis
  const items = []
  // Time runs fast, because invalid proofs are retried for 30 s.
  const clock = { now: () => 1_000 * performance.now(), pollMs: 0 }
  try {
    for await (const item of consume({
      trust,
      nodes: nodes.map(urlOf),
      namespace: 'log',
      cursor,
      to,
      ...clock,
    }))
      items.push(item)
    return { items, error: '' }
  } catch (error) {
    return { items, error: error.message }
  }
}

async function inPython({ nodes, cursor, to, trusted }: Run, t: TestContext) {
  const quick =
    'import sys, diseq_verify as d; d.INVALID_SECONDS = d.LAG_SECONDS = 0; sys.exit(d.main(sys.argv[1:]))'
  const { out, err, code } = await runProgram(
    t,
    'python3',
    [
      ...['-B', '-c', quick, 'follow', '--genesis', genesisFile, '--namespace', 'log', '--to', String(to)],
      ...nodes.flatMap((name) => ['--node', urlOf(name)]),
      ...(cursor ? ['--cursor', file('cursor', cursor)] : []),
      ...(trusted ? ['--checkpoint', file('checkpoint', real.checkpoint(trusted))] : []),
    ],
    { cwd: join(pythonVerifier, '..') },
  )
  return { items: out.match(/.+/g)?.map((line) => JSON.parse(line)) ?? [], error: code === 0 ? '' : err }
}

const messagesOf = ({ items }) => items.filter(({ kind }) => kind === 'message')
const cursorsOf = async (name: string, to: number, trusted?: number) =>
  (await inLibrary({ nodes: [name], to, trusted })).items.map(({ cursor }) => cursor)
const own = (await inLibrary({ nodes: ['real'], to: 400, trusted: 2 })).items
const [at32, at36, within40] = messagesOf({ items: own }).map(({ cursor }) => cursor)
const heightsOf = (result) => messagesOf(result).map(({ height }) => height)

function inBoth(
  title: string,
  check: (read: (run: Run) => ReturnType<typeof inLibrary>) => Promise<void>,
): void {
  test(title, () => check(inLibrary))
  test(`Python: ${title}`, { skip: lacksPython() }, (t) => check((run) => inPython(run, t)))
}

async function assertRefused(result: ReturnType<typeof inLibrary>, cause: RegExp): Promise<void> {
  const { items, error } = await result
  assert.deepEqual(items, [])
  assert.match(error, cause)
}

inBoth(
  'only a cursor within a block or a jump has a pin, the header that proves its messages',
  async (read) => {
    const { items } = await read({ nodes: ['real'], to: 400, trusted: 2 })
    assert.deepEqual(
      items.map(({ cursor }) => cursor),
      own.map(({ cursor }) => cursor),
    )
    assert.deepEqual(
      items.map(({ cursor }) => cursor.pin?.height),
      [undefined, 48, 48, 48, 48, 48, 379, undefined],
    )
  },
)

inBoth(
  'a cursor within a jump or a block refuses a history without the messages already yielded',
  async (read) => {
    const cause = /its blocks do not lead to the cursor's pin/
    await assertRefused(read({ nodes: ['forged'], cursor: within40, to: 420 }), cause)
    const withinBlock = (await cursorsOf('early', 2)).find(({ next }) => next.index === 1)
    await assertRefused(read({ nodes: ['rewritten'], cursor: withinBlock, to: 40 }), cause)
    assert.deepEqual(heightsOf(await read({ nodes: ['forged', 'real'], cursor: within40, to: 44 })), [40, 44])
  },
)

inBoth('a cursor of a forged history is refused with a checkpoint before or after it', async (read) => {
  const fooled = await cursorsOf('forged', 420, 2)
  const withinJump = fooled.find(({ number }) => number === 4)
  for (const name of ['real', 'forged'])
    for (const trusted of [41, 400])
      await assertRefused(read({ nodes: [name], cursor: withinJump, to: 400, trusted }), /do not lead to/)
  const [stale, changed] = [
    (await cursorsOf('forged', 405)).at(-1),
    (await cursorsOf('changing', 405)).at(-1),
  ]
  await assertRefused(
    read({ nodes: ['forged'], cursor: stale, to: 420, trusted: 310 }),
    /checkpoint has replaced/,
  )
  await assertRefused(
    read({ nodes: ['changing'], cursor: changed, to: 420, trusted: 310 }),
    /cannot prove the validator set|other-validators/,
  )
})

inBoth('a real cursor resumes with a checkpoint before, within or after its jump', async (read) => {
  for (const trusted of [2, 38, 48, 400])
    assert.deepEqual(
      heightsOf(await read({ nodes: ['real'], cursor: at36, to: 400, trusted })),
      [40, 40, 44, 350],
    )
  const { cursor } = (await inLibrary({ nodes: ['real'], to: 390 })).items.at(-1)
  assert.equal((await read({ nodes: ['real'], cursor, to: 400, trusted: 2 })).items.at(-1).height, 400)
})

inBoth('cursors of release 0.3.0 resume: without a pin, or with one that it has copied', async (read) => {
  const { pin, ...released } = at36
  assert.deepEqual(heightsOf(await read({ nodes: ['real'], cursor: released, to: 44 })), [40, 40, 44])
  const copied = { ...own.at(-2).cursor, pin }
  assert.deepEqual(
    (await read({ nodes: ['real'], cursor: copied, to: 400 })).items.at(-1).cursor,
    own.at(-1).cursor,
  )
  await assertRefused(read({ nodes: ['real'], cursor: { ...at32, pin: { height: 48 } }, to: 44 }), /cursor/)
})

inBoth(
  'a cursor that is ahead of the chain, or on another one of the same height, is reported',
  async (read) => {
    await assertRefused(
      read({ nodes: ['short'], cursor: within40, to: 'latest' }),
      /up to 38, but the cursor is at block 48/,
    )
    const cursor = (await cursorsOf('forged', 400)).at(-1)
    await assertRefused(read({ nodes: ['real'], cursor, to: 'latest' }), /block 400 is not the trusted one/)
    assert.deepEqual(await read({ nodes: ['real'], cursor: own.at(-1).cursor, to: 'latest' }), {
      items: [],
      error: '',
    })
  },
)

test('a consumer that waits says which node is behind its cursor', async () => {
  const [failures, stop] = [[], new AbortController()]
  const onFailure = ({ message }) => stop.abort(failures.push(message))
  const signal = AbortSignal.any([stop.signal, AbortSignal.timeout(2_000)])
  await consume({
    trust: genesis,
    nodes: [urlOf('short')],
    namespace: 'log',
    cursor: at36,
    onFailure,
    signal,
  }).next()
  assert.match(
    failures.join(),
    /short is behind the cursor: it has blocks up to 38, but the cursor is at block 48/,
  )
})

test('a checkpoint file continues after a message within a jump', async () => {
  const source = ['--node', urlOf('real'), '--genesis', genesisFile, '--namespace', 'log']
  const path = file('position', real.checkpoint(2))
  const printed = []
  for (const count of ['2', '2', '1'])
    printed.push(
      (await diseq(['follow', '--light', ...source, '--raw', '--checkpoint', path, '--count', count])).out,
    )
  assert.deepEqual(printed, ['32/0\n36/0\n', '40/0\n40/1\n', '44/0\n'])
})
