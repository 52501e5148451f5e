// Running clients keep going while an operator changes their account by command.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { Client, consume, isDenied, trustGenesis } from '../../src/index.ts'
import { BlobClient, blobNamespace, blobOf } from '../support/blob-client.ts'
import { commandFile } from '../support/command.ts'
import { aLocalNetwork } from '../support/local-network.ts'
import { diseq } from '../support/operators.ts'
import { spawn } from '../support/spawn.ts'
import { waitFor } from '../support/wait.ts'

test('clients keep running through a rotation of their token and a change of their quota', async (t) => {
  const network = await aLocalNetwork(t, { validators: 1, flags: { blobApi: '127.0.0.1:0' } })
  const { httpAddress: url, blobApiAddress = '' } = network.running(0)
  const home = network.testnet.nodes[0]?.home ?? ''
  const [genesis, tokenFile] = [join(home, 'genesis.json'), join(network.folder, 'acme.token')]
  const accounts = async (verb: string, ...args: string[]) => {
    const { code, out, err } = await diseq(['accounts', verb, 'acme', '--home', home, ...args])
    assert.equal(code, 0, err)
    return out
  }
  /** A node in this process has no process id file, so the command does not wait for it. */
  const untilStatus = (token: string, status: number) =>
    waitFor(`the node responds with ${status}`, async () => {
      const headers = { authorization: `Bearer ${token.trim()}` }
      return (await fetch(`${url}/v1/blocks/latest`, { headers })).status === status
    })
  const blobs = blobNamespace('acme')
  const blobPattern = `0x${Buffer.from(blobs, 'base64').toString('hex')}*`
  const old = await accounts('add', '--namespace', 'acme/*', '--namespace', blobPattern)
  writeFileSync(tokenFile, old)
  await untilStatus(old, 403)

  const start = (...args: string[]) =>
    spawn(t, process.execPath, [commandFile, ...args, '--token-file', tokenFile])
  const own = ['--node', url, '--namespace', 'acme/log']
  const sender = start('send', '-', '--wait', ...own)
  const followers = [[], ['--light', '--genesis', genesis]].map((how) =>
    start('follow', '--from', '1', ...own, ...how),
  )
  const proxy = start('blob-proxy', '--json', '--listen', '127.0.0.1:0', '--upstream', blobApiAddress)
  const [, proxyAddress = ''] = await proxy.waitForOutput(/"address":"(.*?)"/)
  const nodes = [{ url, token: () => readFileSync(tokenFile, 'utf8') }]
  const client = new Client({ nodes })
  const trust = trustGenesis(readFileSync(genesis, 'utf8'))
  assert(trust.ok)
  const stop = new AbortController()
  t.after(() => stop.abort())
  const items = consume({ nodes, trust: trust.value, namespace: 'acme/own', signal: stop.signal })
  const nextMessage = async (): Promise<string> => {
    const { value } = await items.next()
    return value?.kind === 'message' ? Buffer.from(value.data).toString() : nextMessage()
  }

  /** Every client writes or reads once. @param change happens while all readers wait. */
  const round = async (name: string, change: () => unknown) => {
    const consumed = nextMessage()
    await change()
    sender.process.stdin?.write(`${name}\n`)
    await client.send({ namespace: 'acme/own', data: Buffer.from(name) }, { isFinalAwaited: true })
    const authorization = `Bearer ${readFileSync(tokenFile, 'utf8').trim() || old.trim()}`
    await new BlobClient(proxyAddress, { authorization }).call('blob.Submit', [blobOf(blobs, name)], {})
    for (const follower of followers) await follower.waitForOutput(new RegExp(name))
    assert.equal(await consumed, name)
  }
  await round('before', () => undefined)
  await round('while-the-file-is-empty', () => writeFileSync(tokenFile, ''))
  await round('rotated', async () => {
    writeFileSync(tokenFile, await accounts('rotate'))
    await accounts('rotate', '--finish')
    await untilStatus(old, 401)
  })
  await round('more-rights', async () => {
    await accounts('set', '--bytes-per-day', '2GB', '--read', 'all')
    await untilStatus(readFileSync(tokenFile, 'utf8'), 200)
  })
  sender.process.stdin?.end()
  assert.deepEqual([await sender.ended, sender.out.trim().split('\n').length], [0, 4])
  assert.doesNotMatch(proxy.output, /upstream is down/)
  await assert.rejects(new Client({ nodes: [{ url, token: old }] }).status(), isDenied)
})
