// Four validators on loopback, set up by the commands of docs/run/launch.md with that page's options.
import { execFile } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { patchedEnvironment } from '../../test/mutants/patch.ts'
import { waitForMesh } from '../../test/support/cluster.ts'
import { commandFile } from '../../test/support/command.ts'
import { freePorts } from '../../test/support/free-ports.ts'
import { NodeProcess, type Reply } from '../../test/support/node-process.ts'
import { type TestScope, tempDir } from '../../test/support/scope.ts'
import { childEnvironment } from '../../test/support/spawn.ts'

const names = ['anna', 'ben', 'cleo', 'dan']
const pruning = ['--history', 'eras']
const page = new URL('../../docs/run/launch.md', import.meta.url)

/** Runs a `diseq` command, and resolves with its standard output. */
type Diseq = (...args: readonly string[]) => Promise<string>

/** Its requests carry the application's token. */
export class LaunchedNode extends NodeProcess {
  tokens = { app: '', monitor: '' }

  override get(path: string): Promise<Reply> {
    return super.get(path, {
      authorization: `Bearer ${path === '/metrics' ? this.tokens.monitor : this.tokens.app}`,
    })
  }

  override post(path: string, body: unknown): Promise<Reply> {
    return super.post(path, body, { authorization: `Bearer ${this.tokens.app}` })
  }
}

/** The words of a command on the page between two of its options. */
function optionsOnPage(pattern: RegExp): string[] {
  const found = pattern.exec(readFileSync(page, 'utf8').replaceAll('\\\n', ''))?.[1]
  if (found === undefined) throw new Error(`the launch page has no command that matches ${pattern}`)
  return found.trim().replaceAll("'", '').split(/\s+/)
}

/** Starts the nodes, which prune. The page's eras would last for hours, so two constants are replaced to allow eras of
 *  `eraBlocks`, and to prune half an era after the next but one starts. */
export async function launch(
  scope: TestScope,
  eraBlocks: number,
): Promise<{ nodes: LaunchedNode[]; diseq: Diseq; settings: string }> {
  const environment = patchedEnvironment([
    { file: 'core/codec/limits.ts', from: 'eraBlocksBounds = [', to: 'eraBlocksBounds = [8 || ' },
    {
      file: 'core/sequencing/history.ts',
      from: 'pruningDelayBlocks = ',
      to: `pruningDelayBlocks = ${Math.ceil(eraBlocks / 2)} || `,
    },
  ])
  const cwd = tempDir(scope)
  const env = { ...childEnvironment, ...environment }
  const diseq: Diseq = async (...args) =>
    (await promisify(execFile)(process.execPath, [commandFile, ...args], { cwd, env })).stdout
  const base = await freePorts(2 * names.length)
  const p2pPortOf = (index: number) => base + names.length + index
  const nodes = names.map((name, index) => {
    const p2pAddress = `/ip4/127.0.0.1/tcp/${p2pPortOf(index)}`
    const node = new LaunchedNode({
      name,
      home: join(cwd, name),
      httpPort: base + index,
      p2pAddress,
      environment,
    })
    // The heap is to be that of the built program, without the sources and their loader.
    node.program = commandFile
    return node.ownedBy(scope)
  })

  const genesisOptions = optionsOnPage(/^diseq genesis (.*?) --validator/m).map((word) =>
    word.replace(/^eraBlocks=\d+$/, `eraBlocks=${eraBlocks}`),
  )
  const initOptions = optionsOnPage(/^diseq init --genesis genesis.json (.*?) --hosts/m)
  for (const { name, home } of nodes)
    writeFileSync(join(cwd, `${name}.json`), await diseq('keys', '--name', name, '--home', home))
  const records = names.map((name) => `${name}.json`)
  writeFileSync(
    join(cwd, 'genesis.json'),
    await diseq('genesis', ...genesisOptions, '--validator', ...records),
  )
  const hosts = names.map((name, index) => `${name}=127.0.0.1:${p2pPortOf(index)}`)
  for (const node of nodes) {
    const { name, home, url, p2pAddress } = node
    const addresses = ['--http', new URL(url).host, '--p2p', p2pAddress, '--hosts', ...hosts]
    await diseq('init', '--home', home, '--genesis', 'genesis.json', ...initOptions, ...addresses)
    const add = async (account: string) => {
      const options = optionsOnPage(new RegExp(`^diseq accounts add (${account} .*?) >`, 'm'))
      const own = options.map((word) => word.replace('anna', name))
      return (await diseq('accounts', 'add', ...own, '--home', home)).trim()
    }
    node.tokens = { app: await add('anna'), monitor: await add('prometheus') }
  }
  await Promise.all(nodes.map((node) => node.start(...pruning)))
  await waitForMesh(nodes, nodes)
  return { nodes, diseq, settings: [...genesisOptions, ...initOptions, ...pruning].join(' ') }
}
