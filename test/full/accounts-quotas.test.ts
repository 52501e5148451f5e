// Admission on real nodes: blobs, imports and restarts at the end of a quota.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import type { AccountEntry } from '../../src/state/accounts/index.ts'
import { bearerOf, closed, setAccounts, tokenOf, tokensOf } from '../support/accounts.ts'
import { BlobClient, blobNamespace, blobOf, FrameSocket, requestOf } from '../support/blob-client.ts'
import { commandFile } from '../support/command.ts'
import { aLocalNetwork } from '../support/local-network.ts'
import { NodeHttp } from '../support/node-http.ts'
import { childEnvironment, spawn } from '../support/spawn.ts'

const daySeconds = 86_400
const blobs = blobNamespace('acme')
const blobName = `0x${Buffer.from(blobs, 'base64').toString('hex')}`
const aBlob = (sizeBytes: number) => blobOf(blobs, randomBytes(sizeBytes / 2).toString('hex'))
const aLine = () => ({ data: randomBytes(8).toString('base64') })

test('at the end of a quota', async (t) => {
  const network = await aLocalNetwork(t, { validators: 2, flags: { blobApi: '127.0.0.1:0' } })
  const apis = network.addresses.map((url, at) => new NodeHttp(`node${at}`, url))
  const blobApiOf = (at: number) => network.running(at).blobApiAddress ?? ''
  const blobsOf = (name: string, at = 0) => new BlobClient(blobApiOf(at), bearerOf(name))
  /** Each test has an account of its own. */
  const grant = (name: string, terms: AccountEntry, at = 0) =>
    setAccounts(network.testnet.nodes[at]?.home ?? '', {
      ...closed,
      accounts: {
        admin: { ...tokensOf('admin'), read: 'all' },
        [name]: { ...tokensOf(name), read: 'all', ...terms },
      },
    })
  const chargedOf = async (name: string, at = 0) => {
    const { text } = await apis[at].get('/metrics', bearerOf('admin'))
    return Number(new RegExp(`^diseq_account_bytes_total\\{account="${name}"\\} (\\d+)`, 'm').exec(text)?.[1])
  }
  const statusOf = async (name: string) =>
    (await apis[0].post('/v1/messages', aLine(), bearerOf(name))).status

  await t.test('a blob above the burst becomes final, or is refused free of charge', async () => {
    await grant('blobs', { bytesPerDay: 24e6, namespaces: [blobName, `${blobName}/p*`] })
    await assert.rejects(blobsOf('blobs').call('blob.Submit', [aBlob(2e6)]), /may not write to namespace/)
    await grant('blobs', { bytesPerDay: 1e6 })
    await assert.rejects(
      blobsOf('blobs').call('blob.Submit', [aBlob(2e6)]),
      /over size limit: .* at most 1041666 at once/,
    )
    assert.equal(await chargedOf('blobs'), 0)
    await grant('blobs', { bytesPerDay: 24e6 })
    const blob = aBlob(2e6)
    const height = await blobsOf('blobs').call('blob.Submit', [blob])
    const [read] = await blobsOf('blobs').call<{ data: string }[]>('blob.GetAll', height, [blobs])
    assert.ok(read?.data === blob.data)
    assert.equal(Math.round((await chargedOf('blobs')) / 1e5), 20)
  })

  await t.test('the blob proxy uses the node that has quota, and waits if none has', async (t) => {
    const once = { bytesPerDay: 100_000, burstBytes: 4_000 }
    await Promise.all([0, 1].map((at) => grant('proxy', once, at)))
    const upstreams = ['', '%20'].map((space, at) => `${blobApiOf(at)}/?token=${space}${tokenOf('proxy')}`)
    const args = ['blob-proxy', '--json', '--listen', '127.0.0.1:0', '--upstream', ...upstreams]
    const proxy = spawn(t, process.execPath, [commandFile, ...args])
    const [, address = ''] = await proxy.waitForOutput(/"address":"(.*?)"/)
    const submit = () => new BlobClient(address, bearerOf('proxy')).call('blob.Submit', [aBlob(100)], {})
    for (const _ of upstreams) await submit()
    assert.ok((await chargedOf('proxy', 0)) > 0 && (await chargedOf('proxy', 1)) > 0)
    const waiting = submit()
    await grant('proxy', {}, 0)
    assert.equal(typeof (await waiting), 'number')
    assert.doesNotMatch(proxy.output, /diseq_/)
  })

  await t.test('the blob API takes the token from the query, also on a WebSocket', async () => {
    const withToken = (name: string) => `${blobApiOf(0)}/?token=${tokenOf(name)}`
    await new BlobClient(withToken('admin')).call('header.LocalHead')
    await assert.rejects(new BlobClient(withToken('other')).call('header.LocalHead'), /not valid/)
    await assert.rejects(FrameSocket.open(withToken('other')))
    const socket = await FrameSocket.open(withToken('admin'))
    socket.send(requestOf('header.LocalHead', []))
    assert.match(await socket.nextText(), /"result"/)
    socket.close()
  })

  await t.test('lines that are being uploaded wait for the quota', async () => {
    await grant('lines', { bytesPerDay: 300_000 * daySeconds, burstBytes: 320_000 })
    const body = Array.from({ length: 2_000 }, () => JSON.stringify(aLine())).join('\n')
    const headers = { ...bearerOf('lines'), 'content-type': 'application/x-ndjson' }
    assert.equal((await fetch(`${apis[0].url}/v1/messages`, { method: 'POST', headers, body })).status, 202)
    assert.match(
      (await apis[0].get('/metrics', bearerOf('admin'))).text,
      /"lines",reason="over-quota"\} [1-9]/,
    )
  })

  await t.test('an import says that it waits, and a restart does not forgive its debt', async (t) => {
    await grant('import', { bytesPerDay: 100_000, burstBytes: 4_000 })
    const tokenFile = join(network.folder, 'import.token')
    writeFileSync(tokenFile, tokenOf('import'))
    const env = { ...childEnvironment, DISEQ_NODE: apis[0].url, DISEQ_TOKEN_FILE: tokenFile }
    const sender = spawn(t, process.execPath, [commandFile, 'send', '-'], { env })
    sender.process.stdin?.write(`${'x'.repeat(50_000)}\n`)
    await sender.waitForOutput(/^\w{64}$/m)
    sender.process.stdin?.end('second\n')
    await sender.waitForOutput(/allows this write in \d+ s\. Continuing as the quota refills/)
    await network.stop(0)
    await network.start(0)
    assert.deepEqual([await statusOf('import'), sender.isRunning], [429, true])
  })
})
