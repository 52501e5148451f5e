// DISEQ as docs/run/launch.md sets it up, by the same commands: closed, with tokens, protocol 4, eras, attestations and a
// block interval. Only the addresses and the tokens' limits differ.
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { DiseqTarget } from '../../src/cli/load/index.ts'
import { freePorts } from '../../src/cli/commands/bench/bench-network.ts'
import { nodeArguments, nodeEnvironment } from '../../src/cli/node-process.ts'
import type { Contender, Form, JoiningNode, PortTo, RunningContender } from './contender.ts'
import { builtMain, chainOf, statusOf } from './diseq.ts'
import { onOwnCore } from './one-core.ts'
import { PeerProcesses } from './peer-processes.ts'

export const launchFlags = {
  genesis: '--closed --chain harbour --set protocol=4 eraBlocks=100000',
  init: '--attest on --block-interval-ms 50',
}

const host = '127.0.0.1'

interface Shape {
  readonly form: Form
  readonly validators: number
  readonly coreEach?: boolean
  /** Replaces the page's block interval. */
  readonly intervalMs?: number
}

interface Home {
  readonly name: string
  readonly url: string
  readonly authorization: string
}

export function launchContender(shape: Shape): Contender {
  return {
    name: 'launch',
    description: `DISEQ with ${shape.validators} validators and the launch page's settings`,
    start: async (portTo) => {
      const processes = new PeerProcesses('launch')
      try {
        return await startNetwork(processes, shape, portTo)
      } catch (error) {
        await processes.stop()
        throw error
      }
    },
  }
}

async function startNetwork(
  processes: PeerProcesses,
  shape: Shape,
  portTo: PortTo,
): Promise<RunningContender> {
  const { validators, follower } = await makeHomes(processes.folder, shape, portTo)
  const start = ({ name, url, authorization }: Home, launcher: readonly string[] = []): JoiningNode => {
    const [program = '', ...args] = [...launcher, process.execPath, ...nodeArguments(name, [], builtMain())]
    return {
      startedMs: performance.now(),
      pid: processes.start(name, program, args, nodeEnvironment(process.env)),
      home: processes.folderOf(name),
      height: async () => (await statusOf(url, { authorization })).finalHeight,
    }
  }
  for (const [index, home] of validators.entries()) start(home, shape.coreEach ? onOwnCore(index) : [])
  await processes.untilReady(async () => {
    const all = await Promise.all(
      validators.map(({ url, authorization }) => statusOf(url, { authorization })),
    )
    return all.every(({ isReady }) => isReady)
  })
  const nodes = validators.map(({ url }) => url)
  const reader = nodes.at(-1) ?? ''
  const authorizationOf = (node: string): string => validators[nodes.indexOf(node)]?.authorization ?? ''
  return {
    target: new DiseqTarget({
      nodes,
      reader,
      form: shape.form,
      processes: processes.measured,
      authorizationOf,
    }),
    syncing: {
      chain: () => chainOf(reader, { authorization: authorizationOf(reader) }),
      join: async () => start(follower),
    },
    stop: () => processes.stop(),
  }
}

async function makeHomes(
  folder: string,
  { validators: count, intervalMs }: Shape,
  portTo: PortTo,
): Promise<{ readonly validators: readonly Home[]; readonly follower: Home }> {
  const diseq = (command: string): string =>
    execFileSync(process.execPath, [builtMain(), ...command.split(' ')], {
      cwd: folder,
      encoding: 'utf8',
      stdio: 'pipe',
    })
  const save = (name: string, text: string): string => {
    writeFileSync(join(folder, name), text)
    return name
  }
  const recordOf = (name: string): string => diseq(`keys --home ${name} --name ${name}`)
  const names = Array.from({ length: count }, (_, index) => `node${index}`)
  const records = names.map((name) => save(`${name}.json`, recordOf(name)))
  const genesis = save(
    'genesis.json',
    diseq(`genesis ${launchFlags.genesis} --validator ${records.join(' ')}`),
  )
  const { peerId } = JSON.parse(recordOf('follower')) as { peerId: string }
  const basePort = await freePorts(2 * (count + 1))
  const hosts = await Promise.all(
    names.map(async (name, index) => `${name}=${host}:${await portTo(basePort + 2 * index)}`),
  )
  // With peer exchange, validators would learn each other's own ports, and bypass a delay.
  const peers = `--hosts ${hosts.join(' ')} --pex off --allowlist ${peerId}@self`
  const flags = launchFlags.init.replace(/(?<=--block-interval-ms )\d+/, (own) => String(intervalMs ?? own))
  const init = (name: string, index: number): Home => {
    const port = basePort + 2 * index
    const addresses = `--p2p /ip4/${host}/tcp/${port} --http ${host}:${port + 1}`
    diseq(`init --home ${name} --genesis ${genesis} ${flags} ${peers} ${addresses}`)
    const token = diseq(
      `accounts add ${name} --home ${name} --all-namespaces --bytes-per-day 1000GB --of self`,
    )
    return { name, url: `http://${host}:${port + 1}`, authorization: `Bearer ${token.trim()}` }
  }
  return { validators: names.map(init), follower: init('follower', count) }
}
