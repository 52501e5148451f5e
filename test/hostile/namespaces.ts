// Runs each node as a process in its own network namespace of this machine, all on one bridge. The namespaces end with
// this process, so a run leaves nothing behind and never touches the machine's own network.
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { patchedEnvironment } from '../mutants/patch.ts'
import { bearerOf } from '../support/accounts.ts'
import { commandFile } from '../support/command.ts'
import { NodeProcess, type Reply } from '../support/node-process.ts'
import { lastRelease, unpackRelease } from '../support/programs/earlier-release.ts'
import { patchOf } from './bugs.ts'
import { attempt, type CommandEnd, finish, isThere, run } from './command.ts'
import { nodesIn, publicNodesIn } from './deployment.ts'
import { fakeTimeLibrary, fakeTimeVariables, writeOffset } from './fake-time.ts'
import { fill, free } from './filler.ts'
import { clientAccount, Homes } from './homes.ts'
import { addressOf, httpPort, makeHosts, nameOf, onHost, portOf } from './hosts.ts'
import { LinkFilters } from './link-filters.ts'
import type { FaultKind, Manifest } from './manifest.ts'
import { limitMemory, type MemoryLimit } from './memory-limit.ts'
import { RemoteSigner } from './remote-signer.ts'
import { withinStopLimit } from './stop-limit.ts'
import type { CreateTestbed, TestbedNode } from './testbed.ts'

const mebibyte = 2 ** 20

/** Other users can become root inside a user namespace, if the system allows it. */
const userFlags = process.getuid?.() === 0 ? [] : ['--user', '--map-root-user']
const unshareFlags = [...userFlags, '--mount', '--net', '--pid', '--fork', '--kill-child', '--mount-proc']
const probe =
  'mount -t tmpfs none /run && ip netns add one && ip link add probe type bridge && nft add table bridge probe && tc qdisc add dev probe root tbf rate 1mbit burst 16kb latency 50ms'

/** Reason why namespaces cannot be made here. */
export function whatIsMissing(): string | undefined {
  if (process.platform !== 'linux') return 'network namespaces are of Linux'
  const programs = {
    unshare: '--version',
    nsenter: '--version',
    nft: '--version',
    ip: '-Version',
    tc: '-Version',
    ss: '--version',
  }
  for (const [program, flag] of Object.entries(programs))
    if (!isThere(program, flag)) return `the program ${program} is missing`
  const { status, stderr } = attempt('unshare', [...unshareFlags, 'sh', '-c', probe])
  return status === 0
    ? undefined
    : `namespaces, a bridge or its filters cannot be made here (${stderr.trim()})`
}

/** A command that runs another as the first process of new namespaces, which end with it. */
export function freshNamespaces(command: readonly string[]): readonly string[] {
  return ['unshare', ...unshareFlags, ...command]
}

/** Call only in new namespaces. */
export const makeNamespaces: CreateTestbed = async ({ manifest, folder, bug }) => {
  const { deployment, seed } = manifest
  const { remoteSigner, isByName } = deployment
  const indexes = nodesIn(deployment)
  const signerHost = indexes.length
  const nameServers = await makeHosts(signerHost + 1)
  if (deployment.isFirstNameServerDown && nameServers[0] !== undefined) nameServers[0].state = 'silent'
  const filters = new LinkFilters()
  const homes = new Homes(`hostile-${seed}`, deployment)
  let signer: RemoteSigner | undefined
  if (remoteSigner !== null) {
    const home = join(folder, 'signer')
    signer = new RemoteSigner({ home, host: signerHost, nodeKey: homes.makeSigner(home, remoteSigner) })
    await signer.start()
  }
  const nodes = indexes.map((index) => {
    const nodeFolder = join(folder, nameOf(index))
    mkdirSync(nodeFolder)
    if (index === manifest.smallDisk.node)
      run('mount', [
        '-t',
        'tmpfs',
        '-o',
        `size=${manifest.smallDisk.mebibytes * mebibyte}`,
        'none',
        nodeFolder,
      ])
    const home = join(nodeFolder, 'home')
    const own = index === remoteSigner ? signer : undefined
    homes.makeNode(home, index, own?.address(isByName))
    const p2pAddress = homes.p2pAddressOf(index)
    return new NamespaceNode({ manifest, index, nodeFolder, home, p2pAddress, signer: own, bug })
  })
  const missing = new Map<FaultKind, string>()
  if (fakeTimeLibrary() === undefined) missing.set('clock', 'libfaketime is not installed')
  const isHeapOnly = nodes.some(({ memoryLimit }) => memoryLimit?.launcher.length === 0)
  return {
    genesis: homes.genesis,
    nodes,
    p2pAddresses: publicNodesIn(deployment).map((index) => homes.p2pAddressOf(index)),
    listenerSeed: homes.listenerKeys.nodeSeed,
    nameServers,
    missing,
    shortfalls: isHeapOnly ? ['a limit on memory outside the heap, which needs root and cgroup v1'] : [],
    setLinks: async (rules) => filters.set(rules),
    droppedPackets: async () => filters.droppedPackets(),
    close: async () => void (await Promise.all([signer?.kill(), ...nodes.map((node) => node.discard())])),
  }
}

