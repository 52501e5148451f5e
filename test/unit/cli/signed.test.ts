// Signed messages on the command line, against a node in memory.
import assert from 'node:assert/strict'
import { generateKeyPairSync } from 'node:crypto'
import { readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { runCli } from '../../../src/cli/program.ts'
import { readSenderKey } from '../../../src/state/home/senders.ts'
import { ChainNode, serverOf } from '../../support/chain-node.ts'
import { chainOf, there } from '../../support/proven-chain.ts'
import { tempDir } from '../../support/scope.ts'

const scratch = tempDir()
const chain = await chainOf([])
const node = new ChainNode(chain)
const status = node.status.bind(node)
node.status = () => ({ ...status(), finalHeight: node.tipHeight() })
// `follow` reads a stream, which needs a real port.
const address = await serverOf(node).app.listen({ host: '127.0.0.1', port: 0 })

function fileOf(name: string, content: string | Uint8Array): string {
  writeFileSync(join(scratch, name), content, { mode: 0o600 })
  return join(scratch, name)
}

const run = (...args: string[]) => runWith({ columns: 80 }, ...args)

async function runWith(terminal: { readonly columns?: number }, ...args: string[]) {
  const [out, err]: [string[], string[]] = [[], []]
  const isOffline = args[0] === 'sender-key' || args[0] === 'verify'
  const code = await runCli(isOffline ? args : [...args, '--node', address], {
    ...terminal,
    env: {},
    print: (line) => out.push(line),
    note: (line) => err.push(line),
    progress: () => undefined,
    async *input() {},
    untilStopped: () => ({ signal: new Promise(() => undefined), forced: new Promise(() => undefined) }),
  })
  return { code, out: out.join('\n'), err: err.join('\n') }
}

const genesis = fileOf('genesis.json', chain.genesisText)
const [annaKey, benKey] = [join(scratch, 'anna.key'), join(scratch, 'ben.key')]
const anna = (await run('sender-key', annaKey)).out
const ben = (await run('sender-key', benKey)).out
const send = (key: string, ...args: string[]) =>
  run('send', '--sign', key, '--genesis', genesis, '--namespace', 'orders', ...args)

// Block 1: an ordinary message, Ben's, Anna's, and a copy of Anna's with another timestamp.
await run('send', '--namespace', 'orders', 'anna sells all')
await send(benKey, 'buy')
const id = (await send(annaKey, 'sell')).out
const original = there(node.waiting[2])
await node.submitMessages([{ ...original, timestamp: (original.timestamp ^ 1) >>> 0 }], { address: '' })
await node.makeBlock()
node.finalise()
const base64 = (bytes: Uint8Array | string) => Buffer.from(bytes).toString('base64')
const dataColumn = `0x${Buffer.from(original.data).toString('hex').slice(0, 57)}…`
const annasColumns = `  from ${anna.slice(0, 32)}…  "sell"`
const follows = [
  ['follow', '--namespace', 'orders', '--from', '1'],
  ['follow', '--namespace', 'orders', '--light', '--genesis', genesis],
]

test('sender-key creates a private file once, and then prints the same key', async () => {
  assert.equal(statSync(annaKey).mode & 0o777, 0o600)
  assert.deepEqual(JSON.parse((await run('sender-key', '--json', annaKey)).out), {
    publicKey: anna,
    isNew: false,
  })
})

test('follow, block and verify keep the data column, and append the sender', async () => {
  const proof = fileOf(
    'orders.json',
    JSON.stringify(await chain.maker.namespace('orders', { from: 1, count: 1 })),
  )
  for (const args of [
    ...follows.map((each) => [...each, '--count', '4']),
    ['block', '1'],
    ['verify', '--genesis', genesis, proof],
  ]) {
    const { out, err } = await run(...args)
    const [plain = '', , signed = '', copy = ''] = out.split('\n').slice(-4)
    const columns = `  ${args[0] === 'verify' ? dataColumn : 'signed'}${annasColumns}`
    assert(plain.endsWith('  "anna sells all"') && signed.endsWith(columns), `${args}: ${out}${err}`)
    assert(
      copy.endsWith(`${dataColumn}  no sender: its signature is not valid for this message on this chain`),
      copy,
    )
  }
  const { blocks } = JSON.parse((await run('verify', '--json', '--genesis', genesis, proof)).out)
  const { messages } = JSON.parse((await run('block', '--json', '1')).out)
  for (const list of [blocks[0].messages, messages])
    assert.deepEqual(
      list.map((each: { sender?: string }) => each.sender),
      [undefined, ben, anna, undefined],
    )
})

test('follow cuts data only on a terminal', async () => {
  const whole = `  0x${Buffer.from(original.data).toString('hex')}  no sender`
  for (const follow of follows) {
    const { out } = await runWith({}, ...follow, '--count', '4')
    assert(out.includes(whole), out)
  }
})

test('message and verify show the whole key, and their JSON keeps the data', async () => {
  const proof = fileOf('proof.json', (await run('proof', id)).out)
  for (const args of [
    ['message', id],
    ['verify', '--genesis', genesis, proof],
  ])
    assert.match((await run(...args)).out, new RegExp(`^sender +${anna}\ncontent +"sell"$`, 'm'))
  const shown = JSON.parse((await run('message', '--json', id)).out)
  assert.deepEqual([shown.data, shown.sender, shown.content], [base64(original.data), anna, base64('sell')])
  const proven = JSON.parse((await run('verify', '--json', '--genesis', genesis, proof)).out)
  assert.deepEqual(
    [proven.message.data, proven.sender, proven.content],
    [Buffer.from(original.data).toString('hex'), anna, '73656c6c'],
  )
})

test('follow --senders prints and counts only messages of listed senders', async () => {
  const list = fileOf('traders.txt', `${anna} Anna\n`)
  for (const follow of follows) {
    const { out, err } = await run(...follow, '--senders', list, '--count', '1')
    assert.match(out, /^\S+ {2}1\/2 \[orders\] {2}Anna {2}"sell"$/)
    assert.match(
      err,
      /^Skipped [23] messages: 1 unsigned, (1 with a bad signature, )?1 from an unlisted key\.$/,
    )
    const json = JSON.parse((await run(...follow, '--senders', list, '--count', '1', '--json')).out)
    assert.deepEqual(
      [json.data, json.sender, json.senderName, json.content],
      [base64(original.data), anna, 'Anna', base64('sell')],
    )
  }
  assert.match(
    (await run('follow', '--light', '--genesis', genesis, '--senders', list)).err,
    /requires --namespace/,
  )
})

test('send --sign makes equal data distinct, unless timestamp and expiry are given', async () => {
  assert.equal(new Set((await send(annaKey, 'x', 'x')).out.split('\n')).size, 2)
  assert.deepEqual([original.expiresAt, node.waiting.at(-1)?.expiresAt], [4_096, 4_097])
  const repeat = (...flags: string[]) =>
    send(annaKey, '--timestamp', '1', '--expires-at', '8193', ...flags, 'x')
  assert.equal((await repeat()).code, 0)
  assert.match((await repeat()).err, /duplicate/)
  assert.match((await repeat('--repeats-are-retries')).err, /duplicate, sequenced only once/)
})

test('send --sign sends nothing that would count late, twice or on another chain', async () => {
  const before = node.submissions.length
  const other = fileOf('other.json', chain.genesisText.replace(/"chainId": *"/, '$&x'))
  for (const [args, sentence] of [
    [[], /requires --genesis/],
    [['--genesis', genesis, '--expires-at', '8194'], /the latest is now 8193$/],
    [['--genesis', genesis, '--timestamp', '1'], /add --expires-at/],
    [['--genesis', genesis, '--repeats-are-retries'], /would be signed as a new message/],
    [
      ['--genesis', genesis, '--repeats-are-retries', '--expires-at', '99'],
      /would be signed as a new message/,
    ],
    [['--genesis', other], /genesis/],
  ] as const) {
    const { code, err } = await run('send', '--sign', annaKey, ...args, 'x')
    assert.notEqual(code, 0)
    assert.match(err, sentence)
  }
  const sealing = ['--genesis', genesis, '--namespace', 'lot', '--opens-at', '2130-03-01T12:00Z']
  const { err } = await run('send', ...sealing, '--repeats-are-retries', 'x')
  assert.match(err, /would be sealed as a new message/)
  assert.equal(node.submissions.length, before)
})

test('send --genesis passes over a node of another chain, with and without --sign', async (t) => {
  const foreign = new ChainNode(await chainOf([], { chainId: 'another' }))
  const { app } = serverOf(foreign)
  t.after(() => app.close())
  const first = ['--node', await app.listen({ host: '127.0.0.1', port: 0 })]
  for (const signing of [[], ['--sign', annaKey]]) {
    const before = node.submissions.length
    const { code, err } = await run('send', '--genesis', genesis, ...signing, ...first, 'for this chain')
    assert.deepEqual([code, foreign.submissions.length, node.submissions.length], [0, 0, before + 1], err)
  }
})

const savedForms = (text: string) => [
  text.trimEnd(),
  `\ufeff${text.replaceAll('\n', '\r\n')}`,
  Buffer.from(`\ufeff${text}`, 'utf16le'),
  Buffer.from(`\ufeff${text}`, 'utf16le').swap16(),
  text.replace(/^/gm, '> ').replaceAll(' ', '\u00a0\u200b'),
]

test('a key file is read however it was saved, and any other file is refused with the cause', () => {
  const pem = readFileSync(annaKey, 'utf8')
  for (const form of [...savedForms(pem), `Your key:\n${pem.replaceAll('\n', ' ')}\nRegards`])
    assert.equal(readSenderKey(fileOf('saved.key', form)).publicKey, anna)
  const { privateKey } = generateKeyPairSync('x25519')
  for (const [content, cause] of [
    ['\n', /is empty/],
    [`${anna}\n`, /looks like a public key/],
    [pem + readFileSync(benKey, 'utf8'), /several keys/],
    [pem.replace(/.\n-----END/, '\n-----END'), /corrupted/],
    [privateKey.export({ type: 'pkcs8', format: 'pem' }), /another type/],
    [
      privateKey.export({ type: 'pkcs8', format: 'pem', cipher: 'aes-128-cbc', passphrase: 'p' }),
      /is encrypted/,
    ],
    [chain.genesisText, /contains no key/],
  ] as const)
    assert.throws(() => readSenderKey(fileOf('wrong.key', content)), cause)
})

test('follow --raw prints the content of a signed message', async () => {
  for (const follow of follows) {
    const { out } = await run(...follow, '--to', '1', '--raw', '--senders', fileOf('list.txt', anna))
    assert.equal(out, 'sell')
  }
})

test('follow --senders applies the heights of a list in any encoding, and names a line that it rejects', async () => {
  for (const follow of follows) {
    const runWith = (list: string | Uint8Array) =>
      run(...follow, '--to', '1', '--senders', fileOf('list.txt', list))
    for (const form of savedForms(`version 2\n${anna} Anna to=1\n${ben} Ben from=2\n`)) {
      const { out, err } = await runWith(form)
      assert.match(out, /^\S+ {2}1\/2 \[orders\] {2}Anna {2}"sell"$/)
      assert.equal(
        err,
        'Skipped 3 messages: 1 unsigned, 1 with a bad signature, 1 from a key that is not valid at that height.',
      )
    }
    const { code, out, err } = await runWith(`${anna} Anna\n// ${ben} Ben\n`)
    assert.deepEqual([code, out], [2, ''])
    assert.match(err, /list\.txt: line 2: .*comments start with #$/)
  }
})

test('follow --light ends at --to, and skips blocks before --since', async () => {
  const light = [...there(follows[1]), '--to', '1']
  assert.equal((await run(...light)).out.split('\n').length, 4)
  assert.deepEqual(await run(...light, '--since', '2100-01-01T00:00Z'), { code: 0, out: '', err: '' })
  const resuming = [...light, '--cursor', `${fileOf('place', '')}.cursor`]
  assert.equal((await run(...resuming, '--count', '1')).out.split('\n').length, 1)
  // The cursor decides where a later run continues.
  const { out, err } = await run(...resuming, '--since', '2100-01-01T00:00Z')
  assert.deepEqual([out.split('\n').length, err], [3, ''])
})
