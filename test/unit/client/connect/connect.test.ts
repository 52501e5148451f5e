import assert from 'node:assert/strict'
import { generateKeyPairSync } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { connect, senderOfKey, verifyProof } from '../../../../src/index.ts'
import { ChainNode, fetchOf } from '../../../support/chain-node.ts'
import { ann, freezing, logChain } from '../../../support/consuming.ts'
import { provenChain } from '../../../support/proven-chain.ts'
import { tempDir } from '../../../support/scope.ts'
import { waitFor } from '../../../support/wait.ts'

const folder = tempDir()
const { genesisText } = await provenChain({ validatorCount: 1 })
const genesisFile = file('genesis.json', `\ufeff${genesisText.replaceAll('\n', '\r\n')}`)
const entry = (data: string | Uint8Array) => ({ namespace: 'log', data })

function file(name: string, content: string | Uint8Array): string {
  writeFileSync(join(folder, name), content)
  return join(folder, name)
}

/** Makes a block of each request, unless it is halted. */
class PromptNode extends ChainNode {
  isHalted = false

  override async submitMessages(...request: Parameters<ChainNode['submitMessages']>) {
    const submission = await super.submitMessages(...request)
    if (this.isHalted) return submission
    await this.makeBlock()
    this.finalise()
    return submission
  }
}

async function aNetwork(more = {}) {
  const node = new PromptNode(await provenChain({ validatorCount: 1 }))
  const options = { nodes: 'http://a', fetch: fetchOf({ 'http://a': node }), genesisFile, ...more }
  return { node, options, diseq: await connect(options) }
}

async function entriesOf(items) {
  return (await Array.fromAsync(items)).filter(({ kind }) => kind === 'message')
}

test('a connection sends text and bytes, waits, consumes and proves', async () => {
  const { diseq } = await aNetwork()
  const first = await diseq.send(entry('\ufeffgrüße 🙂'))
  assert.deepEqual(first, { id: first.id, isDuplicate: false })
  assert.deepEqual(await diseq.wait(first), { id: first.id, height: 1, index: 0 })
  const [, last] = await diseq.send([entry(''), entry(Uint8Array.of(255))], { wait: 'final' })
  assert.deepEqual(last, { id: last.id, height: 2, index: 1, isDuplicate: false })

  const entries = await entriesOf(diseq.consume({ namespace: 'log', to: 'latest' }))
  assert.deepEqual(
    entries.map((each) => ({ ...each }).text),
    ['\ufeffgrüße 🙂', '', '\ufffd'],
  )
  assert.deepEqual([...entries[2].content], [255])
  const resumed = await entriesOf(diseq.consume({ namespace: 'log', to: 2, cursor: entries[1].cursor }))
  assert.deepEqual(resumed, entries.slice(2))

  for (const message of [last, ` ${last.id.toUpperCase()}\n`]) {
    const verdict = verifyProof({ trust: diseq.trust, proof: JSON.stringify(await diseq.proof(message)) })
    assert.equal(verdict.id, last.id)
  }
  await assert.rejects(diseq.proof('0'.repeat(64)), { code: 'refused', message: /^no node has message/ })
  assert.equal((await diseq.client.status()).finalHeight, 2)
})

test('calls keep their order, and sendMany takes any iterable', async () => {
  const { diseq } = await aNetwork()
  await Promise.all(['a', 'b'].map((text) => diseq.send(entry(text))))
  assert.equal((await diseq.sendMany(new Set([entry('c'), entry('d')]))).length, 2)
  const sent = await diseq.sendMany(ReadableStream.from([entry('e')]), { wait: 'final' })
  const entries = await entriesOf(diseq.consume({ namespace: 'log', to: sent[0].height }))
  assert.equal(entries.map(({ text }) => text).join(''), 'abcde')
})

test('a connection signs with its key file, and reads with a file of senders', async () => {
  const key = generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' })
  const { diseq } = await aNetwork({ keyFile: pathToFileURL(file('own.key', key)) })
  const signed = await diseq.sign(entry('mine'))
  const sent = await diseq.send([signed, await diseq.sign(entry('hers'), { sender: ann }), entry('plain')])
  assert.equal(sent[0].id, signed.id)
  const sendersFile = file('senders.txt', `${senderOfKey(key).publicKey} me\r\n`)
  const items = await Array.fromAsync(diseq.consume({ namespace: 'log', to: 1, sendersFile }))
  assert.deepEqual(
    items.slice(0, 3).map((item) => item.reason ?? `${item.senderName}: ${item.text}`),
    ['me: mine', 'unlisted', 'not-signed'],
  )
})

