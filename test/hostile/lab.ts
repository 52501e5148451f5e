// Builds networks of any shape from namespaces: hosts, segments, NAT routers and slow links. Use it only inside
// `freshNamespaces`. The test reaches each node's API on a link of its own, over which nodes cannot reach each other.
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { NodeConfig } from '../../src/state/home/config.ts'
import { makeGenesis } from '../../src/state/home/genesis.ts'
import { makeHome } from '../../src/state/home/home.ts'
import { type NodeKeys, publicKeysOf, randomKeys, writeKeys } from '../../src/state/home/keys.ts'
import { validatorRecordOf } from '../../src/state/home/validator-record.ts'
import type { Genesis, PeerId } from '../../src/core/types/index.ts'
import { NodeProcess } from '../support/node-process.ts'
import { type TestScope, tempDir } from '../support/scope.ts'
import { run } from './command.ts'

/** A host's address on each segment, by the segment's name. IPv4 segments are /24, and IPv6 segments /64. */
type Links = Readonly<Record<string, string>>

const ip = (line: string) => run('ip', line.split(' '))

export class Lab {
  readonly #scope: TestScope
  readonly #genesis: Genesis
  readonly #keys = new Map<string, NodeKeys>()
  readonly #segments = new Set<string>()
  #hostCount = 0

  /** @param validators names of the hosts that validate. */
  constructor(scope: TestScope, validators: readonly string[]) {
    this.#scope = scope
    run('mount', ['-t', 'tmpfs', 'none', '/run'])
    ip('link set lo up')
    const records = validators.map((name) => ({
      source: name,
      text: JSON.stringify(validatorRecordOf(this.#keysOf(name), { name, power: 1 })),
    }))
    this.#genesis = makeGenesis({ chainId: 'lab', records, faultModel: 'byzantine', time: Date.now() })
  }

  peerId(name: string): PeerId {
    return publicKeysOf(this.#keysOf(name)).peerId
  }

  /** The multiaddr of a node at one of its addresses. */
  address(name: string, host: string): string {
    return `/ip${host.includes(':') ? 6 : 4}/${host}/tcp/9080/p2p/${this.peerId(name)}`
  }

  /** Makes a host with a node that is not started. It listens on the default addresses. */
  node(name: string, links: Links, config: Partial<NodeConfig> = {}): NodeProcess {
    const node = this.host(name, links)
    writeKeys(node.home, this.#keysOf(name))
    makeHome({ home: node.home, genesis: this.#genesis, config })
    return node
  }

  /** Makes a host for a node whose home does not exist yet. */
  host(name: string, links: Links, environment: NodeJS.ProcessEnv = {}): NodeProcess {
    this.#addHost(name, links)
    const prefix = `fdff:${this.#hostCount}:`
    ip(`link add api-${name} type veth peer name api netns ${name}`)
    ip(`address add ${prefix}:1/64 dev api-${name} nodad`)
    ip(`-n ${name} address add ${prefix}:2/64 dev api nodad`)
    ip(`link set api-${name} up`)
    ip(`-n ${name} link set api up`)
    const home = join(tempDir(this.#scope), name)
    const host = `[${prefix}:2]`
    return new NodeProcess({
      ...{ name, home, host, httpPort: 8080 },
      p2pAddress: this.address(name, Object.values(links)[0] ?? ''),
      launcher: ['nsenter', `--net=/run/netns/${name}`],
      environment: { ...environment, DISEQ_HTTP: `${host}:8080` },
    }).ownedBy(this.#scope)
  }

  /** Gives a host another IPv4 address on a segment. */
  readdress(host: string, segment: string, address: string): void {
    ip(`-n ${host} address flush dev ${segment}`)
    ip(`-n ${host} address add ${address}/24 dev ${segment}`)
  }

  /** Replaces the names that all hosts resolve. @param addresses by name. */
  publishNames(addresses: Links): void {
    const isMounted = existsSync('/run/hosts')
    writeFileSync(
      '/run/hosts',
      Object.entries(addresses)
        .map(([name, address]) => `${address} ${name}\n`)
        .join(''),
    )
    if (!isMounted) run('mount', ['--bind', '/run/hosts', '/etc/hosts'])
  }

  /** Makes a router that masquerades the connections of a host, and forwards no port to it.
   *  @param gateway its address on the host's segment. */
  nat(host: string, { links, gateway }: { readonly links: Links; readonly gateway: string }): void {
    const router = `${host}-nat`
    this.#addHost(router, links)
    ip(`-n ${host} route add default via ${gateway}`)
    run('ip', ['netns', 'exec', router, 'sh', '-c', 'echo 1 > /proc/sys/net/ipv4/ip_forward'])
    this.filter(router, 'type nat hook postrouting priority 100; masquerade')
  }

  /** Replaces a host's nftables chain, or removes it. */
  filter(host: string, chain?: string): void {
    const table = chain === undefined ? '' : `table ip lab {\nchain lab {\n${chain}\n}\n}\n`
    run('ip', ['netns', 'exec', host, 'nft', '-f', '-'], `flush ruleset\n${table}`)
  }

  /** Limits a host's link to a segment in both directions. */
  limit(host: string, segment: string, kbitPerSecond: number): void {
    const limit = `root tbf rate ${kbitPerSecond}kbit burst 16kb latency 400ms`
    for (const device of [`qdisc add dev ${host}-${segment}`, `-n ${host} qdisc add dev ${segment}`])
      run('tc', `${device} ${limit}`.split(' '))
  }

  #addHost(name: string, links: Links): void {
    this.#hostCount += 1
    ip(`netns add ${name}`)
    ip(`-n ${name} link set lo up`)
    for (const [segment, address] of Object.entries(links)) {
      if (!this.#segments.has(segment)) ip(`link add ${segment} up type bridge`)
      this.#segments.add(segment)
      ip(`link add ${name}-${segment} type veth peer name ${segment} netns ${name}`)
      ip(`link set ${name}-${segment} master ${segment} up`)
      ip(`-n ${name} address add ${address}/${address.includes(':') ? '64 nodad' : 24} dev ${segment}`)
      ip(`-n ${name} link set ${segment} up`)
    }
  }

  #keysOf(name: string): NodeKeys {
    const keys = this.#keys.get(name) ?? randomKeys()
    this.#keys.set(name, keys)
    return keys
  }
}
