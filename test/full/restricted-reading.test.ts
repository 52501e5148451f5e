// A restriction of reading holds without a second setting, and a command fails unless the node applies it.
import assert from 'node:assert/strict'
import { readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { homePaths } from '../../src/state/home/home-paths.ts'
import { peerIdOfHome } from '../../src/state/home/keys.ts'
import { storedAccess } from '../../src/node/process/accounts/stored-access.ts'
import { refuses, succeeds } from '../support/backups.ts'
import { waitForReady } from '../support/cluster.ts'
import { TestNetwork } from '../support/processes.ts'
import { tempDir } from '../support/scope.ts'
import { waitFor } from '../support/wait.ts'

test('on a node with default settings', async (t) => {
  const network = await TestNetwork.running(t, { powers: [1] })
  const host = network.node(0)
  const paths = homePaths(host.home)
  const follower = await network.addFollower(host)
  const outsider = await network.addFollower(follower)
  const argsOf = (line: string) => [...line.split(' '), '--home', host.home]
  const peerCount = async () => JSON.parse((await follower.get('/v1/peers')).text).peers.length

  await t.test('the first account disconnects a follower, until it has an account too', async () => {
    await follower.start()
    await waitForReady(follower.url)
    for (const name of ['acme', 'bolt']) await succeeds(...argsOf(`accounts add ${name}`))
    assert.equal(JSON.parse(await succeeds(...argsOf('status --json'))).permissioned, true)
    await waitFor('the follower is disconnected', async () => (await peerCount()) === 0)
    await succeeds(...argsOf(`accounts add dora --peer ${peerIdOfHome(follower.home)}`))
    await follower.stop()
    await follower.start()
    await waitForReady(follower.url)
  })

  await t.test('that follower serves its own machine, but no outsider, even without its host', async (t) => {
    assert.equal((await follower.get('/v1/blocks?from=1')).status, 200)
    await follower.stop()
    await host.stop()
    t.after(() => host.start().then(() => waitForReady(host.url)))
    const [backup, copy] = [join(tempDir(t), 'backup'), join(tempDir(t), 'copy')]
    await succeeds('backup', backup, '--no-keys', '--home', follower.home)
    await succeeds('restore', backup, '--home', copy)
    assert.deepEqual((await storedAccess(copy)).anonymousPeers, { reads: [], writes: [] })
    await Promise.all([follower.start(), outsider.start()])
    await waitFor('the outsider is refused', async () =>
      (await follower.get('/v1/operator')).text.includes(
        `"refused":[{"peerId":"${peerIdOfHome(outsider.home)}"`,
      ),
    )
    await follower.stop()
    await follower.start('--permissioned', 'off')
    await waitFor('the outsider is admitted', async () => (await peerCount()) === 1)
    await Promise.all([follower.stop(), outsider.stop()])
  })

  await t.test('while the node stalls, a new token is undone, and a revocation stays written', async (t) => {
    const pid = Number(readFileSync(paths.processId, 'utf8'))
    process.kill(pid, 'SIGSTOP')
    t.after(() => process.kill(pid, 'SIGCONT'))
    const removing = refuses(
      /is changed, but the node .* has not loaded it/,
      ...argsOf('accounts remove acme'),
    )
    await waitFor('it is written', () => !readFileSync(paths.accounts, 'utf8').includes('acme'))
    await Promise.all([removing, refuses(/nothing was changed/, ...argsOf('accounts add cleo'))])
    assert.doesNotMatch(readFileSync(paths.accounts, 'utf8'), /acme|cleo/)
  })

  await t.test('it does not start open after it has lost the file and its config', async () => {
    await host.stop()
    for (const path of [paths.accounts, paths.config]) rmSync(path)
    await refuses(/not found, but this node or its network has had accounts/, ...argsOf('accounts list'))
  })
})
