// Everything outside the clients: two chains, their nodes' servers, the addresses that lead to them, and the token.
import { peerIdOfNode } from '../../../src/simulation/genesis.ts'
import { Random } from '../../../src/simulation/world/random.ts'
import { assert } from '../../../src/util/assert.ts'
import { Address } from './address.ts'
import { Chain } from './chain.ts'
import type { Context } from './history.ts'
import { Host } from './host.ts'
import type { AddressName, WorldPlan } from './scenario.ts'

export function originOf(name: AddressName): string {
  return `http://${name}.test`
}

export class World {
  readonly chain: Chain
  readonly foreignChain: Chain
  readonly hosts: readonly Host[]
  readonly foreignHost: Host
  /** By origin. */
  readonly addresses = new Map<string, Address>()
  /** The clients' token. */
  token: string | undefined

  constructor(scenario: WorldPlan, context: Context) {
    const { seed, balancer, ticketlessNodes } = scenario
    this.chain = new Chain(scenario.chain, context)
    const alone = {
      seed: -seed - 1,
      validators: 1,
      followers: 0,
      pruningNodes: [],
      requestedEraBlocks: undefined,
    }
    this.foreignChain = new Chain({ ...scenario.chain, ...alone }, context)
    this.hosts = this.chain.nodes.map((node) => {
      const lacksTickets = ticketlessNodes.includes(node.number)
      return new Host({
        name: `node${node.number}`,
        chain: this.chain,
        node,
        peerId: node.peerId,
        lacksTickets,
      })
    })
    this.chain.onChange = (node) => this.hosts[node]?.noteChange()
    const [node] = this.foreignChain.nodes
    assert(node !== undefined, 'the foreign chain has a node')
    // A network that is made again from the same keys has the same node ids.
    const peerId = peerIdOfNode(0)
    this.foreignHost = new Host({
      name: 'foreign',
      chain: this.foreignChain,
      node,
      peerId,
      lacksTickets: false,
    })
    this.foreignChain.onChange = () => this.foreignHost.noteChange()
    const random = Random.stream(seed, 'balancer')
    const add = (name: AddressName, hosts: readonly Host[]) => {
      const balancing = name === 'balancer' ? balancer.balancing : undefined
      this.addresses.set(originOf(name), new Address(originOf(name), hosts, balancing, random))
    }
    for (const host of [...this.hosts, this.foreignHost]) add(host.name as AddressName, [host])
    add(
      'balancer',
      balancer.nodes.flatMap((number) => this.hosts[number] ?? []),
    )
    add('untrusted', [])
    this.address('untrusted').connectError = 'DEPTH_ZERO_SELF_SIGNED_CERT'
    this.token = scenario.hasTokens ? 'diseq_first' : undefined
    if (this.token !== undefined) for (const host of this.hosts) host.requireToken(this.token)
  }

  start(): void {
    for (const { node } of [...this.hosts, this.foreignHost]) node.start()
  }

  address(name: AddressName): Address {
    const address = this.addresses.get(originOf(name))
    assert(address !== undefined, 'a scenario names only its own addresses')
    return address
  }
}
