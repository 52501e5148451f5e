// Real nodes that attest, as outsiders meet them: a reader of the page, and a flood of questions on this machine.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { multiaddr } from '@multiformats/multiaddr'
import { encodeAttestRequest } from '../../../src/core/codec/index.ts'
import { sha256 } from '../../../src/core/crypto/native/index.ts'
import { attestedBlock } from '../../../src/client/ethereum/index.ts'
import { gossipOptions } from '../../../src/node/network/gossip/gossip-options.ts'
import { createNode } from '../../../src/node/network/transport/libp2p.ts'
import { sendRecord } from '../../../src/node/network/transport/streams.ts'
import { aBrowser, noBrowser } from '../../support/programs/browser.ts'
import { aLocalNetwork } from '../../support/local-network.ts'
import { there } from '../../support/proven-chain.ts'
import { defer } from '../../support/scope.ts'
import { waitFor } from '../../support/wait.ts'

test('nodes that attest', async (t) => {
  const network = await aLocalNetwork(t, { flags: { attest: 'on' } })
  const node = there(network.addresses[0])
  let sent = 0
  const send = async () =>
    there(
      (
        await network.client.send([{ data: Buffer.from(`hello ${++sent}`), namespace: 'a' }], {
          isFinalAwaited: true,
        })
      )[0],
    )
  const attestedBy = (count: number, height = 1) =>
    waitFor(
      `validators with power ${count} attest block ${height}`,
      async () => (await attestedBlock({ nodes: [node], height }))?.power === count,
    )
  const { id } = await send()
  await attestedBy(4)

  await t.test('make blocks under a flood of 1,000 questions, and attest afterwards', async (t) => {
    const outsider = await createNode({
      ...{ identitySeed: new Uint8Array(32).fill(9), listen: [], announce: [], gater: {} },
      ...{ maxConnections: 10, pingIntervalMs: 10_000 },
      gossip: gossipOptions({ chainId: 'test', sha256, pointsOf: () => 0 }),
    })
    await outsider.start()
    defer(t, () => outsider.stop())
    const connection = await outsider.dial(multiaddr(network.running(0).p2pAddresses[0]))
    const asPeer = async (namespace: string) => {
      const stream = await connection.newStream('/diseq/test/attest/1', { maxOutboundStreams: 2_000 })
      sendRecord(stream, encodeAttestRequest({ kind: 'batch', namespace, from: 1, to: 1, isForAll: true }))
    }
    const asUser = async (namespace: string) => {
      const response = await fetch(`${node}/v1/attestations?namespace=${namespace}&from=1`)
      await response.text()
      return response.status
    }
    const answers: Promise<number>[] = []
    const flood = async () => {
      for (let question = 0; question < 1_000; question += 1) {
        if (question % 10 === 0) answers.push(asUser(`${question}`))
        else asPeer(`${question}`).catch(() => undefined)
        if (question % 50 === 49) await pause(50)
      }
    }
    const blocks = async () => {
      for (let count = 0; count < 5; count += 1) assert.equal((await send()).state, 'final')
    }
    await Promise.all([flood(), blocks()])
    assert.deepEqual(
      (await Promise.all(answers)).filter((status) => status !== 200 && status !== 503),
      [],
    )
    await attestedBy(4, (await send()).height)
  })

  await t.test('are named beside a final message on the page', { skip: noBrowser }, async (t) => {
    const page = await (await aBrowser(t)).newPage()
    page.on('pageerror', (error) => assert.fail(error))
    await page.goto(`${node}/#/message/${id}`)
    const seen = (text: string) => page.getByText(text).waitFor()
    await seen('Attested for Ethereum by node0, node1, node2, node3')
    await seen('Threshold met: voting power 4, 3 required')
    await page.setViewportSize({ width: 360, height: 700 })
    assert(await page.evaluate('document.documentElement.scrollWidth <= innerWidth'), 'it fits a telephone')
    await Promise.all([network.stop(2), network.stop(3)])
    await network.start(2, { attest: 'off' })
    await waitFor(
      'node2 declines',
      async () => (await attestedBlock({ nodes: [node], height: 1 }))?.declined.length === 1,
    )
    await page.reload()
    for (const text of ['Threshold not met: voting power 2', 'Not attesting: node2', 'No response: node3'])
      await seen(text)
  })
})
