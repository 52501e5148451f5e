// Injects a scenario's faults.
import { emptyImage } from '../../../src/simulation/world/disk.ts'
import { Random } from '../../../src/simulation/world/random.ts'
import type { Address, Interference } from './address.ts'
import { type HangUp, type Receiver, respond } from './exchange.ts'
import type { Context } from './history.ts'
import type { Host } from './host.ts'
import type { AddressFault, Fault, NodeFault, WorldPlan } from './scenario.ts'
import { originOf, type World } from './world.ts'

/** Ends a fault. */
type Heal = () => void

interface Tools {
  readonly scenario: WorldPlan
  readonly world: World
  readonly random: Random
}

const nothing = () => undefined
const deaf: Receiver = { head: nothing, data: nothing, end: nothing, reset: nothing }

export function scheduleFaults(scenario: WorldPlan, world: World, { clock, trace }: Context): void {
  for (const [at, fault] of scenario.faults.entries()) {
    const tools = { scenario, world, random: Random.stream(scenario.seed, `fault ${at}`) }
    const target =
      'node' in fault ? ` of node${fault.node}` : 'address' in fault ? ` at ${fault.address}` : ''
    clock.at(fault.atMs, () => {
      trace('FAULT', `${fault.kind}${target} starts`)
      const heal = inject(fault, tools)
      clock.after(fault.forMs, () => {
        trace('FAULT', `${fault.kind}${target} ends`)
        heal()
      })
    })
  }
}

export function inject(fault: Fault, tools: Tools): Heal {
  const { world, random } = tools
  if ('address' in fault) return addressFaults[fault.kind](world.address(fault.address), tools)
  if ('node' in fault) return nodeFaults[fault.kind](world.hosts[fault.node] as Host, tools)
  const token = 'diseq_second'
  const changes = world.hosts.map((host) => () => host.requireToken(token))
  for (const change of [...changes, () => Object.assign(world, { token })])
    setTimeout(change, random.within(0, fault.forMs))
  return nothing
}

const nodeFaults: Record<NodeFault, (host: Host, tools: Tools) => Heal> = {
  crash: ({ node }, { world, random }) => {
    node.crash({ losesPower: random.chance(0.5) })
    return () => world.chain.start(node)
  },
  'lost-disk': ({ node }, { world }) => {
    node.crash({ losesPower: true })
    node.history.reset()
    node.disk.restore(emptyImage)
    world.chain.noteReset(node.number, 'lost disk')
    return () => world.chain.start(node)
  },
  freeze: (host, tools) => {
    const heals = [host.freeze(), nodeFaults.partition(host, tools)]
    return () => {
      for (const heal of heals) heal()
    }
  },
  partition: ({ node: { number } }, { world }) =>
    world.chain.conditions.disturb({ cuts: (from, to) => from === number || to === number }),
  'silent-partition': ({ node: { number } }, { world }) =>
    world.chain.conditions.disturb({ cuts: (from, to) => from === number || to === number, isSilent: true }),
  lag: ({ node: { hardware } }, { random }) => {
    hardware.slowMs['slow-link'] = random.between(100, 1_000)
    return () => {
      hardware.slowMs['slow-link'] = 0
    }
  },
}

const addressFaults: Record<AddressFault, (address: Address, tools: Tools) => Heal> = {
  'dead-connections': (address) => breakConnections(address, 'dead'),
  'half-open-connections': (address) => breakConnections(address, 'half-open'),
  reset: (address) => {
    address.resetConnections()
    return () => address.resetConnections()
  },
  outage: (address) => {
    const outage = {}
    address.outages.add(outage)
    return () => address.outages.delete(outage)
  },
  'lost-replies': sometimes((_, receiver, pass) =>
    pass({ ...deaf, head: receiver.reset, reset: receiver.reset }),
  ),
  'cut-replies': sometimes((_, receiver, pass) =>
    pass({
      ...receiver,
      data: (bytes) => {
        receiver.data(bytes.subarray(0, bytes.length >> 1))
        receiver.reset()
      },
    }),
  ),
  // The proxy has passed the request on, so the node may have stored its messages.
  'gateway-timeouts': sometimes((_, receiver, pass) => {
    pass(deaf)()
    return respond(receiver, 504)
  }),
  // As in a proxy's queue, or while TCP retransmits: the requests arrive in the end, although their clients have left.
  'held-requests': (address) => {
    const held: (() => void)[] = []
    const heal = interfere(address, (_, receiver, pass) => {
      let [hangUp, hasLeft] = [nothing as HangUp, false]
      held.push(() => {
        hangUp = pass(receiver)
        if (hasLeft) hangUp()
      })
      return () => {
        hasLeft = true
        hangUp()
      }
    })
    return () => {
      heal()
      for (const release of held) release()
    }
  },
  'rate-limited': (address, tools) => refuse(429, 'rate-limited', tools.random)(address, tools),
  'not-ready': (address, tools) => refuse(503, 'not-ready', tools.random)(address, tools),
  denied: (address) => interfere(address, problem(403, 'forbidden')),
  'internal-error': (address) => interfere(address, problem(500, 'internal')),
  'proxy-413': (address) =>
    interfere(address, (request, receiver, pass) => (request.body ? respond(receiver, 413) : pass(receiver))),
  'proxy-502': (address) => interfere(address, (_, receiver) => respond(receiver, 502)),
  'proxy-503': sometimes((_, receiver) => respond(receiver, 503)),
  redirect: (address, { random }) => {
    const targets = (['node0', 'node1', 'foreign'] as const).map(originOf)
    const [status, target] = [random.pick([301, 307, 308]), random.pick(targets)]
    return interfere(address, ({ path }, receiver) => respond(receiver, status, { location: target + path }))
  },
  'other-chain': (address, { world }) => {
    const isBalancer = address === world.address('balancer')
    const change = (apply: () => unknown) => {
      apply()
      if (!isBalancer) address.resetConnections()
    }
    change(() => address.intruders.push(world.foreignHost))
    return () => change(() => address.intruders.pop())
  },
}

function breakConnections({ connections }: Address, state: 'dead' | 'half-open'): Heal {
  for (const connection of connections) if (connection.state === 'open') connection.state = state
  return nothing
}

function interfere({ interferences }: Address, interference: Interference): Heal {
  interferences.add(interference)
  return () => interferences.delete(interference)
}

/** A fault that hits half of the requests, or all. */
function sometimes(interference: Interference): (address: Address, tools: Tools) => Heal {
  return (address, { random }) => {
    const rate = random.pick([0.5, 1])
    return interfere(address, (request, receiver, pass) =>
      random.chance(rate) ? interference(request, receiver, pass) : pass(receiver),
    )
  }
}

function refuse(status: number, code: string, random: Random): (address: Address, tools: Tools) => Heal {
  return sometimes(problem(status, code, { 'retry-after': String(random.between(1, 4)) }))
}

/** Responds with a node's problem document. */
function problem(status: number, code: string, headers = {}): Interference {
  const body = JSON.stringify({ type: `urn:diseq:problem:${code}`, status, detail: code })
  return (_, receiver) =>
    respond(receiver, status, { 'content-type': 'application/problem+json', ...headers }, body)
}
