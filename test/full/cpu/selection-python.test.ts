// The Python verifier and both Python clients read a selection as the library does.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { createServer } from '../../../src/node/api/index.ts'
import { type Cursor, consume } from '../../../src/client/consumer/index.ts'
import { ChainNode, serverOf } from '../../support/chain-node.ts'
import { diseq } from '../../support/operators.ts'
import { chainOf } from '../../support/proven-chain.ts'
import {
  clientPython,
  lacksPython,
  lacksPythonClient,
  pythonFolder,
  pythonVerifier,
} from '../../support/python.ts'
import { tempDir } from '../../support/scope.ts'
import { runProgram } from '../../support/spawn.ts'

const names = ['orders/😀', 'other', 'stock', 'orders/\uffff', undefined]
const blocks = Array.from({ length: 34 }, (_, at) => [names[at % 5], names[(2 * at) % 5]])
const chain = await chainOf(blocks, { validatorCount: 1, rules: { protocol: 4 } })
const node = await serverOf(new ChainNode(chain)).app.listen({ host: '127.0.0.1', port: 0 })
const namespaces = ['stock', 'orders/*']
const read = (cursor?: Cursor) =>
  Array.fromAsync(consume({ nodes: [node], trust: chain.trust, namespaces, cursor, to: 34 }))
const messages = (await read()).filter(({ kind }) => kind === 'message')
const placeOf = ({ number, height, index, namespace, cursor }) => ({
  number,
  height,
  index,
  namespace,
  cursor,
})

const scratch = tempDir()
const file = (name: string) => join(scratch, name)
writeFileSync(file('genesis'), chain.genesisText)
const selected = ['--genesis', file('genesis'), '--namespace', 'stock', '--namespaces', 'orders/*']

async function python(t: TestContext, ...args: string[]) {
  const result = await runProgram(t, clientPython() ?? 'python3', ['-B', ...args], { cwd: pythonFolder })
  return { ...result, lines: result.out.match(/.+/g)?.map((line) => JSON.parse(line)) ?? [] }
}

test("diseq-verify follows a selection from the library's cursor, and refuses another one", {
  skip: lacksPython(),
}, async (t) => {
  writeFileSync(file('cursor'), JSON.stringify(messages[21].cursor))
  const follow = [
    pythonVerifier,
    'follow',
    ...selected,
    '--node',
    node,
    '--cursor',
    file('cursor'),
    '--allow-dropped-lines',
    '--to',
    '34',
  ]
  const { lines } = await python(t, ...follow)
  const items = await read(messages[21].cursor)
  assert.equal(items.at(-1).cursor.number, messages.length + 1)
  assert.deepEqual(lines.map(placeOf), items.map(placeOf))
  assert.deepEqual(JSON.parse(readFileSync(file('cursor'), 'utf8')), items.at(-1).cursor)
  assert.match(
    (await python(t, ...follow, '--namespaces', 'o*')).err,
    /of \["orders\/\*", "stock"\], not of \["o\*", "stock"\]/,
  )
})

test('diseq-verify audits the export of a selection, and refuses a narrower one', {
  skip: lacksPython(),
}, async (t) => {
  const audit = async (...patterns: string[]) => {
    const options = patterns.map((pattern) => `--namespaces=${pattern}`)
    writeFileSync(file('export'), (await diseq(['proof', '--node', node, ...options, '--to', '34'])).out)
    return python(t, pythonVerifier, 'audit', ...selected, '--json', file('export'))
  }
  const idOf = ({ id, namespace }) => [id, namespace]
  assert.deepEqual((await audit(...namespaces)).lines.map(idOf), messages.map(idOf))
  assert.match((await audit('orders/*')).err, /refused: other-namespace/)
  const pattern = [
    pythonVerifier,
    'audit',
    '--genesis',
    file('genesis'),
    '--namespace',
    'orders/*',
    file('export'),
  ]
  const { lines, err } = await python(t, ...pattern, '--json')
  assert.equal(lines.length, messages.filter(({ namespace }) => namespace !== 'stock').length)
  assert.match(err, /^OK: .* in \["orders\/\*"\]\. Entries: \d\d/)
})

const program = `
import asyncio, json, sys, diseq
genesis, node, old = sys.argv[1:]
trust, namespaces = diseq.Trust(genesis), ['stock', 'orders/*']

def show(items):
    fields = 'number', 'height', 'index', 'namespace', 'cursor'
    print(json.dumps([{name: getattr(each, name) for name in fields} for each in items if isinstance(each, diseq.Entry)]))

async def main():
    async with diseq.AsyncClient([old, node], trust=trust) as client:
        show([each async for each in client.consume(namespaces=namespaces, last=34)])

show(diseq.Client([node], trust=trust).consume(namespaces=namespaces, last=34))
asyncio.run(main())
assert not any(isinstance(each, diseq.Entry) for each in diseq.Client([node], trust=trust).consume('orders/[*]', last=34))
for url, given in (node, 'stock'), (node, []):
    try:
        next(diseq.Client([url], trust=trust).consume(namespaces=given))
    except Exception as error:
        print(json.dumps(f'{type(error).__name__}: {error}'))
`

test('both Python clients consume a selection, and say what is wrong with a node or a list', {
  skip: lacksPythonClient(),
}, async (t) => {
  const older = createServer(new ChainNode(chain), { rateLimit: false })
  t.after(() => older.close())
  older.app.server.prependListener('request', (request) => {
    request.url = request.url?.replace('selection-proofs', 'unknown')
  })
  const old = await older.app.listen({ host: '127.0.0.1', port: 0 })
  const { lines, err } = await python(t, '-c', program, file('genesis'), node, old)
  assert.deepEqual(lines.slice(0, 2), [messages.map(placeOf), messages.map(placeOf)], err)
  assert.match(lines.slice(2).join('\n'), /^TypeError: .*a list.*\nValueError: .*1 to 32/)
})
