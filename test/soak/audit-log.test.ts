// The audit log of docs/guides/audit-log.md through the life of a permissioned network: a remote signer, eras and pruning, a
// change of validators, and a crash of all nodes.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { Client } from '../../src/client/index.ts'
import { homePaths } from '../../src/state/home/home.ts'
import { waitForMesh } from '../support/cluster.ts'
import { sourceCommandFile } from '../support/command.ts'
import { root } from '../support/manual/steps.ts'
import { diseq, Operators } from '../support/operators.ts'
import { type NodeProcess, TestNetwork } from '../support/processes.ts'
import { clientPython, lacksPythonClient, pythonVerifier } from '../support/python.ts'
import { SignerProcess } from '../support/signer-process.ts'
import { childEnvironment } from '../support/spawn.ts'

const run = promisify(execFile)
const python = (...args: string[]) => run(clientPython() ?? 'python3', args)
const importShortEras = `--import=${new URL('../support/manual/short-eras.mjs', import.meta.url)}`
const skip = lacksPythonClient()

async function output(...args: string[]): Promise<string> {
  const { code, out, err } = await diseq(args)
  assert.equal(code, 0, err)
  return out
}

test('the audit finds every entry after eras, a change of validators and a crash of all nodes', {
  skip,
}, async (t) => {
  const network = await TestNetwork.make(t, {
    config: { permissioned: 'on' },
    environment: () => ({ NODE_OPTIONS: importShortEras }),
  })
  const [acme, pruning, bolt, leaving] = network.nodes as [NodeProcess, NodeProcess, NodeProcess, NodeProcess]
  const signer = new SignerProcess(t, acme.home)
  await signer.start()
  const flags = new Map([
    [acme, ['--signer', signer.socket]],
    [pruning, ['--history', 'eras']],
  ])
  const start = async (nodes: readonly NodeProcess[]) => {
    await Promise.all(nodes.map((node) => node.start(...(flags.get(node) ?? []))))
    await waitForMesh(nodes, nodes)
  }
  await start(network.nodes)

  const operators = new Operators(t)
  const { genesis } = homePaths(acme.home)
  const [acmeKey, boltKey] = [operators.path('acme.key'), operators.path('bolt.key')]
  const keys = [await output('sender-key', acmeKey), await output('sender-key', boltKey)]
  const senders = operators.file('senders.txt', `Acme ${keys[0]}Bolt ${keys[1]}`)
  const written: string[] = []
  // A message must expire within an era, and those of this test are short.
  const example = readFileSync(join(root, 'examples', 'write_entry.py'), 'utf8')
  const writer = operators.file('write_entry.py', example.replace('+ 4096', '+ 12'))
  const write = async (text: string) => {
    const { finalHeight } = await new Client({ nodes: [acme.url] }).status()
    const signing = ['--sign', acmeKey, '--genesis', genesis, '--expires-at', String(finalHeight + 12)]
    await output('send', '--node', acme.url, '--namespace', 'audit', '--wait', ...signing, text)
    await python(writer, bolt.url, boltKey, 'audit', text)
    written.push(`Acme  "${text}"`, `Bolt  "${text}"`)
    await network.finalize(`after ${text}`)
  }
  // In processes of their own, because this one refuses short eras.
  const validators = async (...args: string[]) => {
    const command = run(process.execPath, [importShortEras, sourceCommandFile, 'validators', ...args], {
      env: childEnvironment,
    })
    command.child.stdin?.end('yes\n'.repeat(4))
    return (await command).stdout
  }
  const change = async (...args: string[]) => {
    const request = operators.file('change.json', await validators('propose', '--node', bolt.url, ...args))
    const signed = network.running.map(async ({ name, home }) =>
      operators.file(`${name}.signed.json`, await validators('sign', request, '--home', home)),
    )
    await validators('submit', request, ...(await Promise.all(signed)), '--home', bolt.home)
  }
  const exportBlocks = async (node: NodeProcess, from: number, to: number | 'latest') => {
    const range = ['--from', String(from), '--to', String(to)]
    return operators.file(
      `${node.name}-${from}.jsonl`,
      await output('proof', '--node', node.url, '--namespace', 'audit', ...range),
    )
  }
  const client = new Client({ nodes: [pruning.url] })

  await write('at the start')
  await change('--set', 'eraBlocks=16')
  await write('with eras')
  await change('--remove', leaving.name)
  await write('with other validators')
  await leaving.stop()
  let firstHeight = 1
  for (let count = 0; firstHeight === 1; count += 1) {
    assert.ok(count < 300, 'the node prunes nothing')
    await network.finalize(`filler ${count}`)
    firstHeight = (await client.status()).firstHeight ?? 1
  }
  await write('after pruning')
  await Promise.all([...network.running.map((node) => node.kill()), signer.end('SIGKILL')])
  await signer.start()
  await start([acme, pruning, bolt])
  await write('after the crash')

  // The archive node has the older blocks, and the pruning one the rest.
  firstHeight = (await client.status()).firstHeight ?? 1
  const checkpoint = operators.file('checkpoint.json', await output('checkpoint', '--node', bolt.url))
  const exports = [
    await exportBlocks(acme, 1, firstHeight - 1),
    await exportBlocks(pruning, firstHeight, 'latest'),
  ]
  const inputs = ['--genesis', genesis, '--senders', senders, '--checkpoint', checkpoint]
  const audit = await python(pythonVerifier, 'audit', '--namespace', 'audit', ...inputs, ...exports)
  const entriesOf = (text: string) => text.match(/\w+ {2}".*"$/gm)
  assert.deepEqual(entriesOf(audit.stdout), written)
  assert.match(audit.stderr, /^OK: nothing is missing from block 1 /)
  const followed = await output(
    'follow',
    '--node',
    bolt.url,
    '--namespace',
    'audit',
    '--senders',
    senders,
    '--to',
    'latest',
  )
  assert.deepEqual(entriesOf(followed), written)

  const all = await Array.fromAsync(new Client({ nodes: [acme.url] }).read('audit', { limit: 3 }))
  const retained = all.filter(({ height }) => height >= firstHeight)
  assert.ok(all.length === written.length && retained.length < all.length)
  assert.deepEqual(await Array.fromAsync(client.read('audit', { from: 'oldest' })), retained)
  assert.equal((await client.namespaces({ prefix: 'audit' })).namespaces[0]?.messageCount, retained.length)
  await pruning.stop()
  await run(process.execPath, [importShortEras, sourceCommandFile, 'check', '--home', pruning.home])
})
