// `diseq access` on a closed network of real processes: a leaked token, a stolen key, and an expulsion.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { homePaths } from '../../src/state/home/home-paths.ts'
import { diseq } from '../support/operators.ts'
import { type NodeProcess, TestNetwork } from '../support/processes.ts'
import { addTwin } from '../support/twin.ts'
import { waitFor } from '../support/wait.ts'

const bearer = (token: string) => ({ authorization: `Bearer ${token.trim()}` })

async function run({ home }: NodeProcess, line: string): Promise<string> {
  const { code, out, err } = await diseq([...line.split(' '), '--home', home])
  assert.equal(code, 0, err)
  return out
}

test('an operator sees who has access, and ends it', async (t) => {
  const environment = () => ({ DISEQ_CLOSED: 'on', DISEQ_DENYLIST: '' })
  const network = await TestNetwork.make(t, { powers: [3, 1], environment })
  const [anna, ben] = [network.node(0), network.node(1)]
  const benId = ben.p2pAddress.split('/').at(-1) ?? ''
  const app = await run(anna, 'accounts add app --read all --namespace app/* --of self')
  const monitor = bearer(await run(anna, 'accounts add prometheus --monitor --of self'))
  const shows = (row: RegExp) => waitFor(`a row like ${row}`, async () => row.test(await run(anna, 'access')))
  const isAlarmed = async () => (await anna.get('/v1/status', monitor)).text.includes('DiseqDuplicatePeer')
  const connected = /^node1 +all +all +validator +now +127\.0\.0\.1 +12D3/m
  await Promise.all([anna.start(), ben.start()])
  await shows(connected)

  await t.test('a monitoring token reads metrics, and no message', async () => {
    const message = { namespace: 'app/a', data: btoa('secret') }
    const [id] = JSON.parse((await anna.post('/v1/messages?wait=final', message, bearer(app))).text).ids
    for (const path of ['/metrics', '/v1/peers'])
      assert.equal((await anna.get(path, monitor)).status, 200, path)
    for (const path of [
      `messages/${id}/proof`,
      'blocks/1',
      'pool',
      'stream',
      'live',
      'namespaces',
      'operator/access',
    ])
      assert.equal((await anna.get(`/v1/${path}`, monitor)).status, 403, path)
    assert.doesNotMatch((await anna.get(`/v1/messages/${id}`, monitor)).text, /"data"|app\/a/)
    assert.equal((await anna.post('/v1/messages', message, monitor)).status, 403)
    await shows(/^prometheus +metrics +none +1 token, of node0 \(self\) +\d.* 127\.0\.0\.1$/m)
  })

  await t.test("only the home's token lists the node's access", async () => {
    const statusWith = async (token: string) => (await anna.get('/v1/operator/access', bearer(token))).status
    assert.equal(await statusWith(readFileSync(homePaths(anna.home).token, 'utf8')), 200)
    assert.equal(await statusWith(app), 403)
  })

  await t.test('a revoked token is logged by its account', async () => {
    await run(anna, 'accounts remove app')
    assert.equal((await anna.get('/v1/blocks/1', bearer(app))).status, 401)
    await shows(/^token \w{8} of app \(revoked\)/m)
    await waitFor('the refusal is logged', () => anna.log.some((line) => line.includes('revoked')))
    assert.ok(!anna.log.join().includes(app.trim()))
  })

  await t.test('a copy of a node raises an alarm at its peer, and a restart does not', async () => {
    await ben.kill()
    await ben.start()
    await shows(connected)
    assert.equal(await isAlarmed(), false)
    const twin = await addTwin(network, ben, anna)
    await twin.start()
    await waitFor('Anna has the alarm', isAlarmed)
    await twin.stop()
  })

  await t.test("a list that includes the node's own id denies nobody, and says so", async () => {
    const annaId = anna.p2pAddress.split('/').at(-1) ?? ''
    const { code, err } = await diseq(['access', 'deny', benId, annaId, '--home', anna.home])
    assert.equal(code, 2)
    assert.match(err, new RegExp(`nothing was changed, because ${annaId} is`))
    await shows(connected)
  })

  await t.test('a denied validator is disconnected at once, and stays out after a restart', async () => {
    const { code, out } = await diseq(['access', 'deny', 'node1', '--home', anna.home])
    assert.deepEqual([code, out.trim()], [0, `Denied node1 (${benId}).`])
    assert.deepEqual(JSON.parse((await anna.get('/v1/peers', monitor)).text).peers, [])
    assert.equal(await isAlarmed(), false)
    await anna.stop()
    await anna.start('--allowlist', benId)
    await shows(/^node1 +none +none +denylist +\d.* 127\.0\.0\.1 [\s\S]*^peer node1 /m)
    await run(anna, 'access allow node1')
    await shows(/^node1 +all +all +allowlist, validator +now/m)
  })
})
