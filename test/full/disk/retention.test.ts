// `history` with a period on real nodes. An era of their chain lasts an hour, and the chain is years older than their clock.
import assert from 'node:assert/strict'
import { existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import type { NodeStatus } from '../../../src/client/index.ts'
import { Bookmark } from '../../../src/state/storage/index.ts'
import { succeeds } from '../../support/backups.ts'
import type { ChainBuilder } from '../../support/chain-builder.ts'
import { makeEraHome } from '../../support/era-home.ts'
import { aNodeProcess, type NodeProcess } from '../../support/node-process.ts'
import { diseq } from '../../support/operators.ts'
import { tempDir } from '../../support/scope.ts'
import { importShortEras } from '../../support/short-eras.ts'
import { waitFor } from '../../support/wait.ts'

const eraBlocks = 72
const statusOf = (node: NodeProcess) => node.json<NodeStatus>('/v1/status')
const onBlock = async (chain: ChainBuilder) =>
  void (await chain.addBlock({ timeMs: chain.state.time + 99_000 }))

test('nodes with a period prune by block time, and give up blocks only if no peer has the next', async (t) => {
  const folder = tempDir(t)
  const aNode = async (name: string, height: number, peer?: NodeProcess) => {
    const home = join(folder, name)
    const { chain } = await makeEraHome(home, { eraBlocks, height, onBlock })
    if (peer !== undefined) rmSync(height === 0 ? home : join(home, 'keys'), { recursive: true })
    const config = { pex: 'off', persistentPeers: peer === undefined ? [] : [peer.p2pAddress] } as const
    return aNodeProcess(t, { home, genesis: chain.genesis, config }, { NODE_OPTIONS: importShortEras })
  }
  const validator = await aNode('validator', 540)
  // It has had all of its blocks for five hours.
  await new Bookmark(join(folder, 'validator/block-ages')).write([5 * 3_600_000, 0, 0, Date.now()])
  await validator.start('--history', '4 hours')
  await waitFor('pruning', () => validator.log.some((line) => line.includes('pruned old eras')))
  await waitFor('its date', async () => (await statusOf(validator)).firstBlockTime !== undefined)
  const { out } = await diseq(['status', '--node', validator.url])
  assert.match(
    out,
    /first block +156 \(2023-11-.*\nhistory +keeps at least 4h.*\nblock rate .*\ndisk .* free/,
  )
  const refusal = await validator.post('/v1/messages', { data: 'bmV3', expiresAt: 9_999 })
  assert.match(refusal.text, /less than 72 blocks \(.* at the current rate\)/)

  for (const [name, height, firstHeight] of [
    ['restored', 200, 1],
    ['new', 0, 444],
    ['late', 100, 444],
  ] as const) {
    const node = await aNode(name, height, validator)
    await node.start('--history', '100y')
    const hasCaughtUp = async () => ((await statusOf(node).catch(() => undefined))?.finalHeight ?? 0) >= 540
    await waitFor(`the ${name} node catches up`, hasCaughtUp, { timeoutMs: 180_000 })
    assert.equal((await statusOf(node)).firstHeight, firstHeight, name)
    assert.equal(
      node.log.some((line) => line.includes('no peer serves block')),
      name === 'late',
    )
    await node.stop()
  }
})

test('a sole validator deletes nothing at several starts with its clock years ahead of its chain', async (t) => {
  const home = join(tempDir(t), 'validator')
  const { chain } = await makeEraHome(home, { eraBlocks, height: 540, onBlock })
  const node = await aNodeProcess(
    t,
    { home, genesis: chain.genesis, config: {} },
    { NODE_OPTIONS: importShortEras },
  )
  for (const signal of ['SIGKILL', 'SIGTERM', 'SIGTERM'] as const) {
    await node.start('--history', '30d')
    for (const turn of [1, 2, 3])
      await waitFor('a block', async () => {
        const { text } = await node.post('/v1/messages?wait=final', {
          data: btoa(`${performance.now()} ${turn}`),
        })
        return text.includes('"state":"final"')
      })
    assert.equal((await statusOf(node)).firstHeight, 1)
    await (signal === 'SIGKILL' ? node.kill() : node.stop())
  }
  assert.ok(existsSync(join(home, 'block-ages')))
})

test('a restored node deletes nothing, although its block times once jumped to where its clock is', async (t) => {
  const folder = tempDir(t)
  const [home, backup] = [join(folder, 'validator'), join(folder, 'backup')]
  const { chain } = await makeEraHome(home, {
    eraBlocks,
    height: 540,
    onBlock: async (builder) => {
      const jumpMs = builder.state.height >= 150 && builder.state.height < 160 ? 60 * 86_400_000 : 1
      await builder.addBlock({ timeMs: builder.state.time + jumpMs })
    },
  })
  const node = await aNodeProcess(
    t,
    { home, genesis: chain.genesis, config: {} },
    { NODE_OPTIONS: importShortEras },
  )
  await succeeds('backup', backup, '--database', '--home', home)
  rmSync(join(home, 'database'), { recursive: true })
  await succeeds('restore', backup, '--home', home)
  const record = new Bookmark(join(home, 'block-ages'))
  await node.start('--history', '30d')
  await waitFor('the node has dated its blocks', async () => (await record.read()).length > 2)
  await node.stop()
  assert.ok(!node.log.some((line) => line.includes('pruning blocks')))

  // The same holds when a period is first set.
  await record.clear()
  await node.start('--history', '30d')
  await waitFor('the node has dated its blocks', async () => (await record.read()).length > 2)
  await node.stop()
  assert.ok(!node.log.some((line) => line.includes('pruning blocks')))

  await node.start('--history', 'eras')
  await waitFor('pruning', async () => ((await statusOf(node)).firstHeight ?? 1) > 1)
})
