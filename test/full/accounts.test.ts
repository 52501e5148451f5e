// Accounts on real nodes: what a confined customer can and cannot do, revocation, damaged files, and followers.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { appendFileSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { request } from 'node:http'
import { type TestContext, test } from 'node:test'
import { WebSocket } from 'ws'
import type { AccountsFile } from '../../src/state/accounts/index.ts'
import { commitmentOf } from '../../src/node/blob-api/commitment.ts'
import { homePaths } from '../../src/state/home/home-paths.ts'
import { Client, dataKey, isDenied, trustGenesis, VerifiedClient } from '../../src/index.ts'
import { LightClient } from '../../src/client/consumer/index.ts'
import type { PeerId } from '../../src/core/types/index.ts'
import { bearerOf, closed, setAccounts, tokenOf, tokensOf } from '../support/accounts.ts'
import { BlobClient, blobNamespace, blobOf, requestOf } from '../support/blob-client.ts'
import { waitForReady } from '../support/cluster.ts'
import { aLocalNetwork } from '../support/local-network.ts'
import { NodeHttp } from '../support/node-http.ts'
import { diseq, Operators } from '../support/operators.ts'
import { type NodeProcess, TestNetwork } from '../support/processes.ts'
import { exceptSlowness } from '../support/slowness.ts'
import { waitFor } from '../support/wait.ts'

const [ownBlobs, otherBlobs] = [blobNamespace('acme'), blobNamespace('bolt')]
const nameOf = (blobs: string) => `0x${Buffer.from(blobs, 'base64').toString('hex')}`
const acme = { ...tokensOf('acme'), namespaces: ['acme/*', `${nameOf(ownBlobs)}*`], read: 'own' } as const
const admin = { ...tokensOf('admin'), read: 'all' } as const
const file: AccountsFile = { ...closed, accounts: { acme, admin } }
const clientOf = (url: string, name: string) => new Client({ nodes: [{ url, token: tokenOf(name) }] })
const aLine = (namespace = 'acme/a') => ({ namespace, data: randomBytes(8).toString('base64') })

async function aNode(t: TestContext) {
  const flags = { blobApi: '127.0.0.1:0', internalHttp: '127.0.0.1:0', permissioned: 'on', corsOrigins: '*' }
  const network = await aLocalNetwork(t, { validators: 1, flags })
  const { httpAddress: url, blobApiAddress = '', internalHttpAddress = '' } = network.running(0)
  const home = network.testnet.nodes[0]?.home ?? ''
  const blobsOf = (name: string) => new BlobClient(blobApiAddress, bearerOf(name))
  return { network, url, home, blobApiAddress, internalHttpAddress, blobsOf, node: new NodeHttp('node', url) }
}

