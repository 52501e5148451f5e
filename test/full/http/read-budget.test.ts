// Many readers of every kind at one real validator with a small heap.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { connect } from 'node:net'
import { test } from 'node:test'
import { Client } from '../../../src/client/index.ts'
import { homePaths } from '../../../src/state/home/home.ts'
import { consume } from '../../../src/client/consumer/index.ts'
import { trustGenesis } from '../../../src/proofs/index.ts'
import { BlobClient, blobNamespace, blobOf } from '../../support/blob-client.ts'
import { isLong } from '../../support/extent.ts'
import { freePorts } from '../../support/free-ports.ts'
import { TestNetwork } from '../../support/processes.ts'
import { Random } from '../../support/random.ts'
import { defer } from '../../support/scope.ts'
import { testSeed } from '../../support/seed.ts'
import { waitFor } from '../../support/wait.ts'

test('consumers, streams and rollups finish beside stalled readers, and the validator keeps serving writers', async (t) => {
  const environment = () => ({ NODE_OPTIONS: '--max-old-space-size=256' })
  const network = await TestNetwork.make(t, { powers: [1], environment })
  const [node, blobPort] = [network.node(0), await freePorts(1)]
  await node.start('--blob-api', `127.0.0.1:${blobPort}`)
  const nodes = [node.url]
  const [client, random] = [new Client({ nodes }), new Random(testSeed)]
  const send = (namespace: string, count: number, sizeBytes: number) =>
    client.send(
      Array.from({ length: count }, () => ({
        namespace,
        data: Uint8Array.from({ length: sizeBytes }, () => random.below(256)),
      })),
      { isFinalAwaited: true },
    )
  const metric = async (name: string) =>
    Number(new RegExp(`^diseq_reads_${name}\\S* (\\S+)$`, 'm').exec((await node.get('/metrics')).text)?.[1])
  const [large] = await send('large', 8, 200_000)
  for (let block = 0; block < 4; block++) await send('log', 20, 10_000)
  const [blobs, rollup] = [new BlobClient(`http://127.0.0.1:${blobPort}`), blobNamespace('rollup')]
  const to = await blobs.call<number>('blob.Submit', [blobOf(rollup, 'x'.repeat(100_000))], null)

  // The kernel buffers a few megabytes for each, so they ask for more than that.
  const request = `GET /get/block/${large?.height} HTTP/1.1\r\nhost: node\r\n\r\n`
  const stalled = Array.from({ length: 10 }, () => {
    const socket = connect(Number(new URL(node.url).port), '127.0.0.1').on('error', () => undefined)
    defer(t, () => void socket.destroy())
    socket.pause().write(request.repeat(8))
    return socket
  })
  await waitFor('stalled readers lose their memory', async () => (await metric('disconnected_total')) > 0)

  const genesis = trustGenesis(readFileSync(homePaths(node.home).genesis, 'utf8'))
  assert.ok(genesis.ok)
  const trust = genesis.value
  const consumed = async () => {
    const items = await Array.fromAsync(consume({ nodes, trust, namespace: 'log', to }))
    assert.equal(items.filter(({ kind }) => kind === 'message').length, 80)
  }
  const streamed = async () => {
    const text = await (await fetch(`${node.url}/v1/stream?namespace=log&from=1&to=${to}`)).text()
    assert.equal(text.match(/"index":/g)?.length, 80)
  }
  const rolledUp = async () =>
    assert.equal((await blobs.call<unknown[]>('blob.GetAll', to, [rollup])).length, 1)
  const readers = Array.from({ length: isLong ? 200 : 20 }, () => [consumed(), streamed(), rolledUp()])
  const writing = async () => {
    for (let sent = 0; sent < 5; sent++) await send('other', 1, 100)
  }
  await Promise.all([...readers.flat(), writing()])
  assert.ok((await metric('unsent_bytes')) < 150e6)

  for (const socket of stalled) socket.destroy()
  await waitFor('all memory is released', async () => (await metric('unsent_bytes')) === 0)
  assert.ok((await metric('seconds_total')) > 0)
})
