// `diseq import` with a real node, behind a proxy that loses requests and falsifies responses.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { appendFileSync, copyFileSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { pipeline } from 'node:stream'
import { json } from 'node:stream/consumers'
import { type TestContext, test } from 'node:test'
import { timestampOf } from '../../src/cli/commands/import/nonces.ts'
import { readState, type State, StateFile } from '../../src/cli/commands/import/state.ts'
import { signMessage } from '../../src/client/index.ts'
import { idOf } from '../../src/client/json/outgoing.ts'
import { decodeEnvelope } from '../../src/core/codec/index.ts'
import { homePaths } from '../../src/state/home/home-paths.ts'
import { readSenderKey, senderTrustOf } from '../../src/state/home/senders.ts'
import type { Hash } from '../../src/core/types/index.ts'
import { commandFile } from '../support/command.ts'
import { aLocalNetwork } from '../support/local-network.ts'
import { oldImports } from '../support/old-imports.ts'
import { diseq, Operators } from '../support/operators.ts'
import { defer } from '../support/scope.ts'
import { spawn } from '../support/spawn.ts'
import { waitFor } from '../support/wait.ts'

/** Returns true if it has taken the request, which then does not reach the node. */
type Intercept = (incoming: IncomingMessage, response: ServerResponse) => boolean