test('a confined customer can use its own namespaces, and sees nothing of others', async (t) => {
  const { url, home, node, blobsOf, blobApiAddress, internalHttpAddress } = await aNode(t)
  await setAccounts(home, file)
  // A run of one byte looks the same at every offset, in every encoding.
  const marker = Buffer.alloc(60, 'm')
  const shown = /m{20}|(bW1t){5}|(6d){20}|(109, ?){20}/
  const own = { namespace: 'acme/a', data: Buffer.from('ours') }
  const planted = [
    { namespace: 'bolt/a', data: marker },
    { data: marker },
    { namespace: nameOf(otherBlobs), data: marker },
  ]
  const ownBlob = { namespace: nameOf(ownBlobs), data: own.data }
  const states = await clientOf(url, 'admin').send([...planted, own, ownBlob], {
    isFinalAwaited: true,
    isGroup: true,
  })
  await clientOf(url, 'admin').send({ data: Buffer.from('one more block') }, { isFinalAwaited: true })
  const ids = states.map(({ id }) => id)

  await t.test('no route shows it the marker, and only public ones answer without a token', async () => {
    const values: Record<string, readonly string[]> = {
      ...{ id: ids, height: ['1'], from: ['1'], to: ['1'], after: ['0'], prefix: ['acme/', 'bolt', ''] },
      namespace: ['acme/a', 'bolt/a', 'acme/../bolt/a'],
      key: [dataKey(marker), ...['0', '5', 'a', 'f'].map((digit) => digit.repeat(64))],
      ...{ data: ['true'], trie: ['true'], pending: ['true'] },
    }
    const bodies: Record<string, unknown> = {
      '/v1/messages/states': { ids },
      '/v1/messages/proofs': { ids },
      '/merkle_proof': [
        ...BigInt(`0x${dataKey(marker)}`)
          .toString(2)
          .padStart(256, '0'),
      ].map(Number),
    }
    type Operation = { parameters?: { name: string; in: string; required?: boolean }[] }
    const leaks = { admin: new Set<string>(), acme: new Set<string>() }
    for (const address of [url, internalHttpAddress]) {
      const { paths } = (await (await fetch(`${address}/openapi.json`)).json()) as {
        paths: Record<string, Record<string, Operation>>
      }
      for (const [path, operations] of Object.entries(paths))
        for (const [method, { parameters = [] }] of Object.entries(operations)) {
          let targets = [`${path}?`]
          for (const { name, in: place, required } of parameters) {
            // Otherwise a stream would never end.
            const kept = required || name === 'to' ? [] : targets
            const fill = (target: string, value: string) =>
              place === 'path' ? target.replace(`{${name}}`, value) : `${target}${name}=${value}&`
            const filled = targets.flatMap((target) =>
              (values[name] ?? []).map((value) => fill(target, encodeURIComponent(value))),
            )
            targets = [...kept, ...filled]
          }
          assert.notEqual(targets.length, 0, path)
          // Parameters that the route does not declare must not widen a right either.
          targets.push(
            ...targets.flatMap((target) => ['acme', 'bolt'].map((name) => `${target}namespace=${name}/a`)),
          )
          for (const target of targets) {
            const call = async (headers: object) => {
              const body = method === 'post' ? JSON.stringify(bodies[path] ?? {}) : null
              const reply = await fetch(`${address}${target}`, {
                method,
                body,
                headers: { 'content-type': 'application/json', ...headers },
              })
              const isEndless = path === '/v1/live' && reply.ok
              assert.doesNotMatch(reply.headers.get('cache-control') ?? '', /public/)
              return {
                status: reply.status,
                text: isEndless ? String(await reply.body?.cancel()) : await reply.text(),
              }
            }
            for (const name of ['admin', 'acme'] as const)
              if (shown.test((await call(bearerOf(name))).text)) leaks[name].add(path)
            const isPublic = /^\/(health|openapi)/.test(path)
            assert.equal((await call({})).status, isPublic ? 200 : 401, target)
          }
        }
    }
    assert.deepEqual([...leaks.acme], [])
    for (const path of [
      '/v1/trie/{key}/proof',
      '/merkle_proof',
      '/v1/stream',
      '/v1/messages/{id}/proof',
      '/get/block/{height}',
    ])
      assert.ok(leaks.admin.has(path), `the marker is recognized in ${path}`)
    const listed = await clientOf(url, 'acme').namespaces({ prefix: 'acme/', after: 'acme/a' })
    assert.deepEqual(listed.namespaces, [])
  })

  await t.test('no blob method shows it the marker', async () => {
    const source = ['methods', 'subscriptions'].map((name) =>
      readFileSync(new URL(`../../src/node/blob-api/${name}.ts`, import.meta.url), 'utf8'),
    )
    const methods = new Set(source.join().match(/(?<=')(blob|header)\.\w+(?=')/g))
    const commitment = Buffer.from(commitmentOf(Buffer.from(otherBlobs, 'base64'), marker)).toString('base64')
    const forms = [
      [1, otherBlobs, commitment],
      [1, [ownBlobs, otherBlobs]],
      [otherBlobs, 1],
      [1],
      { height: 1, namespaces: [otherBlobs] },
    ]
    const leaksOf = async (name: string) => {
      const leaks: string[] = []
      for (const method of methods)
        for (const params of forms) {
          const socket = new WebSocket(blobApiAddress, { headers: bearerOf(name) })
          await once(socket, 'open')
          let text = ''
          socket.on('message', (data) => (text += data))
          socket.send(requestOf(method, params as unknown[]))
          const isOpened = () =>
            method.startsWith('blob.Subscribe') &&
            Array.isArray(params) &&
            params.length === 2 &&
            /"result":\d+\}$/.test(text)
          while (text === '' || isOpened()) await once(socket, 'message')
          socket.close()
          // A proof is encoded twice.
          const inner = text.match(/[\w+/]{100,}/g)?.map((part) => Buffer.from(part, 'base64'))
          if (shown.test(`${text}${inner}`)) leaks.push(method)
        }
      return leaks
    }
    assert.deepEqual(await leaksOf('acme'), [])
    assert.equal(new Set(await leaksOf('admin')).size, 5)
    await assert.rejects(blobsOf('acme').call('blob.Included', 1, otherBlobs, [], commitment), /may not read/)
    await assert.rejects(new BlobClient(blobApiAddress).call('header.LocalHead'), /without a token/)
  })

  await t.test('it sends, waits, streams, gets proofs and follows as a light client', async () => {
    const client = clientOf(url, 'acme')
    const trust = trustGenesis(JSON.stringify(await client.genesis()))
    assert(trust.ok)
    const options = { trust: trust.value, nodes: [{ url, token: tokenOf('acme') }] }
    const verified = new VerifiedClient(options)
    const {
      ids: [id = ''],
    } = await verified.send({
      namespace: 'acme/b',
      data: Buffer.from('b'),
      expiresAt: await verified.expiry(),
    })
    const { height } = (await verified.wait(id, { withTrie: true })).block.header
    assert.equal((await client.message(id, { withData: true }))?.namespace, 'acme/b')
    assert.equal((await client.stream({ from: 1, namespace: 'acme/b' }).next()).value?.height, height)
    assert.equal((await Array.fromAsync(client.read('acme/b'))).length, 1)
    for await (const block of new LightClient(options).followNamespace('acme/b'))
      if (block.messages.length > 0) break
    const large = blobOf(ownBlobs, 'x'.repeat(600_000))
    const at = await blobsOf('acme').call('blob.Submit', [large])
    assert.equal(
      (await blobsOf('acme').call<{ data: string }[]>('blob.GetAll', at, [ownBlobs]))[0]?.data,
      large.data,
    )
  })

  await t.test('every route that submits checks the namespace and the quota', async () => {
    const statusOf = async (path: string, body: unknown, headers: object = bearerOf('acme')) =>
      (await node.post(path, body, { ...headers })).status
    const lines = { ...bearerOf('acme'), 'content-type': 'application/x-ndjson' }
    const original = { data: [1], timestamp: 0 }
    assert.equal(await statusOf('/v1/messages', [aLine(), aLine('bolt/a')]), 403)
    assert.equal(await statusOf('/v1/messages', aLine('bolt/a'), lines), 403)
    assert.equal(await statusOf('/schedule', original), 403)
    assert.equal(await statusOf('/v1/messages', aLine('diseq/evidence'), {}), 401)
    await assert.rejects(blobsOf('acme').call('blob.Submit', [blobOf(otherBlobs, 'x')]), /may not write/)

    const quota = { ...tokensOf('acme'), bytesPerDay: 1_000, burstBytes: 1 }
    await setAccounts(home, { ...closed, accounts: { acme: quota } })
    assert.equal(await statusOf('/v1/messages', aLine()), 202)
    assert.equal(await statusOf('/v1/messages', aLine()), 429)
    assert.equal(await statusOf('/v1/messages', aLine(), lines), 429)
    assert.equal(await statusOf('/schedule', original), 429)
    assert.equal(
      await statusOf('/v1/messages?wait=final', { ...own, data: own.data.toString('base64') }),
      200,
    )
    const waiting = blobsOf('acme').call('blob.Submit', [blobOf(ownBlobs, 'waits')])
    const ofHome = { authorization: `Bearer ${readFileSync(homePaths(home).token, 'utf8').trim()}` }
    const metrics = async () => (await node.get('/metrics', ofHome)).text
    await waitFor('the blob waits', async () => /"acme",reason="over-quota"\} [4-9]/.test(await metrics()))
    await setAccounts(home, file)
    assert.equal(typeof (await waiting), 'number')
    assert.match(await metrics(), /^diseq_account_messages_total\{account="acme"\} 8$/m)
    assert.doesNotMatch(await metrics(), new RegExp(`${tokenOf('acme')}|${acme.tokens[0]}`))
  })

  await t.test("a browser's login cannot be used by another page", async () => {
    const headers = { authorization: `Basic ${btoa(`x:${tokenOf('acme')}`)}`, origin: 'https://example.org' }
    const body = requestOf('header.LocalHead', [])
    assert.equal((await fetch(blobApiAddress, { method: 'POST', headers, body })).status, 403)
    const form = await node.post('/v1/messages', aLine(), { ...headers, 'content-type': 'text/plain' })
    assert.deepEqual([form.status, form.headers.get('access-control-allow-credentials')], [415, null])
    const refused = await node.get('/v1/status', { origin: headers.origin })
    assert.equal(refused.headers.get('access-control-allow-origin'), '*')
    assert.match(refused.headers.get('www-authenticate') ?? '', /^Basic /)
  })
})

