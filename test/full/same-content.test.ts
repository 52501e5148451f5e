// Every reader shows the same content of the same log, and replicas get the same digests as those of release 0.10.0.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { connect } from '../../src/index.ts'
import { commandFile } from '../support/command.ts'
import { root } from '../support/manual/steps.ts'
import { TestNetwork } from '../support/processes.ts'
import { isCommitMissing, unpackRelease } from '../support/programs/earlier-release.ts'
import { clientPython, lacksPythonClient } from '../support/python.ts'
import { defer, tempDir } from '../support/scope.ts'
import { runProgram } from '../support/spawn.ts'

/** The last release whose readers showed the request header. */
const release = '2705e61107f018a496b42bf47dc06550715d9c1a'
/** A rollup's, so that an empty message may stand for a split blob. */
const namespace = `0x${'aabbccddeeff00112233'.padStart(58, '0')}`

const hashOf = (key: string) => createHash('sha256').update(key).digest('hex')
const hex = (data: string | Uint8Array) => Buffer.from(data).toString('hex')
const keyed = (key: string, content: string | Uint8Array) =>
  Buffer.concat([Buffer.from('\x0fdiseq/1/request'), Buffer.from(hashOf(key), 'hex'), Buffer.from(content)])

const large = '{"seat":7,"createdNs":1893456000123456789}'
/** What is sent, whether it is signed, and what readers show: the content, the key, and whether it may be a blob. */
const log: [data: string | Uint8Array, isSigned: boolean, shown: [string | Uint8Array, string?, true?]][] = [
  [keyed('a', '{"buy":50}'), true, ['{"buy":50}', 'a']],
  [keyed('a', '{"buy":50}'), true, ['{"buy":50}', 'a']],
  [keyed('b', keyed('c', 'inner')), true, [keyed('c', 'inner'), 'b']],
  [keyed('d', ''), true, ['', 'd']],
  [keyed('e', '').subarray(0, 47), true, [keyed('e', '').subarray(0, 47)]],
  [keyed('f', 'unsigned'), false, [keyed('f', 'unsigned')]],
  ['', true, ['']],
  ['', false, ['', undefined, true]],
  [large, false, [large]],
]
const expected = log.map(([, , [content, key, isMarker]]) => [hex(content), key && hashOf(key), isMarker])

/** Each prints the digests at versions 0 and 1, of outcomes that quote the whole entry. */
const replicas = {
  typescript: (build: string) => [
    process.execPath,
    '--input-type=module',
    '-e',
    `import { Database } from 'node:sqlite'
import { connect, replicate } from ${JSON.stringify(pathToFileURL(join(build, 'src/index.ts')))}
const [node, genesisFile, namespace] = process.argv.slice(1)
const diseq = await connect({ nodes: [node], genesisFile })
const apply = (_, entry) => [Object.keys(entry), Array.from(entry.content), entry.text, entry.json]
for (const strict of [true, undefined]) {
  const replica = replicate(diseq, new Database(':memory:'), { namespaces: [namespace], apply, owner: (_, sender) => sender, strict })
  await replica.caughtUp()
  console.log(replica.status.number, replica.status.digest)
}
await diseq.close()`,
  ],
  python: (build: string) => [
    clientPython() ?? '',
    '-Bc',
    `import sqlite3, sys
sys.path.insert(0, ${JSON.stringify(join(build, 'python'))})
import diseq
node, genesis, namespace = sys.argv[1:]
client = diseq.Client([node], trust=diseq.Trust(genesis))
def apply(_, entry):
    return [repr(entry).partition('(')[2], entry.text, entry.json, getattr(entry, 'request_key_hash', None), getattr(entry, 'may_be_split_blob', False)]
for strict in [{'strict': True}, {}]:
    db = sqlite3.connect(':memory:', check_same_thread=False)
    with diseq.replicate(client, db, namespaces=[namespace], apply=apply, owner=lambda _, sender: sender, **strict) as replica:
        replica.caught_up()
        print(replica.status.number, replica.status.digest)`,
  ],
}

const pythonConsumer = `import json, sys
sys.path.insert(0, ${JSON.stringify(join(root, 'python'))})
import diseq
node, genesis, namespace = sys.argv[1:]
for each in diseq.Client([node], trust=diseq.Trust(genesis)).consume(namespace, last='latest'):
    if isinstance(each, diseq.Entry):
        print(json.dumps({'content': each.content.hex(), 'requestKeyHash': each.request_key_hash, 'mayBeSplitBlob': each.may_be_split_blob, 'jsonError': each.json_error}))`

function parsed(out: string) {
  return out
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line))
    .filter(({ kind }) => kind !== 'progress')
}

function shownIn(out: string, encoding: 'base64' | 'hex') {
  return parsed(out).map(({ content, data, requestKeyHash, mayBeSplitBlob }) => [
    hex(Buffer.from(content ?? data, encoding)),
    requestKeyHash ?? undefined,
    mayBeSplitBlob || undefined,
  ])
}

