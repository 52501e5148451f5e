// Backups of real nodes under load, pruning and kills, and restores into a network that has changed since.
import assert from 'node:assert/strict'
import { watch } from 'node:fs'
import { test } from 'node:test'
import { peersIn } from '../../../src/state/home/backup/public-files.ts'
import { loseDisk, runToSuccess } from '../../support/backup-processes.ts'
import { distantDir, hashesIn, refuses, succeeds } from '../../support/backups.ts'
import { heightOf } from '../../support/chains.ts'
import { commandFile } from '../../support/command.ts'
import { startLoad } from '../../support/load.ts'
import { Operators } from '../../support/operators.ts'
import { type NodeProcess, TestNetwork } from '../../support/processes.ts'
import { tempDir } from '../../support/scope.ts'
import { enableEras, importShortEras } from '../../support/short-eras.ts'
import { spawn } from '../../support/spawn.ts'
import { waitFor } from '../../support/wait.ts'

const command = [importShortEras, commandFile]
const shortEras = { environment: () => ({ NODE_OPTIONS: importShortEras }) }
const statusOf = (node: NodeProcess) => node.json<{ firstHeight?: number }>('/v1/status')

test('backups of a loaded, pruning node pass the check, also if the node or the backup is killed', async (t) => {
  const network = await TestNetwork.running(t, { ...shortEras, powers: [1], config: { history: 'eras' } })
  const node = network.node(0)
  await enableEras(network, new Operators(t))
  const load = startLoad(() => network.running, { perSecond: 40, sizeBytes: 40_000 })
  // With eras this short, the first pruning keeps blocks from before the eras, which lack the ids that the check needs.
  await waitFor('it prunes', async () => ((await statusOf(node)).firstHeight ?? 1) > 16)
  const [linked, copied, ofKilled] = [tempDir(t), distantDir(t), tempDir(t)]
  const backup = (directory: string) => ['backup', directory, '--home', node.home, '--database']
  const height = await heightOf(node)
  await Promise.all([linked, copied].map((directory) => runToSuccess(t, ['diseq', ...backup(directory)])))

  const killed = spawn(t, process.execPath, [...command, ...backup(copied)])
  const watcher = watch(copied, () => killed.process.kill('SIGKILL'))
  await killed.ended.finally(() => watcher.close())
  await node.kill()
  await load.stop()
  await runToSuccess(t, ['diseq', ...backup(ofKilled)])

  for (const directory of [linked, copied, ofKilled]) {
    const home = tempDir(t)
    await runToSuccess(t, ['diseq', 'restore', directory, '--home', home])
    const checked = JSON.parse(await runToSuccess(t, ['diseq', 'check', '--home', home, '--json']))
    assert.ok(checked.height >= height)
  }
})

test("a backup's pending message is not final again when its node is restored eras later", async (t) => {
  const network = await TestNetwork.running(t, { ...shortEras, powers: [1], config: { history: 'eras' } })
  const validator = network.node(0)
  await enableEras(network, new Operators(t))
  const follower = await network.addFollower(validator)
  // It prunes only after the restore, because a pruning node takes no message while the validator is down.
  await follower.start('--history', 'all')
  for (let count = 0; count < 20; count += 1) await network.finalize(`in an era ${count}`, follower)
  await validator.stop()
  const { status, text } = await follower.post('/v1/messages', { data: 'cGF5' })
  assert.equal(status, 202, text)
  const finalHeightAt = async (node: NodeProcess) =>
    JSON.parse((await node.get(`/v1/messages/${JSON.parse(text).ids[0]}`)).text).height
  const backup = tempDir(t)
  await runToSuccess(t, ['diseq', 'backup', backup, '--home', follower.home, '--database'])
  await validator.start()
  await waitFor('it is final', async () => (await finalHeightAt(validator)) !== undefined)
  const finalHeight = await finalHeightAt(validator)
  await loseDisk(follower)
  for (let count = 0; ((await statusOf(validator)).firstHeight ?? 1) <= finalHeight; count += 1)
    await network.finalize(`later ${count}`)

  await runToSuccess(t, ['diseq', 'restore', backup, '--home', follower.home])
  await follower.start()
  const height = await heightOf(validator)
  await waitFor('it has skipped ahead', async () => (await heightOf(follower)) >= height)
  assert.ok(((await statusOf(follower)).firstHeight ?? 1) > finalHeight)
  await network.finalize('after', follower)
  // The index is pruned in whole runs, so it may still have the first position.
  assert.equal((await finalHeightAt(validator)) ?? finalHeight, finalHeight)
})

