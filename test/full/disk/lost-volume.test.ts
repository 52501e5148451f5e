// A lost volume is never taken for a first start. Runs the Kubernetes manifest's init container, and the script of compose.yaml.
import assert from 'node:assert/strict'
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { test } from 'node:test'
import { parse } from 'yaml'
import { checkpointIn } from '../../../src/state/home/checkpoint.ts'
import { loadConfig } from '../../../src/state/home/config.ts'
import { readGenesisFile } from '../../../src/state/home/genesis.ts'
import { homePaths, readIdentity } from '../../../src/state/home/home.ts'
import { randomKeys, writeKeys } from '../../../src/state/home/keys.ts'
import { withSigningRecord } from '../../../src/state/home/signing-file.ts'
import { shellCommands, startInit } from '../../hostile/kubernetes.ts'
import { commandFile } from '../../support/command.ts'
import { aLocalNetwork } from '../../support/local-network.ts'
import { diseq } from '../../support/operators.ts'
import { TestNetwork } from '../../support/processes.ts'
import { defer, tempDir } from '../../support/scope.ts'
import { runProgram } from '../../support/spawn.ts'
import { waitFor } from '../../support/wait.ts'

const lostKeys = /is a validator, but its keys are not on this volume/

test('on Kubernetes, a pod with an empty volume', async (t) => {
  const { home: backup } = (await TestNetwork.make(t, { powers: [1] })).node(0)
  const [validator] = readGenesisFile(homePaths(backup).genesis).validators
  assert(validator !== undefined)
  const aPod = (name: string) => ({ name, home: join(tempDir(t), 'home'), folder: backup })

  await t.test('waits for its validator’s keys, and then recovers the signing record', async () => {
    const pod = aPod(validator.name)
    const first = startInit(t, pod)
    await first.waitForOutput(lostKeys)
    await first.stop()
    assert.equal(existsSync(pod.home), false)
    cpSync(homePaths(backup).keys, homePaths(pod.home).keys, { recursive: true })
    assert.equal(await startInit(t, pod).ended, 0)
    assert.equal(readIdentity(pod.home).validatorIndex, 0)
    assert.equal(loadConfig({ home: pod.home, env: {} }).keepGuards, 'on')
    assert.notEqual(await withSigningRecord(pod.home, async ({ record }) => record.gap), undefined)
    // As a snapshot of a volume that an earlier manifest has set up.
    rmSync(homePaths(pod.home).guards)
    const again = startInit(t, pod)
    assert.deepEqual([await again.ended, again.output], [0, ''])
    assert.equal(loadConfig({ home: pod.home, env: {} }).keepGuards, 'on')
  })

  await t.test('does not use other keys until its operator gives up the lost ones', async () => {
    const pod = aPod(validator.name)
    writeKeys(pod.home, randomKeys())
    const init = startInit(t, pod)
    await init.waitForOutput(lostKeys)
    rmSync(`${pod.home}.lost`)
    assert.equal(await init.ended, 0)
    assert.equal(readIdentity(pod.home).validatorIndex, undefined)
  })

  await t.test('asks the network whether it became a validator after genesis', async () => {
    let requests = 0
    const api = createServer(({ url }, reply) => {
      if (requests++ === 0 || url !== '/v1/validators') reply.destroy()
      else reply.end(JSON.stringify({ validators: [{ ...validator, name: 'diseq-4' }] }))
    })
    await new Promise<void>((done) => api.listen(0, '127.0.0.1', done))
    defer(t, () => api.close())
    const env = {
      DISEQ_API_SERVICE_HOST: '127.0.0.1',
      DISEQ_API_SERVICE_PORT: `${(api.address() as AddressInfo).port}`,
    }
    await startInit(t, { ...aPod('diseq-4'), env }).waitForOutput(lostKeys)
    const follower = aPod('diseq-5')
    assert.equal(await startInit(t, { ...follower, env }).ended, 0)
    assert.equal(readIdentity(follower.home).validatorIndex, undefined)
    await startInit(t, aPod('diseq-4')).waitForOutput(/cannot ask .* variables of the Service diseq-api/)
  })

  await t.test('asks a network with accounts by the Secret’s token, and takes its checkpoint', async (t) => {
    const network = await aLocalNetwork(t, { validators: 1 })
    const folder = network.testnet.nodes[0]?.home ?? ''
    const { hostname, port } = new URL(network.addresses[0] ?? '')
    const env = { DISEQ_API_SERVICE_HOST: hostname, DISEQ_API_SERVICE_PORT: port }
    await network.finalize('one')
    const checkpoint = (await diseq(['checkpoint', '--node', network.addresses[0] ?? ''])).out
    writeFileSync(homePaths(folder).checkpoint, checkpoint)
    const token = (await diseq(['accounts', 'add', 'pods', '--bytes-per-day', '0', '--home', folder])).out
    await waitFor(
      'the node has accounts',
      async () => (await fetch(`${network.addresses[0]}/v1/config`)).status === 401,
    )
    for (const hasToken of [false, true]) {
      if (hasToken) writeFileSync(join(folder, 'token'), token)
      const pod = { ...aPod('diseq-4'), folder, env }
      const init = startInit(t, pod)
      assert.deepEqual([await init.ended, /without a valid token/.test(init.output)], [0, !hasToken])
      assert.equal(checkpointIn(homePaths(pod.home))?.height, 1)
    }
  })
})

test('with Compose, any volume that is left keeps the network from being created again', async (t) => {
  const homes = tempDir(t)
  const emptied = (...names: string[]) => {
    for (const name of names) {
      rmSync(join(homes, name), { recursive: true, force: true })
      mkdirSync(join(homes, name))
    }
  }
  const { services } = parse(readFileSync(new URL('../../../compose.yaml', import.meta.url), 'utf8'))
  const script = services.setup.command[0]
    .replaceAll('$$', '$')
    .replaceAll('/tmp/', `${tempDir(t)}/`)
    .replace('/homes', `"${homes}"`)
  const setup = () => runProgram(t, 'sh', ['-euc', `${shellCommands}\nchown() { :; }\n${script}`])
  emptied('node0', 'node1', 'node2', 'node3', 'bootstrap', 'done')
  assert.equal((await setup()).code, 0)
  const { genesis } = readIdentity(join(homes, 'node0'))

  emptied('done', 'node1')
  const { code, err } = await setup()
  assert.deepEqual([code, err], [0, 'node1 has lost its volume, and cannot start until it is restored\n'])
  assert.equal(readIdentity(join(homes, 'node0')).genesis.hash, genesis.hash)

  // As under systemd, or with a host directory whose disk is not mounted.
  const started = await runProgram(t, process.execPath, [
    commandFile,
    'start',
    '--home',
    join(homes, 'node1'),
  ])
  assert.equal(started.code, 2)
  assert.match(started.err, /if this node has run before, mount its disk or restore its keys/)
  assert.deepEqual(readdirSync(join(homes, 'node1')), [])

  rmSync(homePaths(join(homes, 'node2')).keys, { recursive: true })
  assert.equal(
    (await runProgram(t, process.execPath, [commandFile, 'start', '--home', join(homes, 'node2')])).code,
    2,
  )
})
