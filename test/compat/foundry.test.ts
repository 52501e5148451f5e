// The `cast` commands of docs/guides/ethereum.md, with Foundry's binaries from npm, against anvil and a real node.
import assert from 'node:assert/strict'
import { copyFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { Client } from '../../src/client/index.ts'
import { homePaths } from '../../src/state/home/home-paths.ts'
import { waitForReady } from '../support/cluster.ts'
import { commandFile } from '../support/command.ts'
import { freePorts } from '../support/free-ports.ts'
import { startLocalNode } from '../support/local-network.ts'
import { stepsOf } from '../support/manual/steps.ts'
import { diseq, Operators } from '../support/operators.ts'
import { TestNetwork } from '../support/processes.ts'
import { there } from '../support/proven-chain.ts'
import { tempDir } from '../support/scope.ts'
import { childEnvironment, runProgram, spawn } from '../support/spawn.ts'
import { waitFor } from '../support/wait.ts'

const platform = `${process.platform}-${process.arch === 'x64' ? 'amd64' : process.arch}`
const packages = ['anvil', 'cast'].map((name) => `@foundry-rs/${name}-${platform}`)
const blocks = stepsOf('docs/guides/ethereum.md', 'On a real chain').flatMap((step) =>
  step.kind === 'commands' ? [step.text] : [],
)

test("the manual's cast commands deploy, verify and relay, and fail if a step fails", async (t) => {
  assert.equal(blocks.length, 8, 'this test knows every command')
  const [deploy, attesters, check, verify, record, relayChanges, deployInbox, relayBlocks] = blocks
  const folder = tempDir(t)
  writeFileSync(join(folder, 'package.json'), '{}')
  const install = [
    'install',
    '--no-audit',
    '--no-fund',
    '--ignore-scripts',
    ...packages.map((name) => `${name}@1.7.1`),
  ]
  const installed = await runProgram(t, 'npm', install, { cwd: folder })
  assert.equal(installed.code, 0, installed.err)
  const bins = packages.map((name) => join(folder, 'node_modules', name, 'bin'))

  const network = await TestNetwork.make(t, { powers: [1], config: { attest: 'on', trieThread: 'never' } })
  const node = network.node(0)
  await startLocalNode(t, node.home)
  await waitForReady(node.url)
  const client = new Client({ nodes: [node.url] })
  const send = async (data: string) =>
    there(
      (await client.send([{ namespace: 'rollup', data: Buffer.from(data) }], { isFinalAwaited: true }))[0],
    )
  copyFileSync(homePaths(node.home).genesis, join(folder, 'genesis.json'))
  writeFileSync(join(folder, 'diseq'), `#!/bin/sh\nexec "${process.execPath}" "${commandFile}" "$@"\n`, {
    mode: 0o755,
  })

  const port = await freePorts(2)
  const anvil = spawn(t, join(there(bins[0]), 'anvil'), ['--host', '127.0.0.1', '--port', String(port)])
  const [, key] = await anvil.waitForOutput(/\(0\) (0x\w{64})[\s\S]*Listening on/)
  writeFileSync(join(folder, 'password'), 'secret')
  const variables: Record<string, string | undefined> = {
    ...childEnvironment,
    PATH: [folder, ...bins, process.env.PATH].join(':'),
    HOME: folder,
    DISEQ_NODE: node.url,
    ETH_RPC_URL: `http://127.0.0.1:${port}`,
    ACCOUNT: 'relayer',
  }
  /** Runs commands as in a terminal, without `set -e`, and keeps the addresses that they set. */
  const type = async (commands = '', changed = {}) => {
    const script = `WALLET=(--account "$ACCOUNT" --password-file password)\n${attesters}${commands}\nstatus=$?; printf '\\n%s %s' "$CONTRACT" "$INBOX"; exit $status`
    const result = await runProgram(t, 'bash', ['-c', script], {
      cwd: folder,
      env: { ...variables, ...changed },
    })
    const at = result.out.lastIndexOf('\n')
    if (result.code === 0) [variables.CONTRACT, variables.INBOX] = result.out.slice(at + 1).split(' ')
    return { ...result, out: result.out.slice(0, at).trim() }
  }
  const succeed = async (commands = '') => {
    const { code, out, err } = await type(commands)
    assert.equal(code, 0, `${commands}\n${err}`)
    return out
  }
  await succeed(`cast wallet import relayer --private-key ${key} --unsafe-password secret`)

  const first = await send('first')
  variables.HEIGHT = String(first.height)
  await succeed(deploy)
  await succeed(check)
  await succeed(deployInbox)

  for (const data of ['small', 'large'.repeat(20_000)]) {
    variables.ID = (await send(data)).id
    assert.ok((await succeed(verify)).includes(Buffer.from(data).toString('hex')), `${data.length} bytes`)
  }
  await succeed(record)
  await succeed(`cast call "$CONTRACT" --data "$(diseq attest ${first.id} --recorded)"`)
  const countOf = async () => Number(await succeed(`cast call "$INBOX" 'messageCount()'`))
  await succeed(relayBlocks)
  assert.equal(await countOf(), 3)

  const before = await succeed('attesters')
  await succeed(relayChanges)
  const operators = new Operators(t)
  const request = await operators.propose(node, '--power', 'node0=2')
  const submitted = await operators.submit(request, await operators.sign(request, [node]), node)
  assert.equal(submitted.code, 0, submitted.err)
  await send('after the change')
  await waitFor('the new list is signed', async () =>
    (await diseq(['attest', '--after', before, '--node', node.url])).out.startsWith('0x'),
  )

  const nonce = 'cast nonce "$(cast wallet address --account relayer --password-file password)"'
  const sent = await succeed(nonce)
  for (const commands of [deploy, verify, record, relayChanges, relayBlocks])
    assert.notEqual((await type(commands, { DISEQ_NODE: `http://127.0.0.1:${port + 1}` })).code, 0, commands)
  for (const commands of [deploy, record, relayChanges, deployInbox, relayBlocks])
    assert.notEqual((await type(commands, { ACCOUNT: 'missing' })).code, 0, commands)
  assert.equal(await succeed(nonce), sent, 'a command that fails sends nothing')

  await succeed(relayChanges)
  assert.notEqual(await succeed('attesters'), before)
  await succeed(relayBlocks)
  assert.equal(await countOf(), 4)
})
