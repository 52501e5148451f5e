// No option is ignored in silence.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'
import { LightClient } from '../../../src/client/consumer/index.ts'
import { exampleGenesisText } from '../../../src/state/home/examples.ts'
import {
  Client,
  connect,
  consume,
  NamespaceSequencer,
  trustGenesis,
  VerifiedClient,
} from '../../../src/index.ts'
import { openAuction } from '../../../src/client/sealed/index.ts'

const urlOf = (path: string) => JSON.stringify(new URL(`../../../${path}`, import.meta.url).href)

test('an unknown option throws, unless it is undefined', async () => {
  const fetch = () => assert.fail('a request was made')
  const options = { nodes: ['http://a'], fetch, trust: trustGenesis(exampleGenesisText()).value }
  const [client, connection] = [new Client({ ...options, absent: undefined }), await connect(options)]
  const calls = {
    timeout: () => new Client({ ...options, timeout: 5 }),
    checkPointFile: () => connect({ ...options, checkPointFile: 'a' }),
    waitFinal: () => client.send({ data: Uint8Array.of(1) }, { waitFinal: true }),
    waitTimeoutMs: () => client.wait('x', { waitTimeoutMs: 1 }),
    start: () => client.stream({ start: 1 }).next(),
    after: () => client.read('a', { after: 1 }).next(),
    namespace: () => client.usage({ namespace: 'a' }),
    prefixes: () => client.namespaces({ prefixes: ['a'] }),
    trie: () => client.proof('x', { trie: true }),
    data: () => client.message('x', { data: true }),
    to: () => client.namespaceProof('a', { from: 1, to: 2 }),
    limit: () => client.spanProof('a', { from: 1, limit: 2 }),
    last: () => consume({ ...options, namespace: 'a', last: 1 }).next(),
    senderFile: () => connection.consume({ namespace: 'a', senderFile: 'a' }).next(),
    sender: () => openAuction({ ...options, namespace: 'a', from: 1, opensAt: 1e13, sender: 'a' }),
  }
  await assert.rejects(client.send({ data: Uint8Array.of(1) }, { isGroup: 'true' }), /^TypeError: isGroup: /)
  for (const [name, call] of Object.entries(calls))
    await assert.rejects(async () => call(), {
      name: 'TypeError',
      message: new RegExp(`no option "${name}"`),
    })
})

test('every method of the clients refuses an unknown option', async () => {
  const fetch = () => assert.fail('a request was made')
  const options = { nodes: ['http://a'], fetch, trust: trustGenesis(exampleGenesisText()).value }
  const message = { data: Uint8Array.of(1) }
  /** The arguments before the options, where those are not a name. */
  const firstArguments = {
    send: [message],
    sendMany: [[[message]]],
    sign: [message, {}],
    group: [['a']],
    selectionProof: [['a']],
  }
  const withOptionsOnly =
    /^(status|peers|stream|namespaces|usage|account|headerChain|evidence|validators|attesters|setChain|genesis|flush|headers|expiry|updateTrust|nextHeaders|crossCheck)$/
  for (const client of [new Client(options), new VerifiedClient(options), new LightClient(options)])
    for (let own = Object.getPrototypeOf(client); own !== Object.prototype; own = Object.getPrototypeOf(own))
      for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(own))) {
        if (typeof value !== 'function' || /^(constructor|follow)/.test(name)) continue
        const first = firstArguments[name] ?? (withOptionsOnly.test(name) ? [] : ['a'])
        const call = async () => {
          const result = client[name](...first, { misspelled: 1 })
          await (result.next?.() ?? result)
        }
        await assert.rejects(call, /^TypeError: .* has no option "misspelled"/, name)
      }
})

test("a connection's options suit the other clients", async () => {
  const trust = trustGenesis(exampleGenesisText()).value
  const { options } = await connect({ nodes: ['http://a'], trust, pollMs: 5, pageBlocks: 5, crossCheckMs: 5 })
  assert.deepEqual(new VerifiedClient(options).nodes, ['http://a'])
  assert.doesNotThrow(() => new NamespaceSequencer({ ...options, namespace: 'a' }))
})

test('a Celestia namespace in another spelling is refused with the right one, unless it may be a name', () => {
  const program = `
    import assert from 'node:assert/strict'
    import { readFileSync } from 'node:fs'
    import { checkMessage } from ${urlOf('src/client/json/outgoing.ts')}
    const { right, misspelled, ambiguous, others } = JSON.parse(readFileSync(new URL(${urlOf('test/vectors/blob-namespaces.json')})))
    const send = (namespace) => checkMessage({ namespace, data: Uint8Array.of(1) })
    console.warn = (line) => console.log(line.endsWith('write it as ' + right))
    for (const namespace of misspelled) assert.throws(() => send(namespace), new RegExp('^RangeError: .* write it as ' + right))
    for (const namespace of [right, ...others]) send(namespace)
    console.log('no warning so far')
    for (const _ of [1, 2]) send(ambiguous)`
  const out = execFileSync(process.execPath, ['--input-type=module', '-e', program], { encoding: 'utf8' })
  assert.equal(out, 'no warning so far\ntrue\n')
})