class NamespaceNode extends NodeProcess implements TestbedNode {
  readonly signer: RemoteSigner | undefined
  readonly memoryLimit: MemoryLimit | undefined
  readonly #index: number
  readonly #nodeFolder: string
  readonly #clockFile: string | undefined
  readonly #isReleased: boolean
  readonly #credentials: Record<string, string>

  constructor(options: {
    manifest: Manifest
    index: number
    nodeFolder: string
    home: string
    p2pAddress: string
    signer: RemoteSigner | undefined
    bug: string | undefined
  }) {
    const { manifest, index, nodeFolder, home, p2pAddress, signer, bug } = options
    const { released, memoryLimitMiB, isClosed } = manifest.deployment
    const isReleased = released.includes(index)
    const library = index === manifest.ownClock.node ? fakeTimeLibrary() : undefined
    const clockFile = join(nodeFolder, 'clock')
    const memoryLimit = memoryLimitMiB === null ? undefined : limitMemory(memoryLimitMiB)
    const patched: NodeJS.ProcessEnv = bug === undefined || isReleased ? {} : patchedEnvironment(patchOf(bug))
    super({
      name: nameOf(index),
      home,
      host: addressOf(index),
      httpPort,
      p2pAddress,
      launcher: [...(memoryLimit?.launcher ?? []), ...onHost(index)],
      environment: {
        ...(library === undefined ? {} : fakeTimeVariables(clockFile, library)),
        ...patched,
        NODE_OPTIONS: [patched.NODE_OPTIONS ?? '', ...(memoryLimit?.nodeOptions ?? [])].join(' '),
      },
    })
    if (isReleased) this.program = join(unpackRelease(lastRelease), 'src', 'cli', 'main.ts')
    this.signer = signer
    this.memoryLimit = memoryLimit
    this.#index = index
    this.#nodeFolder = nodeFolder
    this.#clockFile = library === undefined ? undefined : clockFile
    this.#isReleased = isReleased
    this.#credentials = isClosed ? bearerOf(clientAccount) : {}
    if (library !== undefined) writeOffset(clockFile, 0)
  }

  override get(path: string, headers: Record<string, string> = {}): Promise<Reply> {
    return super.get(path, { ...this.#credentials, ...headers })
  }

  override post(path: string, body: unknown, headers: Record<string, string> = {}): Promise<Reply> {
    return super.post(path, body, { ...this.#credentials, ...headers })
  }

  override stop(): Promise<void> {
    return withinStopLimit(this, () => super.stop())
  }

  async pause(): Promise<void> {
    this.#signal('SIGSTOP')
  }

  async resume(): Promise<void> {
    this.#signal('SIGCONT')
  }

  async setPlugged(isPlugged: boolean): Promise<void> {
    run('ip', ['link', 'set', portOf(this.#index), isPlugged ? 'up' : 'down'])
  }

  /** Limits both directions. */
  async setRate(kbitPerSecond: number | undefined): Promise<void> {
    const inside = ['-netns', nameOf(this.#index)]
    for (const [where, device] of [
      [[], portOf(this.#index)],
      [inside, 'eth0'],
    ] as const) {
      // Fails if there was no limit.
      attempt('tc', [...where, 'qdisc', 'del', 'dev', device, 'root'])
      if (kbitPerSecond === undefined) continue
      const limit = ['rate', `${kbitPerSecond}kbit`, 'burst', '16kb', 'latency', '400ms']
      run('tc', [...where, 'qdisc', 'add', 'dev', device, 'root', 'tbf', ...limit])
    }
  }

  async fillDisk(): Promise<void> {
    fill(join(this.#nodeFolder, 'filler'))
  }

  async freeDisk(): Promise<void> {
    free(join(this.#nodeFolder, 'filler'))
  }

  async setClock(offsetMs: number): Promise<void> {
    if (this.#clockFile === undefined) throw new Error(`${this.name} has no clock of its own`)
    writeOffset(this.#clockFile, offsetMs)
  }

  diseq(command: string): Promise<CommandEnd> {
    return finish(process.execPath, [
      this.#isReleased ? this.program : commandFile,
      command,
      '--home',
      this.home,
    ])
  }

  async discard(): Promise<void> {
    await this.kill()
    await this.memoryLimit?.remove()
    // Only if the node has its own disk.
    attempt('umount', ['--lazy', this.#nodeFolder])
  }

  #signal(signal: 'SIGSTOP' | 'SIGCONT'): void {
    if (this.pid !== undefined && this.isRunning) process.kill(this.pid, signal)
  }
}