test('a change of the accounts closes what has lost its right, and a damaged file changes nothing', async (t) => {
  const { network, url, home, node, blobApiAddress } = await aNode(t)
  const paths = homePaths(home)
  const ended = (path: string, headers = {}) =>
    fetch(`${url}${path}`, { headers }).then((reply) => {
      assert.equal(reply.status, 200)
      return { end: reply.text().catch(() => 'closed') }
    })
  const anonymous = await ended('/v1/live')
  await setAccounts(home, file)
  await anonymous.end
  assert.equal(statSync(paths.token).mode & 0o777, 0o600)

  const stream = clientOf(url, 'acme').stream({ from: 1, namespace: 'acme/a' })
  const upload = request(`${url}/v1/messages`, {
    method: 'POST',
    headers: { ...bearerOf('acme'), 'content-type': 'application/x-ndjson' },
  })
  const uploadCut = once(upload, 'error')
  upload.write(`${JSON.stringify(aLine())}\n`.repeat(1_000))
  await stream.next()
  const kept = await ended('/v1/stream?namespace=acme/a', bearerOf('acme'))
  const socket = new WebSocket(blobApiAddress, { headers: bearerOf('acme') })
  await once(socket, 'open')
  socket.send(requestOf('blob.Subscribe', [ownBlobs]))
  await once(socket, 'message')
  const [channelClosed, socketClosed] = [once(socket, 'message'), once(socket, 'close')]
  await setAccounts(home, { ...closed, accounts: { admin, acme: { ...acme, namespaces: ['acme/*'] } } })
  assert.match(String(await channelClosed), /xrpc\.ch\.close/)
  assert.equal(await Promise.race([kept.end, node.get('/health/live').then(() => 'open')]), 'open')
  await setAccounts(home, { ...closed, accounts: { admin } })
  await Promise.all([kept.end, uploadCut, socketClosed, assert.rejects(stream.next(), isDenied)])

  const alarmsOf = async (name: string) =>
    exceptSlowness((await clientOf(url, name).status()).alarms).map((alarm) => alarm.name)
  for (const damage of [() => writeFileSync(paths.accounts, ''), () => rmSync(paths.accounts)]) {
    await setAccounts(home, file)
    assert.deepEqual(await alarmsOf('admin'), [])
    damage()
    await waitFor('the alarm is raised', async () => (await alarmsOf('admin'))?.includes('DiseqReloadFailed'))
    assert.deepEqual([(await node.get('/v1/status')).status, await alarmsOf('acme')], [401, []])
  }
  await network.stop(0)
  await assert.rejects(network.start(0, { requireAccounts: 'on' }), /accounts\.yaml: not found/)
  writeFileSync(paths.accounts, 'accounts: [')
  await assert.rejects(network.start(0), /accounts\.yaml, line 1/)
})