test('a log with requests, repeats and empty messages', { skip: lacksPythonClient() }, async (t) => {
  const cwd = tempDir(t)
  const [keyFile, exportFile] = [join(cwd, 'acme.key'), join(cwd, 'export.jsonl')]
  const run = async ([program = '', ...args]: string[], ...more: string[]) => {
    const { code, out, err } = await runProgram(t, program, [...args, ...more], { cwd })
    assert.equal(code, 0, err)
    return out
  }
  const succeeds = (...args: string[]) => run([process.execPath, commandFile], ...args)
  await succeeds('sender-key', keyFile)
  const node = (await TestNetwork.running(t, { powers: [1] })).node(0)
  const genesisFile = join(node.home, 'genesis.json')
  const diseq = await connect({ nodes: [node.url], genesisFile, keyFile })
  defer(t, () => diseq.close())
  const messages = log.map(([data, isSigned]) =>
    isSigned ? diseq.sign({ namespace, data }) : { namespace, data },
  )
  const [first] = await diseq.send(await Promise.all(messages), { wait: 'final' })
  const source = ['--node', node.url, '--namespace', namespace]
  const range = [...source, '--from', '1', '--to', 'latest']
  const genesis = ['--genesis', genesisFile]
  const verifier = [clientPython() ?? '', '-B', join(root, 'python/diseq_verify.py')]

  await t.test('reads the same with consume in both languages', async () => {
    const items = await Array.fromAsync(diseq.consume({ namespace, to: 'latest' }))
    const entries = items.filter((item) => item.kind === 'message')
    assert.deepEqual(
      entries.map(({ content, requestKeyHash, mayBeSplitBlob }) => [
        hex(content),
        requestKeyHash,
        mayBeSplitBlob,
      ]),
      expected,
    )
    assert.deepEqual([entries[0].json, entries[0].jsonError, entries[8].json], [{ buy: 50 }, undefined, null])
    assert.match(entries[8].jsonError, /number beyond/)
    const out = await run([clientPython() ?? '', '-Bc', pythonConsumer], node.url, genesisFile, namespace)
    assert.deepEqual(shownIn(out, 'hex'), expected)
    assert.deepEqual(
      parsed(out).map(({ jsonError }) => jsonError ?? undefined),
      entries.map(({ jsonError }) => jsonError),
    )
  })

  await t.test('reads the same with every form of follow', async () => {
    for (const flags of [[], [...genesis, '--light']]) {
      assert.deepEqual(shownIn(await succeeds('follow', ...range, ...flags, '--json'), 'base64'), expected)
      const lines = (await succeeds('follow', ...range, ...flags)).split('\n')
      assert.match(lines[0], new RegExp(`buy.*50.*  request ${hashOf('a').slice(0, 32)}…$`))
      assert.match(lines[2], new RegExp(`  request ${hashOf('b').slice(0, 32)}…$`))
      assert.match(lines[7], / may be a split blob$/)
      const raw = await runProgram(t, process.execPath, [commandFile, 'follow', ...range, ...flags, '--raw'])
      assert.equal(raw.out.split('\n')[0], '{"buy":50}')
      assert.match(raw.err, /is empty, and may stand for a split blob/)
    }
    assert.deepEqual(shownIn(await run(verifier, 'follow', ...range, ...genesis), 'base64'), expected)
    const shown = await succeeds('message', first.id, '--node', node.url, '--json')
    assert.deepEqual(shownIn(shown, 'base64'), [expected[0]])
  })

  await t.test('reads the same in an audit, and verify takes the export without an option', async () => {
    writeFileSync(exportFile, await succeeds('proof', ...range, '--spans'))
    const audit = [...verifier, 'audit', '--namespace', namespace, ...genesis, exportFile]
    assert.deepEqual(shownIn(await run(audit, '--json'), 'hex'), expected)
    const lines = (await run(audit)).split('\n')
    assert.match(lines[0], new RegExp(`buy.*50.*  request ${hashOf('a')}$`))
    assert.match(lines[7], / may be a split blob$/)
    assert.match(
      await succeeds('verify', ...genesis, exportFile),
      /9 messages, none missing.*buy.*50.* request /s,
    )
  })

  const skip = isCommitMissing(release) && `the history has no commit ${release.slice(0, 7)}`
  await t.test('gives replicas the digests of release 0.10.0, at versions 0 and 1', { skip }, async () => {
    for (const program of Object.values(replicas)) {
      const digestsOf = (build: string) => run(program(build), node.url, genesisFile, namespace)
      const digests = await digestsOf(root)
      assert.match(digests, /^9 (\w{64})\n9 (?!\1)\w{64}\n$/)
      assert.equal(digests, await digestsOf(unpackRelease(release)))
    }
  })
})