test('send and wait call the outcome of an expired message unknown', async () => {
  const { diseq, node } = await aNetwork({ repeatsAreRetries: true })
  node.isHalted = true
  const late = { ...entry('late'), timestamp: 1, expiresAt: 1 }
  const { id } = await diseq.send(late)
  const sending = diseq.send(late, { wait: 'final' })
  await waitFor('the second request', () => node.submissions.length === 2)
  await node.chain.builder.addBlock({ messages: [] })
  node.expire(id, 'too late')
  for (const call of [() => sending, () => diseq.wait(id)])
    await assert.rejects(call, { code: 'outcome-unknown', ids: [id], mayBecomeFinal: true })
})

test('closing ends running and later calls, and only an endless consumer ends without an error', async () => {
  const { options } = await aNetwork({ sender: ann })
  const held: string[] = []
  const diseq = await connect({ ...options, fetch: freezing(options.fetch, new Set(['http://a']), held) })
  const { signal } = new AbortController()
  const calls = [
    () => diseq.send(entry('a')),
    () => diseq.send(entry('b'), { signal }),
    () => diseq.sendMany([entry('c')]),
    () => diseq.sign(entry('d')),
    () => diseq.wait('0'.repeat(64)),
    () => diseq.proof('0'.repeat(64)),
    () => diseq.consume({ namespace: 'log', to: 9 }).next(),
  ]
  const endless = () => diseq.consume({ namespace: 'log' }).next()
  for (const call of [
    diseq.sign(entry('e'), { timeoutMs: 1 }),
    diseq.proof('0'.repeat(64), { timeoutMs: 1 }),
  ])
    await assert.rejects(call, { code: 'timeout' })
  held.length = 0
  const running = [...calls.map((call) => assert.rejects(call, { code: 'aborted' })), endless()]
  await waitFor('requests', () => held.length >= 6)
  await assert.rejects(diseq.close({ timeoutMs: 1 }), ({ ids }) => ids.length === 3)
  await diseq[Symbol.asyncDispose]()
  assert.equal((await Promise.all(running)).at(-1).done, true)
  for (const call of [...calls, endless]) await assert.rejects(call, { code: 'aborted' })
})

test('every kind of call sends each node its token from the file, which may be rewritten', async () => {
  const { options } = await aNetwork({ sender: ann })
  const seen = new Set<string>()
  const fetch = (url, init) => {
    seen.add(`${new URL(url).host} ${init.headers.authorization}`)
    return options.fetch(url.replace('//b', '//a'), init)
  }
  const tokenFile = file('tokens', Buffer.from('\ufeffhttp://a/ one # ours\r\nhttp://b "two"\r\n', 'utf16le'))
  const diseq = await connect({ ...options, nodes: ['http://a', 'http://b'], fetch, tokenFile })
  await diseq.proof(await diseq.send(await diseq.sign(entry('a'))))
  await entriesOf(diseq.consume({ namespace: 'log', to: 'latest' }))
  assert.deepEqual([...seen].sort(), ['a Bearer one', 'b Bearer two'])

  const alone = await connect({ ...options, fetch, tokenFile: file('token', 'old\n') })
  for (const [text, token] of [
    ['', 'old'],
    ['export DISEQ_TOKEN="new"\n', 'new'],
  ]) {
    file('token', text)
    seen.clear()
    await alone.client.status()
    assert.deepEqual([...seen], [`a Bearer ${token}`])
  }
})

test('updateTrust learns the changes of the validator set', async () => {
  const chain = await logChain()
  const fetch = fetchOf({ 'http://a': new ChainNode(chain) })
  const diseq = await connect({ nodes: ['http://a'], trust: chain.trust, fetch })
  assert.equal(diseq.trust.sets.length, 1)
  assert.deepEqual([(await diseq.updateTrust()).sets.length, diseq.trust.sets.length], [3, 3])
})

