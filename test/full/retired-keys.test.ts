// A key is kept while anything needs it: through the addition of a validator, a rotation and a restore.
import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { waitForAttesters } from '../../src/cli/commands/validators/incoming-attesters.ts'
import { askOwnNode, readRequest } from '../../src/cli/commands/validators/own-node.ts'
import { runCli } from '../../src/cli/program.ts'
import type { Terminal } from '../../src/cli/terminal.ts'
import { homePaths } from '../../src/state/home/home.ts'
import type { RunningNode } from '../../src/node/process/node.ts'
import { hashesIn, succeeds } from '../support/backups.ts'
import { statusOf } from '../support/chains.ts'
import { startLocalNode } from '../support/local-network.ts'
import { diseq, Operators } from '../support/operators.ts'
import { type NodeProcess, TestNetwork } from '../support/processes.ts'
import { waitFor } from '../support/wait.ts'

test('keys that contracts and sealed messages need', async (t) => {
  const network = await TestNetwork.make(t, { powers: [1], config: { attest: 'on', trieThread: 'never' } })
  const [anna, operators] = [network.node(0), new Operators(t)]
  const ben = await network.addFollower(anna)
  const running = new Map<NodeProcess, RunningNode>()
  const start = async (node: NodeProcess, flags = {}) => {
    running.set(node, await startLocalNode(t, node.home, flags))
    await waitFor(`${node.name} is ready`, async () => (await statusOf(node)).isReady)
  }
  await start(anna)
  await start(ben, { attest: 'off' })
  const opensAt = new Date(Date.now() + 15_000).toISOString()
  const auction = ['--genesis', homePaths(anna.home).genesis, '--namespace', 'lot', '--opens-at', opensAt]
  await succeeds('send', ...auction, '--wait', '--node', anna.url, '135')

  await t.test('a validator is added only once it is seen to attest', async () => {
    const notes: string[] = []
    const note = (line: string) => void notes.push(line)
    const terminal = { env: {}, note, print: note, progress: note } as Terminal
    const waitOn = async (request: string, without: string[] = []) => {
      await waitForAttesters(
        { file: readRequest(request), own: await askOwnNode(anna.url), without, terminal },
        1,
      )
    }
    const adding = ['--add', `${await operators.recordOf(ben)}=3`]
    const replacement = await operators.propose(anna, ...adding, '--remove', anna.name)
    await assert.rejects(waitOn(replacement), /node1 does not attest/)
    const request = await operators.propose(anna, ...adding)
    await assert.rejects(waitOn(request), /node1 does not attest/)
    await waitOn(request, [ben.name])
    // Its claim has not arrived yet, or it is connected only to others.
    const own = await askOwnNode(anna.url)
    for (const peers of [(await own.client.peers()).map((peer) => ({ ...peer, attests: undefined })), []]) {
      own.client.peers = async () => peers
      const waiting = waitForAttesters({ file: readRequest(request), own, terminal }, 1)
      await assert.rejects(waiting, /node1 does not attest/)
    }

    const ready = await diseq(['validators', 'ready', request, '--home', ben.home, '--node', ben.url])
    const files = [...(await operators.sign(request, [anna])), operators.file('ready.json', ready.out)]
    notes.length = 0
    const submitting = runCli(
      ['validators', 'submit', request, ...files, '--home', anna.home, '--node', anna.url],
      terminal,
    )
    await waitFor('it waits', () => /Waiting for "attest: on" at the node of node1/.test(notes.join()))
    await running.get(ben)?.stop()
    await start(ben)
    assert.equal(await submitting, 0, notes.join())
  })

  await t.test('a rotated key opens its messages, is backed up, and may then be deleted', async () => {
    await waitFor('Ben knows that he is a validator', async () => (await statusOf(ben)).validator !== null)
    const record = await diseq(['keys', '--rotate', '--name', anna.name, '--home', anna.home])
    const request = await operators.propose(
      ben,
      '--add',
      operators.file('next.json', record.out),
      '--remove',
      anna.name,
    )
    const approvals = await operators.sign(request, [ben])
    await running.get(anna)?.stop()
    await succeeds('keys', '--rotate', '--finish', '--home', anna.home)
    await start(anna, { bootstrap: ben.p2pAddress })
    const says = (reason: RegExp) =>
      waitFor(`the status says ${reason}`, async () =>
        reason.test(await succeeds('status', '--node', anna.url)),
      )
    await says(/retired key +before-\w+: keep it until the change request/)
    const { code, err } = await operators.submit(request, approvals, anna)
    assert.equal(code, 0, err)
    await says(/keep it until the messages that were sealed for it are opened \(1 unopened/)

    const [backup, restored] = [operators.path('backup'), operators.path('restored')]
    const retiredIn = (home: string) => join(homePaths(home).keys, 'retired')
    await succeeds('backup', backup, '--home', anna.home)
    await succeeds('restore', backup, '--home', restored)
    const seeds = Object.entries(hashesIn(retiredIn(anna.home))).filter(([name]) => name.endsWith('.seed'))
    assert.deepEqual(hashesIn(retiredIn(restored)), Object.fromEntries(seeds))

    assert.match(await succeeds('open', ...auction, '--from', '1', '--node', anna.url), /135/)
    await says(/retired key +before-\w+: can be deleted/)
    rmSync(retiredIn(anna.home), { recursive: true })
    assert.equal((await statusOf(anna)).retiredKeys, undefined)
    await succeeds('backup', backup, '--home', anna.home)
  })
})
