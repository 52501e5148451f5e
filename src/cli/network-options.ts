// The options of `testnet` and `devnet`.
import type { Command } from 'commander'
import type { TestnetOptions } from '../state/home/testnet.ts'
import { defaultProtocol, protocolNumber } from '../state/membership/parameters.ts'
import { type CommonOptions, deltaOption, faultModelOption, integerOption } from './command.ts'

export interface NetworkFlags extends CommonOptions, Partial<TestnetOptions> {
  readonly output: string
}

const port = integerOption({ min: 1, max: 65_535 })

/** The flags have no defaults, because `devnet` must distinguish explicit options from omitted ones. */
export function addNetworkFlags(command: Command): void {
  command
    .option('--chain <name>', 'chain id (default: local)')
    .option(
      '--validators <n>',
      'number of nodes, all of them validators (default: 4)',
      integerOption({ min: 1, max: 256 }),
    )
    .option('--base-http-port <port>', "the first node's HTTP port (default: 8080)", port)
    .option('--base-p2p-port <port>', "the first node's peer-to-peer port (default: 9080)", port)
    .addOption(faultModelOption())
    .addOption(deltaOption())
    .option(
      '--protocol <n>',
      `protocol version; 4 adds span proofs (default: ${defaultProtocol})`,
      integerOption({ min: defaultProtocol, max: protocolNumber }),
    )
}

/** Only the options that the user passed. */
export function networkOptionsOf(flags: NetworkFlags): Partial<TestnetOptions> {
  const { chain, validators, baseHttpPort, baseP2pPort, faultModel, deltaMs, protocol, hosts } = flags
  const all = { chain, validators, baseHttpPort, baseP2pPort, faultModel, deltaMs, protocol, hosts }
  return Object.fromEntries(Object.entries(all).filter(([, value]) => value !== undefined))
}