test('without files, a connection takes their content', async (t) => {
  const { options, diseq: first } = await aNetwork()
  await first.send(entry('a'))
  const { checkpoint } = (await Array.fromAsync(first.consume({ namespace: 'log', to: 1 }))).at(-1).cursor
  t.mock.method(process, 'getBuiltinModule', () => undefined)
  await assert.rejects(connect(options), /^TypeError: genesisFile: this platform has no files/)
  const diseq = await connect({
    ...options,
    genesisFile: undefined,
    genesis: JSON.parse(genesisText),
    checkpoint,
  })
  assert.equal(diseq.trust.checkpoint.height, 1)
  assert.equal((await entriesOf(diseq.consume({ namespace: 'log', to: 1 })))[0].text, 'a')
})

test('a wrong option or argument gets one sentence that names it, and no secret', async () => {
  const { diseq, options } = await aNetwork({ genesisFile: undefined })
  const two = ['http://a', 'http://b']
  for (const [more, message] of [
    [{ genesisFile: join(folder, 'none') }, /^genesisFile: ENOENT.*none/],
    [{ genesisFile: folder }, /^genesisFile .*: EISDIR/],
    [{ genesisFile: file('empty.json', '{}') }, /^genesisFile .*empty.json: /],
    [{ genesis: genesisFile }, /for a path, use genesisFile$/],
    [{ genesis: genesisText, genesisFile }, /^genesisFile: pass either this option or genesis$/],
    [{ trust: { ok: true } }, /^trust: /],
    [{ genesisFile, checkpointFile: genesisFile }, /^checkpointFile .*: expected the output of/],
    [{ keyFile: genesisFile }, /^keyFile .*genesis.json contains no key/],
    [{ nodes: [] }, /^nodes: /],
    [{ nodes: two, token: 'secret' }, /^token: with several nodes/],
    [{ nodes: two, tokenFile: file('one.token', 'secret') }, /one.token: with several nodes/],
    [{ tokenFile: file('env', '\nDISEQ_TOKEN_FILE=secret') }, /env, line 2: expected a URL/],
    [{ nodes: 'http://ann:secret@a', token: 'secret' }, /already has a token or a password/],
  ])
    await assert.rejects(connect({ ...options, ...more }), (error) => {
      assert.match(error.message, message)
      return !error.message.includes('secret')
    })
  for (const [call, message] of [
    [() => diseq.send('text'), /^message: expected an object/],
    [() => diseq.send(entry('\ud800')), /^data: /],
    [() => diseq.send(entry('a'), { wait: 'finl' }), /^wait: /],
    [() => diseq.sendMany([entry('a')], { isGroup: true }), /^isGroup: /],
    [() => diseq.wait({}), /^message: /],
    [() => diseq.sign(entry('a')), /^sign needs a key/],
    [() => diseq.consume({ namespace: 'log' }).next(), /^consume needs the genesis file/],
  ])
    await assert.rejects(call, { message })
  assert.equal((await diseq.send(entry('a'), { wait: 'final' })).height, 1)
})

test('a genesis file may have come by email or chat', async () => {
  const hashOf = async (options) => (await connect({ nodes: 'http://a', ...options })).trust.genesis.hash
  for (const form of [
    `Here it is:\n\`\`\`json\n${genesisText}\n\`\`\`\nAnna`,
    genesisText.replaceAll(' ', '\u00a0'),
    genesisText.replace(/"(.*?)"/g, '“$1”'),
    genesisText.replace(/[0-9a-f]{40}/g, '$&\n').replace(/^/gm, '> '),
  ])
    for (const given of [
      { genesisFile: file('mailed.json', form) },
      { genesis: form },
      { genesis: Buffer.from(form) },
    ])
      assert.equal(await hashOf(given).catch(String), await hashOf({ genesisFile }))
  await assert.rejects(hashOf({ genesis: genesisText + genesisText }), RangeError)
})

test('a program may store its own json on an entry', async () => {
  const { diseq } = await aNetwork()
  await diseq.send(entry('[1]'))
  const [item] = await entriesOf(diseq.consume({ namespace: 'log', to: 1 }))
  assert.deepEqual([item.json, { ...item }.json], [[1], undefined])
  item.json = 'own'
  assert.equal({ ...item }.json, 'own')
})
