// The tarball's Dockerfile and Compose files on a real engine, by the commands of the manual and of the files' own comments.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { installTarball, loadBaseImage, packageIn } from '../support/deployments/images.ts'
import { startLoad } from '../support/deployments/load.ts'
import { lackForSandbox, Sandbox } from '../support/deployments/sandbox.ts'

const page = 'docs/run/install.md'
const url = 'http://127.0.0.1:8080'
const inNode = 'docker exec diseq-node-node-1'
const signs = `${inNode} diseq status | grep "^voting key *signing"`

test('a validator runs in a container as the manual says', { skip: lackForSandbox() }, async (t) => {
  const docker = await Sandbox.up(t, 'docker')
  docker.prefix = await installTarball(t)
  await loadBaseImage(t, docker)
  // Between the page's two blocks, the operators make the genesis file.
  await docker.follow(page, 'In a container', (text) =>
    text.includes('--genesis')
      ? `diseq genesis --closed --chain harbour --validator anna.json > genesis.json\n${text}`
      : text,
  )
  await docker.until(signs)
  assert.match(await docker.run(`${inNode} diseq status`), /^guards +closed/m)
  assert.match((await docker.try('diseq send --wait anonymous')).output, /token/)
  await docker.run(`${inNode} diseq accounts add app --read all --bytes-per-day 1GB --of self > app.token`)
  const endLoad = startLoad(t, docker, url)

  await t.test('it is restarted after a crash, and reports its health', async () => {
    const inspect = (field: string) => `docker inspect --format '{{${field}}}' diseq-node-node-1`
    await docker.until(`${inspect('.State.Health.Status')} | grep -x healthy`)
    await docker.run(`kill -KILL "$(${inspect('.State.Pid')})"`)
    await docker.until(`${inspect('.RestartCount')} | grep -x 1 && ${signs}`)
  })

  await t.test("each Compose file's example runs the same home", async () => {
    const installed = packageIn(docker.prefix)
    const { peerId } = JSON.parse(readFileSync(join(docker.folder, 'anna.json'), 'utf8'))
    await docker.run(
      `ln -s "${installed}/config" config; install -d accounts; install -m 644 home/accounts.yaml accounts`,
    )
    for (const file of ['compose.yaml', 'closed.yaml']) {
      const example = /^# {3}(.*)/m.exec(readFileSync(join(installed, 'config/docker', file), 'utf8'))?.[1]
      await docker.run(`${example} --force-recreate`)
      await docker.until(signs)
      assert.equal(JSON.parse(await docker.run(`${inNode} diseq status --json`)).peerId, peerId)
    }
  })

  await endLoad()

  await t.test('its host backs it up, and the backup restores the chain', async () => {
    await docker.run(
      'diseq backup backup --database --home home --no-keys; diseq restore backup --home restored',
    )
    assert.match(await docker.run('diseq check --home restored'), /OK: verified up to block [1-9]/)
  })
})
