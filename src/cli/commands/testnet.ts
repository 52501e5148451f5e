// `diseq testnet`: creates a genesis file and a home for each node, to be started individually or with `devnet`.
import type { Command } from 'commander'
import { formatHostPort, loadConfig } from '../../state/home/config.ts'
import { defaultTestnetOptions, makeTestnet } from '../../state/home/testnet.ts'
import { type Context, newCommand } from '../command.ts'
import { addConfigFlags, flagsGiven } from '../config-flags.ts'
import { plural } from '../format.ts'
import { addNetworkFlags, type NetworkFlags, networkOptionsOf } from '../network-options.ts'
import { commandFor } from '../own-command.ts'

interface Flags extends NetworkFlags {
  readonly bootstrap?: readonly string[]
}

export function addTestnetCommand(program: Command, context: Context): void {
  const command = newCommand(
    program,
    'testnet',
    'create a genesis file and a home for each node of a test network',
  )
  command.requiredOption('--output <dir>', 'directory to create')
  addNetworkFlags(command)
  addConfigFlags(command, ['permissioned'])
  command
    .option(
      '--hosts <name...>',
      'one host per node; all nodes then use the base ports, and listen for peers on all interfaces',
    )
    .option(
      '--bootstrap <multiaddr...>',
      'bootstrap peers, with their peer ids (default: two of the other nodes)',
    )
    .action((flags: Flags) => printTestnet(flags, context))
}

function printTestnet(flags: Flags, { terminal }: Context): void {
  const wanted = flagsGiven(flags)
  const { bootstrap, permissioned } = loadConfig({ home: flags.output, flags: wanted, env: {} })
  const given = {
    ...(wanted.bootstrap === undefined ? {} : { bootstrap }),
    ...(wanted.permissioned === undefined ? {} : { permissioned }),
  }
  const options = { ...defaultTestnetOptions, ...networkOptionsOf(flags), ...given }
  const { genesis, nodes } = makeTestnet(flags.output, options, Date.now())
  if (flags.json) {
    const listed = nodes.map(({ name, home, http }) => ({ name, home, http: formatHostPort(http) }))
    terminal.print(
      JSON.stringify({
        output: flags.output,
        chainId: genesis.chainId,
        genesisHash: genesis.hash,
        nodes: listed,
      }),
    )
    return
  }
  terminal.print(`Created ${plural(nodes.length, 'node')} of "${genesis.chainId}" in ${flags.output}.`)
  terminal.print(`Genesis hash: ${genesis.hash}`)
  for (const { home, http } of nodes)
    terminal.print(`  ${commandFor('start --home', home, terminal.env)}   # http://${formatHostPort(http)}`)
  if (options.hosts === undefined)
    terminal.print(`Start all nodes: ${commandFor('devnet --output', flags.output, terminal.env)}`)
}