test("a permissioned node finds a later validator by its backup's checkpoint and peers", async (t) => {
  const network = await TestNetwork.running(t, { powers: [1] })
  const founder = network.node(0)
  const [successor, node] = [await network.addFollower(founder), await network.addFollower(founder)]
  await Promise.all([successor.start(), node.start()])
  await network.finalize('by the founder', node)
  const old = tempDir(t)
  await succeeds('backup', old, '--home', node.home, '--database')
  const operators = new Operators(t)
  const request = await operators.propose(
    successor,
    '--add',
    await operators.recordOf(successor),
    '--remove',
    founder.name,
  )
  const { code, err } = await operators.submit(request, await operators.sign(request, [founder]), successor)
  assert.equal(code, 0, err)
  await network.finalize('by the successor', successor)
  await waitFor('it has saved both peers', async () => (await peersIn(node.home)).length === 2)
  const backup = tempDir(t)
  await succeeds('backup', backup, '--home', node.home)
  await Promise.all([loseDisk(founder), loseDisk(node)])

  await succeeds('restore', backup, '--home', node.home)
  await node.start('--permissioned', 'on')
  await network.finalize('after the restore', node)
  assert.doesNotMatch(await succeeds('status', '--home', node.home), /record/)

  // A backup that knows only the founder needs a member's too.
  const given = tempDir(t)
  await succeeds('backup', given, '--home', node.home, '--no-keys')
  await refuses(/in use/, 'restore', given, '--home', node.home)
  await loseDisk(node)
  for (const directory of [old, given]) await succeeds('restore', directory, '--home', node.home)
  await node.start('--permissioned', 'on')
  await network.finalize('after the older restore', node)
})

test('a validator signs again after its peer has pruned the blocks of its backup', async (t) => {
  const network = await TestNetwork.running(t, { ...shortEras, powers: [3, 1], config: { history: 'eras' } })
  const [peer, node] = [network.node(0), network.node(1)]
  await enableEras(network, new Operators(t))
  let count = 0
  const growUntil = async (isDone: () => Promise<boolean>) => {
    while (!(await isDone())) await network.finalize(`message ${count++}`, peer)
  }
  const hasPruned = (at: NodeProcess, height: number) => async () =>
    ((await statusOf(at)).firstHeight ?? 1) > height
  await growUntil(hasPruned(node, 16))
  const [small, full] = [tempDir(t), tempDir(t)]
  await runToSuccess(t, ['diseq', 'backup', small, '--home', node.home])
  await runToSuccess(t, ['diseq', 'backup', full, '--home', node.home, '--database'])
  const saved = hashesIn(full)
  await growUntil(hasPruned(peer, (await heightOf(node)) + 32))

  for (const directory of [small, full]) {
    await loseDisk(node)
    await runToSuccess(t, ['diseq', 'restore', directory, '--home', node.home])
    await node.start()
    const height = await heightOf(peer)
    await waitFor('it has skipped ahead', async () => (await heightOf(node)) >= height)
    // Peers make the empty blocks for only one recovery a minute.
    await waitFor('it signs', async () => {
      await network.finalize(`message ${count++}`, peer)
      return /voting key +signing/.test(await succeeds('status', '--home', node.home))
    })
  }
  assert.deepEqual(hashesIn(full), saved)
})
