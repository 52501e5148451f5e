// Chains with eras between real nodes: who joins late begins at the newest one.
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { checkHome } from '../../../src/node/check/check.ts'
import { genesisToJson } from '../../../src/core/codec/index.ts'
import { attestedBatch, attesterList } from '../../../src/client/ethereum/index.ts'
import type { NodeConfig } from '../../../src/state/home/config.ts'
import { homePaths } from '../../../src/state/home/home.ts'
import { trustGenesis } from '../../../src/proofs/index.ts'
import { aMessage } from '../../support/chain-builder.ts'
import { heightOf } from '../../support/chains.ts'
import { makeEraHome } from '../../support/era-home.ts'
import { aNodeProcess } from '../../support/node-process.ts'
import { tempDir } from '../../support/scope.ts'
import { waitFor } from '../../support/wait.ts'

/** The shortest that users can have. */
const eraBlocks = 8_192

test('a node joins by the newest era, also after kill -9 at any moment of it, and then sends messages and lacks old blocks', async (t) => {
  const folder = tempDir(t)
  const first = join(folder, 'first')
  // The node follows some blocks at each start, before it has heard how far others are. It stays an era behind.
  const planAt = 2_000
  const height = planAt + eraBlocks + 50
  const texts = (at: number) => (at === 1 ? [aMessage('of before')] : [])
  const { chain, firstEra = 0 } = await makeEraHome(first, { eraBlocks, height, planAt, messagesOf: texts })
  assert.ok(firstEra < height)
  const [old] = (await chain.batch(texts(1))).messageIds

  const aNode = (name: string, config: Partial<NodeConfig>) =>
    aNodeProcess(t, {
      home: join(folder, name),
      genesis: chain.genesis,
      config: { statusIntervalMs: 500, ...config },
    })
  const source = await aNode('first', { attest: 'on' })
  await source.start()
  const joiner = await aNode('joiner', { history: 'eras', bootstrap: [source.p2pAddress] })
  const { joiningDatabase } = homePaths(joiner.home)
  const hasJoined = async () => (await heightOf(joiner)) >= height
  // From the beginning of its second database until it runs on that.
  for (const delayMs of [0, 100, 500, 2_000]) {
    await joiner.start()
    await waitFor('it begins to join', async () => existsSync(joiningDatabase) || (await hasJoined()))
    await pause(delayMs)
    await joiner.kill()
  }
  await joiner.start()
  await waitFor('it has joined', hasJoined)

  const firstHeight = firstEra - 64
  assert.equal((await joiner.json<{ firstHeight: number }>('/v1/status')).firstHeight, firstHeight)
  const gone = await joiner.get('/v1/blocks/1')
  assert.equal(gone.status, 410)
  assert.equal(JSON.parse(gone.text).firstHeight, firstHeight)
  assert.match((await joiner.get(`/v1/messages/${old}`)).text, new RegExp(`first block is ${firstHeight}`))
  const { status, text } = await joiner.post('/v1/messages?wait=final', { data: 'bmV3' })
  assert.equal(status, 200, text)
  assert.equal((await joiner.get(`/v1/blocks/${height + 1}`)).status, 200)

  // Contracts on Ethereum get the lists from it, and signatures of the blocks that it has.
  for (const path of ['/v1/attestations/1', `/v1/attestations?namespace=a&from=${firstHeight - 1}`])
    assert.equal((await joiner.get(path)).status, 410)
  const range = await attestedBatch({ nodes: [joiner.url], namespace: 'a', from: firstHeight })
  assert.deepEqual([range?.to, range?.power], [height + 1, 1])
  const trust = trustGenesis(genesisToJson(chain.genesis))
  assert(trust.ok)
  await waitFor(
    'the node has the list of attesters',
    async () => (await attesterList({ nodes: [joiner.url], trust: trust.value }))?.power === 1,
  )

  // A node that keeps all blocks, and has only that peer, is stranded.
  const archive = await aNode('archive', { pex: 'off', persistentPeers: [joiner.p2pAddress] })
  await archive.start()
  assert.equal((await archive.post('/v1/messages', { data: 'b25l' })).status, 202)
  await waitFor('it says why', async () => /pruned block 1\b/.test((await archive.get('/health/ready')).text))
  assert.match((await archive.get('/v1/status')).text, /DiseqNodeBehind[^}]*history: eras/)
  const refusal = JSON.parse((await archive.post('/v1/messages', { data: 'dHdv' })).text)
  assert.deepEqual([refusal.code, refusal.reasonCode], ['no-validator', 'catching-up'])

  await Promise.all([source, joiner, archive].map((node) => node.stop()))
  assert.deepEqual((await checkHome({ home: joiner.home })).problems, [])
})