test('each token has a rate limit of its own, even on loopback', async (t) => {
  const network = await aLocalNetwork(t, { validators: 1 })
  await setAccounts(network.testnet.nodes[0]?.home ?? '', file)
  await network.stop(0)
  const { httpAddress } = await network.start(0, { rateLimitPerSecond: '1', rateLimitBurst: '3' })
  const statusOf = async (name: string) =>
    (await fetch(`${httpAddress}/v1/status`, { headers: bearerOf(name) })).status
  assert.ok((await Promise.all(Array(20).fill('acme').map(statusOf))).includes(429))
  assert.equal(await statusOf('admin'), 200)
})

const idOf = ({ p2pAddress }: NodeProcess) => p2pAddress.split('/').at(-1) as PeerId
const isConnected = async (node: NodeProcess, other: NodeProcess) =>
  (await clientOf(node.url, 'admin').peers()).some(({ peerId }) => peerId === idOf(other))

test('followers write through an account or the allowlist of one validator, until they are removed', async (t) => {
  const network = await TestNetwork.running(t, { powers: [1, 1], config: { permissioned: 'on' } })
  const [anna, ben] = [network.node(0), network.node(1)]
  const [bolt, sentry] = [await network.addFollower(anna), await network.addFollower(anna)]
  const withBolt = {
    ...closed,
    accounts: { admin, bolt: { peers: [idOf(bolt)], namespaces: ['bolt/*'], read: 'all' } },
  } as const
  const { config } = homePaths(anna.home)
  const configText = readFileSync(config, 'utf8')
  appendFileSync(config, `allowlist: [${idOf(sentry)}]\n`)
  await Promise.all([setAccounts(anna.home, withBolt), setAccounts(ben.home, file)])
  await Promise.all([bolt.start(), sentry.start()])
  for (const follower of [bolt, sentry]) await waitForReady(follower.url)
  const send = (at: NodeProcess, namespace: string, isFinalAwaited = true) =>
    clientOf(at.url, 'admin').send({ namespace, data: randomBytes(8) }, { isFinalAwaited })
  await Promise.all([send(bolt, 'bolt/a'), send(sentry, 'any')])
  const [forbidden] = await send(bolt, 'acme/a', false)
  await waitFor('Anna refuses the batch', async () =>
    /"bolt",reason="forbidden"\} [1-9]/.test((await anna.get('/metrics', bearerOf('admin'))).text),
  )
  await send(bolt, 'bolt/b')
  assert.equal(await clientOf(anna.url, 'admin').message(forbidden?.id ?? ''), undefined)

  await t.test("the validators change, with only their homes' tokens", async () => {
    const operators = new Operators(t)
    const { out, err } = await diseq([
      'validators',
      'propose',
      '--home',
      anna.home,
      '--power',
      `${ben.name}=2`,
    ])
    assert.equal(out.trim() === '', false, err)
    const request = operators.file('change.json', out)
    const submitted = await operators.submit(request, await operators.sign(request, [anna, ben]), ben)
    assert.equal(submitted.code, 0, submitted.err)
    assert.match((await diseq(['status', '--home', anna.home])).out, /validator 0/)
  })

  writeFileSync(config, configText)
  await setAccounts(anna.home, file)
  for (const follower of [bolt, sentry])
    await waitFor(`${follower.name} is disconnected`, async () => !(await isConnected(anna, follower)))
})

