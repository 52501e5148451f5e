// Runs four operators, two on hosts with public addresses and two behind routers; each knows only one bootstrap
// address. Run it in fresh namespaces only (namespaces.ts), as test/full/public-network.test.ts does. Prints as JSON
// the number of each node's peers and then, without the bootstrap node, the state of a message sent to another.
import { join } from 'node:path'
import { makeTestnet } from '../../src/state/home/testnet.ts'
import { NodeProcess } from '../support/node-process.ts'
import { tempDir } from '../support/scope.ts'
import { waitFor } from '../support/wait.ts'
import { run } from './command.ts'

export interface Outcome {
  readonly peers: readonly number[]
  readonly status: number
}

const httpPort = 8080
const p2pPort = 9080
/** Hosts with containers have a bridge for each container network, with the same addresses everywhere. */
const containerBridges = 6
const meshTimeoutMs = 45_000

/** 3fff::/20 is reserved for documentation, and libp2p takes it for public. */
const addressOf = (index: number) => `3fff::1${index}`

/** Hosts from this one on are each behind a router that forwards the two ports. All have the same private address. */
const firstBehindRouter = 2
const privateAddress = 'fd00::2'
const routerRules = `table ip6 home {
  chain in {
    type nat hook prerouting priority -100
    iifname "port" tcp dport { ${httpPort}, ${p2pPort} } dnat to ${privateAddress}
  }
  chain out {
    type nat hook postrouting priority 100
    oifname "port" masquerade
  }
}`

/** Connects a namespace to the public network. */
function connectToPublic(name: string, index: number): void {
  run('ip', ['link', 'add', `port${index}`, 'type', 'veth', 'peer', 'name', 'port', 'netns', name])
  run('ip', ['link', 'set', `port${index}`, 'master', 'ground', 'up'])
  run('ip', ['-n', name, 'address', 'add', `${addressOf(index)}/64`, 'dev', 'port', 'nodad'])
  run('ip', ['-n', name, 'link', 'set', 'port', 'up'])
}

function addRouter(host: string, index: number): void {
  const router = `router${index}`
  run('ip', ['netns', 'add', router])
  connectToPublic(router, index)
  run('ip', ['-n', router, 'link', 'add', 'home', 'type', 'veth', 'peer', 'name', 'port', 'netns', host])
  run('ip', ['-n', router, 'address', 'add', 'fd00::1/64', 'dev', 'home', 'nodad'])
  run('ip', ['-n', router, 'link', 'set', 'home', 'up'])
  run('ip', ['-n', host, 'address', 'add', `${privateAddress}/64`, 'dev', 'port', 'nodad'])
  run('ip', ['-n', host, 'link', 'set', 'port', 'up'])
  run('ip', ['-n', host, 'route', 'add', 'default', 'via', 'fd00::1'])
  run('ip', ['netns', 'exec', router, 'sysctl', '-qw', 'net.ipv6.conf.all.forwarding=1'])
  run('ip', ['netns', 'exec', router, 'nft', '-f', '-'], routerRules)
}

function addHost(index: number): void {
  const name = `host${index}`
  run('ip', ['netns', 'add', name])
  run('ip', ['-n', name, 'link', 'set', 'lo', 'up'])
  if (index < firstBehindRouter) connectToPublic(name, index)
  else addRouter(name, index)
  for (let bridge = 0; bridge < containerBridges; bridge++) {
    const device = `containers${bridge}`
    run('ip', ['-n', name, 'link', 'add', device, 'type', 'bridge'])
    run('ip', ['-n', name, 'address', 'add', `172.${17 + bridge}.0.1/16`, 'dev', device])
    run('ip', ['-n', name, 'link', 'set', device, 'up'])
  }
}

async function peerCountOf(node: NodeProcess): Promise<number> {
  return (await node.json<{ peerCount: number }>('/v1/status')).peerCount
}

const folder = tempDir()
const nodes: NodeProcess[] = []
try {
  run('mount', ['-t', 'tmpfs', 'none', '/run'])
  run('ip', ['link', 'set', 'lo', 'up'])
  run('ip', ['link', 'add', 'ground', 'type', 'bridge'])
  run('ip', ['address', 'add', '3fff::ff/64', 'dev', 'ground', 'nodad'])
  run('ip', ['link', 'set', 'ground', 'up'])
  const options = { chain: 'public', validators: 4, faultModel: 'byzantine' } as const
  const testnet = makeTestnet(
    join(folder, 'net'),
    { ...options, baseHttpPort: httpPort, baseP2pPort: p2pPort },
    Date.now(),
  )
  let bootstrap = ''
  for (const [index, { name, home }] of testnet.nodes.entries()) {
    addHost(index)
    const node = new NodeProcess({
      name,
      home,
      host: `[${addressOf(index)}]`,
      httpPort,
      p2pAddress: '',
      launcher: ['nsenter', `--net=/run/netns/host${index}`],
      environment: {
        DISEQ_HTTP: `[${index < firstBehindRouter ? addressOf(index) : privateAddress}]:${httpPort}`,
        DISEQ_P2P: `/ip4/0.0.0.0/tcp/${p2pPort},/ip6/::/tcp/${p2pPort}`,
        DISEQ_BOOTSTRAP: bootstrap,
      },
    })
    nodes.push(node)
    await node.start()
    if (index > 0) continue
    const { peerId } = await node.json<{ peerId: string }>('/v1/status')
    bootstrap = `/ip6/${addressOf(0)}/tcp/${p2pPort}/p2p/${peerId}`
  }
  const isMesh = async () => (await Promise.all(nodes.map(peerCountOf))).every((count) => count === 3)
  // The test shows the actual number instead.
  await waitFor('all are connected', isMesh, { timeoutMs: meshTimeoutMs }).catch(() => undefined)
  const peers = await Promise.all(nodes.map(peerCountOf))
  const [first, second] = nodes
  await first?.stop()
  const reply = await second?.post('/v1/messages?wait=final', { data: 'YQ==' })
  const outcome: Outcome = { peers, status: reply?.status ?? 0 }
  console.log(JSON.stringify(outcome))
} finally {
  await Promise.all(nodes.map((node) => node.kill()))
}
