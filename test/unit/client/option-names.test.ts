// No option is ignored in silence, and none that has an effect gets a warning.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'

const urlOf = (path: string) => JSON.stringify(new URL(`../../../${path}`, import.meta.url).href)

test('the library warns once of each option that it ignores', () => {
  const program = `
    import { Client, consume, NamespaceSequencer, trustGenesis, VerifiedClient } from ${urlOf('src/index.ts')}
    import { openAuction } from ${urlOf('src/sealed/index.ts')}
    import { exampleGenesisText } from ${urlOf('src/home/examples.ts')}
    console.warn = console.log
    const fetch = async () => Response.json({ ids: ['x'] })
    const options = { nodes: ['http://a'], fetch, repeatsAreRetries: true, trust: trustGenesis(exampleGenesisText()).value }
    const signal = AbortSignal.abort()
    for (const _ of [1, 2]) new Client({ ...options, timeout: 5, absent: undefined })
    const client = new Client(options)
    await client.send({ data: Uint8Array.of(1) }, { waitFinal: true, wait: true, isFinalAwaited: false })
    await client.send({ data: Uint8Array.of(1) }, { isGroup: 'true' })
    await client.wait('x', { waitTimeoutMs: 1, signal }).catch(() => {})
    const verified = new VerifiedClient(options)
    await verified.wait('x', { withTrie: true, timeoutMs: 1, signal }).catch(() => {})
    await verified.send({ data: Uint8Array.of(1) }, { isGroup: true, signal }).catch(() => {})
    await client.stream({ start: 1, signal }).next()
    await client.read('a', { after: 1, signal }).next()
    await consume({ ...options, namespace: 'a', until: 1, signal }).next()
    await new NamespaceSequencer({ ...options, namespace: 'a' }).submit(Uint8Array.of(1), { timestamp: 1 })
    await openAuction({ ...options, namespace: 'a', from: 1, opensAt: 1e13, onSkip() {}, signal }).catch(() => {})`
  const out = execFileSync(process.execPath, ['--input-type=module', '-e', program], { encoding: 'utf8' })
  assert.deepEqual(out.trim().split('\n'), [
    'diseq: Client has no option "timeout", and ignores it',
    'diseq: send has no option "waitFinal", and ignores it',
    'diseq: send has both "wait" and "isFinalAwaited", and uses the latter',
    'diseq: send ignores "isGroup" and "group" unless they are booleans',
    'diseq: wait has no option "waitTimeoutMs", and ignores it',
    'diseq: VerifiedClient.send has no option "isGroup", and ignores it',
    'diseq: stream has no option "start", and ignores it',
    'diseq: read has no option "after", and ignores it',
    'diseq: consume has no option "until", and ignores it',
  ])
})

test('a Celestia namespace in another spelling gets one warning, which has the right one', () => {
  const program = `
    import { readFileSync } from 'node:fs'
    import { checkMessage } from ${urlOf('src/client/json/outgoing.ts')}
    import { BoundedSet } from ${urlOf('src/util/bounded-set.ts')}
    const { right, misspelled, others } = JSON.parse(readFileSync(new URL(${urlOf('test/vectors/blob-namespaces.json')})))
    const send = (namespace) => checkMessage({ namespace, data: Uint8Array.of(1) })
    console.warn = (line) => console.log(line.endsWith('write it as ' + right))
    for (const namespace of [right, ...others, ...misspelled]) send(namespace)
    console.log('as if each were the first')
    BoundedSet.prototype.has = () => false
    for (const namespace of [right, ...others, ...misspelled]) send(namespace)`
  const out = execFileSync(process.execPath, ['--input-type=module', '-e', program], { encoding: 'utf8' })
  assert.equal(out, `true\nas if each were the first\n${'true\n'.repeat(7)}`)
})
