// What users wrote against a release, and the files that it left them, work with this checkout (docs/run/upgrade.md).
import assert from 'node:assert/strict'
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import type { Command } from 'commander'
import { Registry } from 'prom-client'
import { commandFile } from '../support/command.ts'
import { TestNetwork } from '../support/processes.ts'
import { testWithLastRelease } from '../support/programs/earlier-release.ts'
import { lacksPython, pythonVerifier } from '../support/python.ts'
import { tempDir } from '../support/scope.ts'
import { runProgram } from '../support/spawn.ts'
import { waitFor } from '../support/wait.ts'

const checkout = fileURLToPath(new URL('../..', import.meta.url))

/** What the help shows. */
function commandsAndFlags(command: Command, path: string): string[] {
  const help = command.createHelp()
  const below = (child: Command) =>
    [child.name(), ...child.aliases()].flatMap((name) => commandsAndFlags(child, `${path} ${name}`))
  const flags = help.visibleOptions(command).flatMap(({ long, short }) => [long ?? [], short ?? []].flat())
  return [path, ...flags.map((flag) => `${path} ${flag}`), ...help.visibleCommands(command).flatMap(below)]
}

/** The exports, commands, flags, options, variables and metrics of the sources in a folder. */
async function publicNames(folder: string): Promise<string[]> {
  const load = (path: string) => import(join(folder, 'src', path))
  const isCurrent = folder === checkout
  const { exports } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))
  const names: string[] = []
  for (const [entry, { default: file }] of Object.entries<{ default?: string }>(exports)) {
    const module = file === undefined ? {} : await load(file.replace(/^\.\/dist\/(.*)\.js$/, '$1.ts'))
    names.push(entry, ...Object.keys(module).map((name) => `${entry} ${name}`))
  }
  const { makeProgram } = await load('cli/program.ts')
  names.push(...commandsAndFlags(await makeProgram({ terminal: { env: {} } }), 'diseq'))
  const { optionKeys, environmentNameOf } = await load(isCurrent ? 'state/home/config.ts' : 'home/config.ts')
  names.push(...optionKeys, ...optionKeys.map(environmentNameOf))
  const registry = new Registry()
  const { makeInstruments } = await load(`${isCurrent ? 'node/process' : 'node'}/metrics/instruments.ts`)
  makeInstruments(registry)
  return [...names, ...registry.getMetricsAsArray().map(({ name }) => name)]
}

testWithLastRelease(
  'every documented export, command, flag, option, variable and metric remains, or has an upgrade step',
  async (_, release) => {
    const [earlier, current] = [await publicNames(release), await publicNames(checkout)]
    for (const name of ['./client Client', 'diseq send --wait', 'DISEQ_HTTP', 'diseq_node_ready'])
      assert(earlier.includes(name), name)
    assert.deepEqual(
      earlier.filter((name) => !current.includes(name)),
      // Each of these has an upgrade step in the changelog.
      ['. NotSequencedError'],
    )
  },
)

async function upgradeNode(t: TestContext, release: string): Promise<void> {
  const cwd = tempDir(t)
  const run = async (...[program = '', ...args]: string[]) => {
    const { code, out, err } = await runProgram(t, program, args, { cwd })
    assert.equal(code, 0, `${args.join(' ')}\n${err}`)
    return out
  }
  const earlier = join(release, 'src', 'cli', 'main.ts')
  const earlierVerifier = join(release, 'python', 'diseq_verify.py')
  const network = await TestNetwork.make(t, { powers: [1] })
  const node = network.node(0)
  node.program = earlier
  await network.start()

  const earlierCommand = (...args: string[]) => run(process.execPath, earlier, ...args)
  const token = (await earlierCommand('accounts', 'add', 'acme', '--home', node.home)).trim()
  const get = (path: string) => fetch(node.url + path, { headers: { authorization: `Bearer ${token}` } })
  const routes = async () =>
    Object.entries<object>((await (await get('/openapi.json')).json()).paths).flatMap(([path, methods]) =>
      Object.keys(methods).map((method) => `${method} ${path}`),
    )
  const access = ['--node', node.url.replace('//', `//acme:${token}@`), '--namespace', 'acme/log']
  const send = async (...texts: string[]) => {
    const lines = (await earlierCommand('send', ...access, '--wait', ...texts)).trim().split('\n')
    const [id = '', height = ''] = lines.at(-1)?.split(' ') ?? []
    return { id, height }
  }
  const genesis = ['--genesis', join(node.home, 'genesis.json')]
  const consume = async (reader: string[], cursor: string, to: string) =>
    (await run(...reader, ...access, ...genesis, '--cursor', cursor, '--to', to))
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line))
      .filter(({ kind }) => kind !== 'progress')
      .map(({ data }) => atob(data))
  const readersOf = (command: string, verifier: string) => [
    [process.execPath, command, 'follow', '--light', '--items'],
    ['python3', verifier, 'follow'],
  ]

  const before = await send('one')
  const proof = await (await get(`/v1/messages/${before.id}/proof`)).json()
  const earlierRoutes = await routes()
  for (const [index, reader] of readersOf(earlier, earlierVerifier).entries())
    assert.deepEqual(await consume(reader, `${index}.cursor`, before.height), ['one'])

  await run(process.execPath, commandFile, 'accounts', 'list', '--home', node.home)
  await node.stop()
  node.program = commandFile
  await node.start()
  await waitFor('the node is ready', async () => (await get('/health/ready')).ok)

  const after = await send('two')
  for (const readers of [readersOf(earlier, earlierVerifier), readersOf(commandFile, pythonVerifier)])
    for (const [index, reader] of readers.entries()) {
      copyFileSync(join(cwd, `${index}.cursor`), join(cwd, 'resumed.cursor'))
      assert.deepEqual(await consume(reader, 'resumed.cursor', after.height), ['two'], reader.join(' '))
    }
  assert.deepEqual(await (await get(`/v1/messages/${before.id}/proof`)).json(), proof)
  writeFileSync(join(cwd, 'proof.json'), await (await get(`/v1/messages/${after.id}/proof`)).text())
  await earlierCommand('verify', 'proof.json', ...genesis)
  const currentRoutes = await routes()
  assert.deepEqual(
    earlierRoutes.filter((route) => !currentRoutes.includes(route)),
    [],
  )
  assert.equal((await fetch(`${node.url}/v1/blocks/1`)).status, 401)
  assert.equal((await get('/v1/blocks/1')).status, 403)
}

testWithLastRelease(
  'a home, accounts, routes, proofs, cursors and readers work after an upgrade',
  upgradeNode,
  {
    skip: lacksPython(),
  },
)
