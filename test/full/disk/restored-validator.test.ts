// The only validator is restored from a backup, and its follower has pruned the blocks since then (protocol D9, D13).
import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { test } from 'node:test'
import { homePaths } from '../../../src/state/home/home.ts'
import { loseDisk, runToSuccess } from '../../support/backup-processes.ts'
import { heightOf, statusOf } from '../../support/chains.ts'
import { Operators } from '../../support/operators.ts'
import { TestNetwork } from '../../support/processes.ts'
import { tempDir } from '../../support/scope.ts'
import { enableEras, importShortEras } from '../../support/short-eras.ts'
import { waitFor } from '../../support/wait.ts'

test('a restored sole validator signs no second block beside a follower that has pruned the first', async (t) => {
  const environment = () => ({ NODE_OPTIONS: importShortEras })
  const network = await TestNetwork.running(t, { environment, powers: [1], config: { history: 'eras' } })
  const validator = network.node(0)
  await enableEras(network, new Operators(t))
  const follower = await network.addFollower(validator)
  await follower.start()
  const backup = tempDir(t)
  await runToSuccess(t, ['diseq', 'backup', backup, '--home', validator.home, '--database'])
  const backedUp = await heightOf(validator)
  const firstHeight = async () => (await follower.json<{ firstHeight?: number }>('/v1/status')).firstHeight
  for (let count = 0; ((await firstHeight()) ?? 1) <= backedUp + 1; count += 1)
    await network.finalize(`later ${count}`)
  const tip = await heightOf(follower)
  const override = ['diseq', 'signing', 'resume', '--now', '--yes', '--home', validator.home]

  await t.test('if it keeps all blocks, it is not ready and says what it needs, despite --now', async () => {
    await loseDisk(validator)
    await runToSuccess(t, ['diseq', 'restore', backup, '--home', validator.home])
    await runToSuccess(t, override)
    await validator.start('--history', 'all')
    const isStranded = async () => /pruned block/.test((await validator.get('/health/ready')).text)
    await waitFor('it finds that the blocks are gone', isStranded)
    const { isReady, signing, finalHeight } = await statusOf(validator)
    assert.deepEqual([isReady, signing.isSigning, finalHeight], [false, false, backedUp])
    assert.match(
      signing.reason,
      new RegExp(`block ${tip} is final, but its database ends at block ${backedUp}`),
    )
  })

  await t.test('if it prunes, it catches up before it signs', async () => {
    await validator.stop()
    await validator.start()
    await waitFor('it signs', async () => (await statusOf(validator)).signing.code === 'signing')
    await network.finalize('after the state sync', follower)
    assert.equal(await heightOf(follower), tip + 1)
  })

  await t.test("it also continues from the follower's database", async () => {
    const given = tempDir(t)
    await runToSuccess(t, ['diseq', 'backup', given, '--home', follower.home, '--database', '--no-keys'])
    await loseDisk(validator)
    await runToSuccess(t, ['diseq', 'restore', backup, '--home', validator.home])
    rmSync(homePaths(validator.home).database, { recursive: true })
    await runToSuccess(t, ['diseq', 'restore', given, '--home', validator.home])
    await runToSuccess(t, override)
    await validator.start()
    await network.finalize('after the second restore', follower)
    assert.equal(await heightOf(validator), tip + 2)
  })
})

test('a follower reports a fork if the override was given while it was offline', async (t) => {
  const network = await TestNetwork.running(t, { powers: [1] })
  const validator = network.node(0)
  const follower = await network.addFollower(validator)
  await follower.start()
  await network.finalize('first', follower)
  await Promise.all([follower.stop(), validator.stop()])
  for (const path of [homePaths(validator.home).database, homePaths(validator.home).signingRecord])
    rmSync(path, { recursive: true })
  await runToSuccess(t, ['diseq', 'signing', 'resume', '--now', '--yes', '--home', validator.home])
  await validator.start()
  await network.finalize('another first', validator)
  await follower.start()
  const sentence = async () => (await statusOf(follower)).health.sentence
  await waitFor('it reports the fork', async () =>
    /^Fork: .* differ from those of node0/.test(await sentence()),
  )
})