async function aProxy(t: TestContext, node: string, intercept: Intercept): Promise<string> {
  const server = createServer((incoming, response) => {
    if (intercept(incoming, response)) return
    const { method, url, headers } = incoming
    const onward = request(`${node}${url}`, { method, headers }, (reply) =>
      // The import may have been killed meanwhile.
      response.destroyed
        ? reply.destroy()
        : pipeline(reply, response.writeHead(reply.statusCode ?? 502, reply.headers), () => undefined),
    )
    pipeline(
      incoming,
      onward.on('error', () => response.destroy()),
      () => undefined,
    )
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  defer(t, () => server.close().closeAllConnections())
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

const isWrite = ({ method, url = '' }: IncomingMessage) =>
  method === 'POST' && /^\/v1\/messages(\?|$)/.test(url)

function refuse(response: ServerResponse, status: number, code: string): true {
  response.writeHead(status, { 'content-type': 'application/problem+json' })
  response.end(JSON.stringify({ status, code, title: code, detail: code }))
  return true
}

async function editState(path: string, edit: (state: State) => State): Promise<State> {
  const file = await StateFile.open(`${path}.diseq-import`)
  const state = edit(file.read() as State)
  file.write(state)
  await file.close()
  return state
}

test('diseq import', async (t) => {
  const { addresses, testnet, client, finalize } = await aLocalNetwork(t, { validators: 1 })
  const [node = '', home = ''] = [addresses[0], testnet.nodes[0]?.home]
  const files = new Operators(t)
  const key = files.path('anna.key')
  await diseq(['sender-key', key])
  const signed = ['--sign', key, '--genesis', homePaths(home).genesis]
  const argsOf = (path: string, namespace: string, url = node) => [
    'import',
    path,
    '--namespace',
    namespace,
    '--node',
    url,
  ]
  const run = (path: string, namespace: string, ...flags: string[]) =>
    diseq([...argsOf(path, namespace), ...flags])
  const textsIn = async (namespace: string) =>
    (await Array.fromAsync(client.read(namespace))).map(({ data }) =>
      Buffer.from(decodeEnvelope(data)?.content ?? data).toString(),
    )
  const assertFails = async (running: ReturnType<typeof diseq>, code: number, cause: RegExp) => {
    const result = await running
    assert.match(result.err, cause)
    assert.equal(result.code, code)
  }

  for (const [name, flags] of Object.entries({ plain: [], signed })) {
    await t.test(`sends equal and appended rows once, and refuses changed ones: ${name}`, async () => {
      const path = files.file(`${name}.csv`, 'sku;n\r\nA;1\r\nA;1\r\nB;2')
      const rows = ['{"sku":"A","n":"1"}', '{"sku":"A","n":"1"}', '{"sku":"B","n":"2"}']
      const first = await run(path, name, ...flags, '--complete')
      assert.match(first.out, /^3 rows final, 3 of them new, up to block \d+\.$/m, first.err)
      assert.equal(JSON.parse((await run(path, name, ...flags, '--json')).out).newRows, 0)
      appendFileSync(path, '5')
      await assertFails(
        run(path, name, ...flags),
        2,
        /its first 3 rows were sent, and are no longer the same/,
      )
      writeFileSync(path, 'sku,n\nA,1\n')
      await assertFails(run(path, name, ...flags), 2, /no longer the same/)
      writeFileSync(path, 'sku,n\nA,1\nA,1\nB,2\nA,1\n')
      const outdated = files.path(`${name}.outdated`)
      copyFileSync(`${path}.diseq-import`, outdated)
      assert.match((await run(path, name, ...flags)).out, /^4 rows final, 1 of them new/)
      await assertFails(run(path, name, ...flags, '--state', outdated), 1, /the state file is outdated/)
      assert.deepEqual(await textsIn(name), [...rows, rows[0]])
    })

    await t.test(`refuses a copy, other options and a lost or damaged state: ${name}`, async () => {
      const [path, copy] = [files.path(`${name}.csv`), files.path(`${name}-copy.csv`)]
      const state = `${path}.diseq-import`
      await assertFails(run(path, 'other', ...flags), 2, /records an import to the namespace/)
      await assertFails(run(path, name, ...(name === 'plain' ? signed : [])), 2, /without --sign|signed by/)
      copyFileSync(path, copy)
      await assertFails(run(copy, name, ...flags), 1, /begins with the same rows as an earlier import/)
      assert.match((await run(copy, name, ...flags, '--state', state)).out, /0 of them new/)
      writeFileSync(state, readFileSync(state, 'utf8').replace('"rows": 4', '"rows": 3'))
      await assertFails(run(path, name, ...flags), 2, /is damaged/)
      rmSync(state)
      await assertFails(run(path, name, ...flags), 1, /an earlier import/)
      assert.equal((await textsIn(name)).length, 4)
      for (const _ of [1, 2]) assert.equal((await run(copy, name, ...flags, '--again')).code, 0)
      assert.equal((await textsIn(name)).length, 8)
    })
  }

  await t.test('sends nothing of a file whose last row is bad', async () => {
    const good = '{"a":1}\n'.repeat(6_000)
    const cases = [
      ['"M\xfcller"', /line 6001 is not UTF-8/],
      ['{"a":', /line 6001: expected one JSON value/],
      [
        `"${'x'.repeat(256 * 1024)}"`,
        /line 6001: the row is too large for a message on this chain, by 15 bytes/,
      ],
    ] as const
    const path = files.path('bad.jsonl')
    for (const [last, cause] of cases) {
      writeFileSync(path, `${good}${last}\n`, 'latin1')
      await assertFails(run(path, 'bad'), 2, cause)
    }
    assert.deepEqual([await textsIn('bad'), existsSync(`${path}.diseq-import`)], [[], false])
  })

  await t.test('holds back a half-written row, and sends it once it is whole', async () => {
    const path = files.file('growing.csv', 'payee,amount\ncargo,12')
    await assertFails(run(path, 'growing', '--yes'), 1, /line 2: the last row is held back.* --complete/)
    appendFileSync(path, '500\nbolt')
    await assertFails(run(path, 'growing'), 1, /line 3: 1 cell, .* held back/)
    await assertFails(run(path, 'growing', '--complete'), 2, /line 3: 1 cell/)
    appendFileSync(path, ',9')
    await assertFails(run(path, 'growing'), 1, /line 3: the last row is held back/)
    assert.deepEqual(await textsIn('growing'), ['{"payee":"cargo","amount":"12500"}'])
    appendFileSync(path, '00')
    assert.equal((await run(path, 'growing', '--complete')).code, 0)
    assert.match((await run(path, 'growing')).out, /^2 rows final, 0 of them new/)
    assert.deepEqual((await textsIn('growing')).slice(1), ['{"payee":"bolt","amount":"900"}'])
  })

  await t.test('shows a new import at a terminal, and sends it only after a yes', async () => {
    const answering = (input: string, path: string, ...flags: string[]) =>
      diseq([...argsOf(path, 'asked'), ...flags], { input, isInteractive: true })
    const path = files.file('asked.csv', 'item,n\nbolts,1\nnuts,2')
    const shown =
      /columns: "item", "n"\nrows: +2\n.*\nlast: +{"item":"nuts","n":"2"}\nLine 3 has no line end.*\nSend 2 rows/
    await assertFails(answering('no\n', path), 1, shown)
    assert.deepEqual([await textsIn('asked'), existsSync(`${path}.diseq-import`)], [[], false])
    assert.match((await answering('yes\n', path)).out, /^2 rows final/)
    appendFileSync(path, '\npins,3\n')
    const unasked = [
      await answering('', path),
      await answering('', files.file('yes.txt', 'yes\n'), '--yes'),
      await answering('', files.file('json.txt', 'json\n'), '--json'),
    ]
    for (const { code, err } of unasked) assert.deepEqual([code, err], [0, ''])
    assert.equal((await textsIn('asked')).length, 5)
  })

  await t.test('records its layout, so that a later run needs no options and takes no others', async () => {
    const path = files.path('layout.out')
    writeFileSync(path, '17\tM\xfcller\n', 'latin1')
    const layout = ['--format', 'tsv', '--columns', 'id,name', '--encoding', 'latin1']
    assert.equal((await run(path, 'layout', ...layout)).code, 0)
    appendFileSync(path, '18\t"\x80\n', 'latin1')
    await assertFails(run(path, 'layout', '--format', 'csv'), 2, /records an import with --format tsv/)
    await assertFails(run(path, 'layout', '--columns', 'name,id'), 2, /with --columns "id,name"/)
    assert.match((await run(path, 'layout', '--dry-run')).out, /^rows: +2, 1 of them new$/m)
    assert.equal((await run(path, 'layout')).code, 0)
    assert.deepEqual(await textsIn('layout'), ['{"id":"17","name":"Müller"}', '{"id":"18","name":"\\"€"}'])

    const tsv = files.file('later.tsv', 'id\tname\n17\tbolts\n')
    assert.equal((await run(tsv, 'later')).code, 0)
    appendFileSync(tsv, '18\t"a\tb"\n')
    await assertFails(run(tsv, 'later'), 2, /line 3: a cell starts with a quote/)
    for (const flags of [['--format', 'csv'], []]) assert.equal((await run(tsv, 'later', ...flags)).code, 0)
    assert.equal((await textsIn('later')).at(-1), '{"id":"18","name":"a\\tb"}')
  })

  await t.test(
    'without its state, recognizes a first run with --again, and a corrected first row',
    async () => {
      const lines = Array.from({ length: 12 }, (_, at) => `row ${at}\n`)
      const path = files.file('lost.txt', lines.join(''))
      assert.equal((await run(path, 'lost', '--again')).code, 0)
      rmSync(`${path}.diseq-import`)
      for (const content of [lines, lines.with(0, 'corrected\n')]) {
        writeFileSync(path, content.join(''))
        await assertFails(run(path, 'lost'), 1, /the same rows as an earlier import/)
      }
      assert.equal((await textsIn('lost')).length, 12)
    },
  )

  await t.test(
    'continues an import of 0.10.0, and recognizes a copy that it now reads differently',
    async () => {
      const layouts = { 'headerless.csv': ['--columns', 'id,day,item'], 'orders.csv.1': ['--format', 'csv'] }
      for (const [name, flags] of Object.entries(layouts)) {
        const { content, messages, state } =
          oldImports.find((each) => each.name === name) ?? assert.fail(name)
        const [path, old] = [files.file(name, content), JSON.parse(state) as State]
        const sent = messages.map((text, at) => ({
          namespace: name,
          data: Buffer.from(text),
          timestamp: timestampOf(old, at),
        }))
        await client.send(sent, { isFinalAwaited: true })
        await assertFails(run(path, name, ...flags), 1, /the same rows as an earlier import/)
        // The fixture's chain is gone, so its state gets this one's.
        const { genesisHash, anchor } = readState(files.path('later.tsv.diseq-import')) as State
        files.file(`${name}.diseq-import`, state)
        await editState(path, (stored) => ({ ...stored, genesisHash, anchor }))
        const isTable = name.endsWith('.csv')
        appendFileSync(path, isTable ? '20,2026-03-07,rods\n21,2026-03-08,ax' : '18,rods\n19,ax')
        await assertFails(run(path, name), 1, /the last row is held back/)
        const appended = isTable ? '{"17":"20","2026-03-04":"2026-03-07","bolts":"rods"}' : '18,rods'
        assert.deepEqual(await textsIn(name), [...messages, appended])
      }
    },
  )

  await t.test("uses a home's node and genesis file, and needs no namespace unless it signs", async () => {
    const path = files.file('home.txt', 'one\n')
    await assertFails(diseq(['import', path, '--home', home, '--sign', key]), 2, /requires --namespace/)
    assert.match((await diseq(['import', path], { env: { DISEQ_HOME: home } })).out, /^1 row final/)
  })

  await t.test('continues after Ctrl-C and kill -9, and admits one import at a time', async (t) => {
    const lines = Array.from({ length: 5_200 }, (_, at) => `row ${at >> 1}`)
    const path = files.file('killed.txt', `${lines.join('\n')}\n`)
    let [writesLeft, isHeld] = [0, false]
    const url = await aProxy(t, node, (incoming) => {
      if (isWrite(incoming)) isHeld = writesLeft-- <= 0
      return isWrite(incoming) && isHeld
    })
    for (const signal of ['SIGINT', 'SIGKILL'] as const) {
      ;[writesLeft, isHeld] = [signal === 'SIGINT' ? 1 : 0, false]
      const child = spawn(t, process.execPath, [commandFile, ...argsOf(path, 'killed', url), ...signed])
      await waitFor('a write is lost', () => isHeld || assert(child.isRunning, child.output))
      await assertFails(run(path, 'killed', ...signed), 1, /in use by another import/)
      assert.equal(await child.stop(signal), signal === 'SIGINT' ? 130 : signal)
      if (signal === 'SIGINT') assert.match(child.err, /interrupted; .* Run the same command again/)
    }
    assert.equal((await run(path, 'killed', ...signed)).code, 0)
    assert.deepEqual(await textsIn('killed'), lines)
  })

  await t.test(
    'signs again only the rows that have expired, and stops if their blocks are pruned',
    async (t) => {
      const path = files.file('expired.txt', 'a\na\na\nb\n')
      let isPruned = false
      const url = await aProxy(t, node, (incoming, response) => {
        if (isWrite(incoming)) return refuse(response, 400, 'expired')
        return isPruned && /namespace|span/.test(incoming.url ?? '') && refuse(response, 410, 'pruned')
      })
      const throughProxy = () => diseq([...argsOf(path, 'expired', url), ...signed])
      await assertFails(throughProxy(), 1, /safe to run the same command again/)
      // No node has seen the batch, so it can get an expiry that is two blocks away instead of thousands.
      const expiresAt = (await client.status()).finalHeight + 2
      const { nonce, genesisHash } = await editState(path, (state) => ({
        ...state,
        sent: { ...(state.sent ?? state.final), expiresAt },
      }))
      const signing = { trust: senderTrustOf(genesisHash as Hash), sender: readSenderKey(key) }
      const row = { namespace: 'expired', data: Buffer.from('a'), expiresAt }
      const firstTwo = [0, 1].map((at) =>
        signMessage({ ...signing, message: { ...row, timestamp: timestampOf({ nonce }, at) } }),
      )
      await client.send(await Promise.all(firstTwo), { isFinalAwaited: true })
      await finalize('the last block of the signatures')
      isPruned = true
      await assertFails(throughProxy(), 1, /cannot tell which rows are final, because the nodes have pruned/)
      const { code, err } = await run(path, 'expired', ...signed)
      assert.deepEqual([code, err], [0, 'Signing 2 rows again, after proof that they expired.'])
      assert.deepEqual(await textsIn('expired'), ['a', 'a', 'a', 'b'])
    },
  )

  await t.test('tells a pruning node how old its rows may be', async (t) => {
    const path = files.file('old.txt', 'a\n')
    const sinces: (string | null)[] = []
    const url = await aProxy(t, node, (incoming, response) => {
      if (isWrite(incoming)) sinces.push(new URL(incoming.url ?? '', node).searchParams.get('since'))
      return isWrite(incoming) && refuse(response, 400, 'invalid')
    })
    const { finalHeight } = await client.status()
    for (const text of ['later', 'still later']) {
      assert.equal((await diseq(argsOf(path, 'old', url))).code, 1)
      await finalize(text)
    }
    assert.deepEqual(sinces, [`${finalHeight + 1}`, `${finalHeight + 1}`])
  })

  await t.test('neither it nor send --wait believes a node that has stored nothing', async (t) => {
    let hasLied = false
    const url = await aProxy(t, node, (incoming, response) => {
      if (incoming.method !== 'POST' || (!isWrite(incoming) && !hasLied)) return false
      void json(incoming).then((body) => {
        const ids = isWrite(incoming) ? idsOf(body as never) : (body as { ids: string[] }).ids
        const messages = ids.map((id) => ({ id, state: 'final', height: 1, index: 0 }))
        hasLied = true
        response.writeHead(isWrite(incoming) ? 202 : 200, { 'content-type': 'application/json' })
        response.end(JSON.stringify(isWrite(incoming) ? { ids } : { messages, blocks: [] }))
      })
      return true
    })
    const idsOf = (messages: { data: string }[]) =>
      messages.map((message) => idOf({ ...message, data: Buffer.from(message.data, 'base64') }))
    const flags = ['--namespace', 'faked', '--node', url, '--node', node, '--home', home]
    const imported = await diseq(['import', files.file('faked.txt', 'a\n'), ...flags])
    const sent = await diseq(['send', '--wait', 'b', ...flags])
    assert.deepEqual([imported.code, sent.code, hasLied], [0, 0, true], imported.err + sent.err)
    assert.deepEqual(await textsIn('faked'), ['a', 'b'])
  })

  await t.test('stops if the block of its last row has changed', async () => {
    const path = files.path('killed.txt')
    await editState(path, (state) => ({ ...state, anchor: { ...state.anchor, id: 'ab'.repeat(32) } }))
    await assertFails(run(path, 'killed', ...signed), 1, /the chain was rolled back/)
  })
})
