// Cuts and degrades the links between hosts with nftables.
import { run } from './command.ts'
import { addressOf, bridge, onHost, p2pPort, portOf } from './hosts.ts'
import type { LinkRule } from './testbed.ts'

/** Connections that stay cut when their link heals. A node that has not given up on one in this time has failed the run. */
const blackHoles = `table bridge holes {
set connections { type ipv4_addr . inet_service . ipv4_addr . inet_service; flags timeout; timeout 5m; }
chain forward { type filter hook forward priority 1; ip saddr . tcp sport . ip daddr . tcp dport @connections drop; }
}
`

export class LinkFilters {
  #rules: readonly LinkRule[] = []
  /** Packets dropped by rules that were removed. */
  #droppedBefore = 0

  constructor() {
    run('nft', ['-f', '-'], `${bridgeTable([])}${blackHoles}`)
  }

  /** Replaces all rules. */
  set(rules: readonly LinkRule[]): void {
    const before = this.#rules
    this.#droppedBefore = this.droppedPackets()
    this.#rules = rules
    run('nft', ['-f', '-'], `delete table bridge ${bridge}\n${bridgeTable(rules)}`)
    for (const host of resettingHosts([...before, ...rules]))
      runOn(host, 'nft -f -', `flush ruleset\n${resetTable(rules.filter(({ to }) => to === host))}`)
    for (const rule of rules)
      if (rule.cut === 'black-hole' && !before.includes(rule)) swallowConnections(rule)
  }

  /** Packets dropped or answered with a reset so far. */
  droppedPackets(): number {
    const tables = [
      run('nft', ['-j', 'list', 'table', 'bridge', bridge]),
      ...resettingHosts(this.#rules).map((host) => runOn(host, 'nft -j list ruleset')),
    ]
    return tables.reduce((sum, table) => sum + packetsCountedIn(table), this.#droppedBefore)
  }
}

/** Drops packets from one host's port of the bridge to another's. While there are any rules, outside peers on this machine
 *  cannot connect, because they would carry gossip from one side to the other. */
function bridgeTable(rules: readonly LinkRule[]): string {
  const lines = rules
    .filter(({ cut }) => cut !== 'reset')
    .map(({ from, to, lossPercent }) => {
      const chance = lossPercent < 100 ? `numgen random mod 100 < ${lossPercent} ` : ''
      return `iifname "${portOf(from)}" oifname "${portOf(to)}" ${chance}counter drop`
    })
  const outsiders = (direction: 'sport' | 'dport') =>
    rules.length === 0 ? [] : [`ether type ip tcp ${direction} ${p2pPort} drop`]
  const chains = { forward: lines, input: outsiders('sport'), output: outsiders('dport') }
  const texts = Object.entries(chains).map(([hook, rows]) => chain(hook, rows))
  return `table bridge ${bridge} {\n${texts.join('')}}\n`
}

/** A bridge cannot reject what it forwards, so the receiving host does. It lets the other host's resets in. */
function resetTable(rules: readonly LinkRule[]): string {
  const lines = rules
    .filter(({ cut }) => cut === 'reset')
    .map(({ from }) => `ip saddr ${addressOf(from)} tcp flags & rst == 0 counter reject with tcp reset`)
  return `table ip resets {\n${chain('input', lines)}}\n`
}

function resettingHosts(rules: readonly LinkRule[]): number[] {
  return [...new Set(rules.filter(({ cut }) => cut === 'reset').map(({ to }) => to))]
}

function swallowConnections({ from, to }: LinkRule): void {
  const sockets = runOn(from, `ss -Htn state established dst ${addressOf(to)}`)
  const elements = [...sockets.matchAll(/([\d.]+):(\d+)\s+([\d.]+):(\d+)/g)].map((ends) =>
    ends.slice(1).join(' . '),
  )
  if (elements.length > 0) run('nft', ['-f', '-'], `add element bridge holes connections { ${elements} }\n`)
}

function chain(hook: string, rows: readonly string[]): string {
  return `chain ${hook} {\n${[`type filter hook ${hook} priority 0`, ...rows].join('\n')}\n}\n`
}

function runOn(host: number, line: string, input?: string): string {
  const [command, ...args] = onHost(host)
  return run(command, [...args, ...line.split(' ')], input)
}

function packetsCountedIn(json: string): number {
  const { nftables } = JSON.parse(json) as {
    nftables: { rule?: { expr: { counter?: { packets: number } }[] } }[]
  }
  const counters = nftables.flatMap(({ rule }) => rule?.expr ?? [])
  return counters.reduce((sum, { counter }) => sum + (counter?.packets ?? 0), 0)
}
