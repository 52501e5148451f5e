// Attested ranges while a network upgrades from the last release, with that release's client and contracts.
import assert from 'node:assert/strict'
import { cpSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { attestedBatch, attesterList } from '../../../src/client/ethereum/index.ts'
import { homePaths } from '../../../src/state/home/home-paths.ts'
import { writeKeys } from '../../../src/state/home/keys.ts'
import { LevelStore } from '../../../src/state/storage/index.ts'
import { defaultCheckpointRule } from '../../../src/core/trie/index.ts'
import { aMessage } from '../../support/chain-builder.ts'
import { waitForMesh } from '../../support/cluster.ts'
import { commandFile } from '../../support/command.ts'
import { wordOf } from '../../support/ethereum/attesters.ts'
import { creationOf, Evm } from '../../support/ethereum/evm.ts'
import { aNodeProcess, type NodeProcess } from '../../support/node-process.ts'
import { testWithLastRelease } from '../../support/programs/earlier-release.ts'
import { provenChain, there } from '../../support/proven-chain.ts'
import { tempDir } from '../../support/scope.ts'
import { waitFor } from '../../support/wait.ts'

const tip = 1_100

testWithLastRelease('validators of both releases attest one long range', async (t, release) => {
  const folder = tempDir(t)
  const store = await LevelStore.open(join(folder, 'database'))
  const write = store.write.bind(store)
  store.write = (operations) => write(operations, { sync: false })
  const { builder, trust } = await provenChain({
    store,
    validatorCount: 2,
    rules: { protocol: 4 },
    checkpointRule: defaultCheckpointRule,
  })
  for (let height = 1; height <= tip; height++)
    await builder.addBlock({
      messages: height % 350 === 0 ? [aMessage(`${height}`, { namespace: 'a' })] : [],
    })
  await store.close()
  const nodes: NodeProcess[] = []
  for (const [at, keys] of builder.keys.entries()) {
    const home = join(folder, `v${at}`)
    writeKeys(home, keys)
    cpSync(join(folder, 'database'), homePaths(home).database, { recursive: true })
    const config = { attest: 'on', bootstrap: nodes.map(({ p2pAddress }) => p2pAddress) } as const
    nodes.push(await aNodeProcess(t, { home, genesis: builder.genesis, config }))
  }
  const [current, earlier] = [there(nodes[0]), there(nodes[1])]
  earlier.program = join(release, 'src', 'cli', 'main.ts')
  for (const node of nodes) await node.start()
  await waitForMesh(nodes, nodes)
  const { list } = await waitFor('the list is signed', () => attesterList({ nodes: [current.url], trust }))

  const evm = await Evm.create()
  const deploy: Evm['deploy'] = (name, ...values) => {
    const artifact = JSON.parse(readFileSync(join(release, 'contracts', `${name}.json`), 'utf8'))
    return evm.deployData(artifact, creationOf(artifact, ...values))
  }
  const lightClient = await deploy('DiseqLightClient', wordOf(builder.genesis.hash), list)
  const accepted = async ({ url }: NodeProcess, ask = attestedBatch) => {
    const inbox = await deploy('OrderedInbox', lightClient.word, Buffer.from('a'), 1)
    const { data } = there(await ask({ nodes: [url], namespace: 'a', from: 1, to: tip, list }))
    assert.equal((await inbox.sendData(data)).error, undefined)
    return [await inbox.number('doneHeight'), await inbox.number('messageCount')]
  }
  for (const node of nodes) assert.deepEqual(await accepted(node), [tip, 3])
  const metrics = await (await fetch(`${earlier.url}/metrics`)).text()
  assert.doesNotMatch(metrics, /^\w.*(invalid|penal).* [1-9]\d*$/m)

  await earlier.stop()
  earlier.program = commandFile
  await earlier.start()
  await waitForMesh(nodes, nodes)
  assert.deepEqual(await accepted(earlier), [tip, 3])
  const released = await import(join(release, 'src', 'ethereum', 'index.ts'))
  assert.deepEqual(await accepted(earlier, released.attestedBatch), [tip, 3])
})