test('an open node disconnects a removed peer, and a flag overrides the allowlist of the file', async (t) => {
  const network = await TestNetwork.make(t, { powers: [1], config: { permissioned: 'off' } })
  const host = network.node(0)
  const [fixed, removed] = [await network.addFollower(host), await network.addFollower(host)]
  const { config } = homePaths(host.home)
  const configText = readFileSync(config, 'utf8')
  appendFileSync(config, `allowlist: [${idOf(fixed)}]\n`)
  await Promise.all([host.start('--allowlist', idOf(fixed)), fixed.start(), removed.start()])
  await setAccounts(host.home, {
    ...closed,
    accounts: { admin, bolt: { peers: [idOf(removed)], read: 'all' } },
  })
  for (const follower of [fixed, removed]) await waitFor('it is connected', () => isConnected(host, follower))
  writeFileSync(config, `${configText}allowlist: []\n`)
  await waitFor('the config is read', () => host.log.some((line) => /--allowlist overrides/.test(line)))
  await setAccounts(host.home, file)
  const removals = () => host.log.filter((line) => line.includes('peer was removed'))
  await waitFor('the peer is removed', () => removals().length > 0)
  assert.deepEqual(
    removals().map((line) => JSON.parse(line).peer),
    [idOf(removed)],
  )
})
