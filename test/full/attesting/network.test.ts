// Validators of a real network sign for contracts in a local EVM, by the commands that people use.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { Client } from '../../../src/client/index.ts'
import { homePaths } from '../../../src/state/home/home-paths.ts'
import type { RunningNode } from '../../../src/node/process/node.ts'
import { waitForHeight, waitForReady } from '../../support/cluster.ts'
import { artifactOf, type Contract, Evm } from '../../support/ethereum/evm.ts'
import { startLocalNode } from '../../support/local-network.ts'
import { diseq, Operators } from '../../support/operators.ts'
import { type NodeProcess, TestNetwork } from '../../support/processes.ts'
import { there } from '../../support/proven-chain.ts'
import { SignerProcess } from '../../support/signer-process.ts'
import { waitFor } from '../../support/wait.ts'

const attest = (node: NodeProcess, ...args: string[]) => diseq(['attest', ...args, '--node', node.url])
const listOf = async (contract: Contract) => `0x${(await contract.bytes('attesters')).toString('hex')}`
const clientOf = (node: NodeProcess) => new Client({ nodes: [node.url] })

test('contracts follow a network', async (t) => {
  // The nodes run in this process, because a dozen starts of their own would take minutes.
  const running = new Map<NodeProcess, RunningNode>()
  const start = async (each: NodeProcess, flags = {}) => {
    running.set(each, await startLocalNode(t, each.home, flags))
    await waitForReady(each.url)
  }
  const stop = async (each: NodeProcess) => {
    await running.get(each)?.stop()
    running.delete(each)
  }
  const network = await TestNetwork.make(t, { config: { attest: 'on', trieThread: 'never' } })
  const [first, second, third, fourth] = network.nodes as [NodeProcess, NodeProcess, NodeProcess, NodeProcess]
  const signer = new SignerProcess(t, second.home)
  await Promise.all([
    signer.start(['--attest']).then(() => start(second, { signer: signer.socket })),
    start(fourth, { attest: 'off' }),
    start(first),
    start(third),
  ])
  const operators = new Operators(t)
  const evm = await Evm.create()
  const genesis = ['--genesis', homePaths(first.home).genesis]
  /** The node that users ask. */
  let node = first
  let sent = 0

  const send = async () => {
    const message = { data: Buffer.from(`transaction ${++sent}`), namespace: 'rollup' }
    return there((await clientOf(node).send([message], { isFinalAwaited: true }))[0])
  }
  /** The lines that the command prints, as soon as it succeeds. */
  const printed = async (...args: string[]) => {
    const lines = await waitFor(`diseq attest ${args.join(' ')} succeeds`, async () => {
      const { code, out, err } = await attest(node, ...args)
      if (code !== 0) throw new Error(err)
      return out.match(/(?<=^0x)\w+$/gm) ?? []
    })
    return lines.map((line) => Buffer.from(line, 'hex'))
  }
  const made = async (name: string, ...args: string[]) =>
    evm.deployData(artifactOf(name), there((await printed(...args))[0]))
  const errorOf = async (to: Contract, ...args: string[]) =>
    (await to.sendData(there((await printed(...args))[0]))).error
  const checked = async (of: Contract) => (await attest(node, '--check', await listOf(of), ...genesis)).out
  /** Brings a contract changes until it has these validators. */
  const follow = (behind: Contract, validators: readonly number[]) =>
    waitFor(`the contract has ${validators}`, async () => {
      // A late card needs a block.
      await send()
      for (const call of await printed('--after', await listOf(behind)))
        refused.push((await behind.sendData(call)).error)
      const { out } = await attest(node, '--check', await listOf(behind), '--json', ...genesis)
      const { attesters, isNewest } = JSON.parse(out) as {
        attesters: { validator: number }[]
        isNewest: boolean
      }
      return isNewest && String(attesters.map(({ validator }) => validator)) === String(validators)
    })
  const refused: (string | undefined)[] = []
  const incomingNodes = async (count: number) => {
    const added: NodeProcess[] = []
    while (added.length < count) added.push(await network.addFollower(node))
    await Promise.all(added.map((each) => start(each)))
    return added
  }
  const change = async (
    by: readonly NodeProcess[],
    added: readonly NodeProcess[],
    left: readonly NodeProcess[],
  ) => {
    const records = await Promise.all(added.map((each) => operators.recordOf(each)))
    const flags = [
      ...records.flatMap((path) => ['--add', path]),
      ...left.flatMap(({ name }) => ['--remove', name]),
    ]
    const request = await operators.propose(node, ...flags)
    const files = await operators.sign(request, by)
    for (const { name, home, url } of added) {
      const { code, out, err } = await diseq(['validators', 'ready', request, '--home', home, '--node', url])
      assert.equal(code, 0, err)
      files.push(operators.file(`ready-${name}.json`, out))
    }
    const { code, err } = await operators.submit(request, files, node)
    assert.equal(code, 0, err)
  }
  const switchOff = async (outgoing: NodeProcess) => {
    await waitFor(
      `${outgoing.name} may stop`,
      async () => (await clientOf(outgoing).status()).membership?.mayStop === true,
    )
    await stop(outgoing)
  }

  assert.match(
    (await attest(node, '--contract', ...genesis)).err,
    /no final blocks yet; send a message first/,
  )
  const oldest = await send()
  const contract = await made('DiseqLightClient', '--contract', ...genesis)
  const forgotten = await made('DiseqLightClient', '--contract', ...genesis)
  const inbox = await made('OrderedInbox', '--namespace', 'rollup', '--inbox', contract.address.toString())
  const accept = async () => {
    const from = String((await inbox.number('doneHeight')) + 1)
    assert.equal(await errorOf(inbox, '--namespace', 'rollup', '--height', from), undefined)
    assert.equal(await inbox.number('messageCount'), sent)
  }

  await t.test('three of four attest, one of them through a signer', async () => {
    assert.match(
      await checked(contract),
      /latest validator set\.\n.*tolerates 0 offline\. Not listed: node3\./,
    )
    assert.equal(await errorOf(contract, oldest.id), undefined)
    assert.equal(await errorOf(contract, oldest.id, '--recorded'), 'NoQuorum')
    assert.equal(await errorOf(contract, '--record', String(oldest.height)), undefined)
    assert.equal(await errorOf(contract, oldest.id, '--recorded'), undefined)
    await accept()
  })

  await t.test('the command names who is missing, and a signer that comes back attests again', async () => {
    const { id, height = 0 } = await send()
    await waitForHeight([third], height)
    await Promise.all([signer.end('SIGKILL'), stop(fourth)])
    const { code, err } = await attest(node, id)
    assert.equal(code, 1)
    assert.match(
      err,
      /only 2 of the required 3 voting power has signed; node3 did not respond; node1 did not attest/,
    )
    assert.match(await checked(contract), /Not listed: node3\. Listed, but not currently signing: node1\./)
    await Promise.all([signer.start(['--attest']), start(fourth)])
    await waitFor('it signs', async () => (await errorOf(contract, id)) === undefined)
  })

  await t.test('a validator that begins to attest comes into the list', () => follow(contract, [0, 1, 2, 3]))

  const fifth = there((await incomingNodes(1))[0])
  await t.test('a node without a vote answers too', async () => {
    node = fifth
    await follow(contract, [0, 1, 2, 3])
    await accept()
  })

  await t.test("a call for the contract's list has no more signatures than it needs", async () => {
    const list = ['--list', await listOf(contract)]
    for (const args of [[oldest.id], ['--record', '1'], ['--namespace', 'rollup']])
      await waitFor(`three sign ${args}`, async () => {
        const { out } = await attest(node, ...args, ...list, '--json')
        return JSON.parse(out).validators.length === 3
      })
    assert.equal(await errorOf(contract, oldest.id, ...list), undefined)
  })

  await t.test('a validator joins', async () => {
    await change([first, third, fourth], [fifth], [])
    await waitFor('the list is old', async () =>
      /The validator set has changed since/.test(await checked(contract)),
    )
    await follow(contract, [0, 1, 2, 3, 4])
  })

  await t.test('one leaves that is down', async () => {
    await stop(second)
    await change([first, third, fourth, fifth], [], [second])
    await follow(contract, [0, 2, 3, 4])
    assert.equal(await errorOf(contract, (await send()).id), undefined)
  })

  await t.test('all four are replaced at once, and switched off as soon as they may', async () => {
    const old = [first, third, fourth, fifth]
    const added = await incomingNodes(4)
    await change(old, added, old)
    await Promise.all(old.map(switchOff))
    node = there(added[0])
    const { id } = await send()
    assert.equal(await errorOf(contract, id), 'NoQuorum')
    assert.match(
      (await attest(node, id, '--list', await listOf(contract))).err,
      /only 0 of the required 3 .*--after prints/,
    )
    await follow(contract, [5, 6, 7, 8])
    for (const each of [id, oldest.id]) assert.equal(await errorOf(contract, each), undefined)
    await accept()
  })

  await t.test(
    'a contract that nobody brought a change catches up, by a node whose file was damaged',
    async () => {
      await stop(node)
      const path = homePaths(node.home).attesters
      writeFileSync(path, readFileSync(path).subarray(0, 200))
      await start(node)
      await follow(forgotten, [5, 6, 7, 8])
      assert.equal(await errorOf(forgotten, (await send()).id), undefined)
      assert.deepEqual(await printed('--after', await listOf(forgotten)), [])
    },
  )
  assert.deepEqual(new Set(refused), new Set([undefined]), 'contracts took every printed change')
})
