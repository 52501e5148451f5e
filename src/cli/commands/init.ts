// `diseq init`: initializes a node's home directory.
import type { Command } from 'commander'
import { checkFaultModel, type Flags, loadConfig } from '../../state/home/config.ts'
import { readGenesisFile } from '../../state/home/genesis.ts'
import { genesisTimeProblem } from '../../state/home/genesis-time.ts'
import { homePaths, makeHome } from '../../state/home/home.ts'
import { hasKeys, peerIdOfHome, publicKeysOf } from '../../state/home/keys.ts'
import { readSentFile } from '../../state/home/sent-json.ts'
import { isThere } from '../../state/home/text.ts'
import { validatorAddressOf } from '../../state/home/validator-hosts.ts'
import { readCheckpoint } from '../../state/home/checkpoint.ts'
import { type CommonOptions, type Context, homeOption, newCommand } from '../command.ts'
import { addConfigFlags, flagsGiven } from '../config-flags.ts'
import { UsageError } from '../errors.ts'
import { commandFor } from '../own-command.ts'

interface Options extends CommonOptions {
  readonly home: string
  readonly genesis: string
  readonly checkpoint?: string
  readonly hosts?: readonly string[]
}

export function addInitCommand(program: Command, context: Context): void {
  const command = newCommand(program, 'init', 'initialize the home directory of a validator or follower')
  command
    .addOption(homeOption())
    .requiredOption('--genesis <file>', "the network's genesis file")
    .option('--checkpoint <file>', 'a trusted checkpoint: reject any other block at its height')
    .option(
      '--hosts <name=host...>',
      "validators' hosts, as bootstrap peers; the port defaults to 9080. Later validators need --checkpoint",
    )
  addConfigFlags(command, [
    'http',
    'p2p',
    'announce',
    'bootstrap',
    'persistentPeers',
    'allowlist',
    'privatePeerIds',
    'closed',
    'permissioned',
    'accountsFile',
    'pex',
    'maxPeers',
    'attest',
    'blockIntervalMs',
  ])
  command.action((options: Options) => initHome(options, flagsGiven(options), context))
}

function initHome(
  { home, genesis: file, checkpoint, hosts = [], json }: Options,
  given: Flags,
  { terminal }: Context,
): void {
  if (!isThere(file)) throw new UsageError(`${file}: genesis file not found`)
  const genesis = readGenesisFile(file)
  const own = hasKeys(home) ? peerIdOfHome(home) : undefined
  const trusted =
    checkpoint === undefined ? undefined : readCheckpoint(checkpoint, readSentFile(file, 'genesis'))
  const named = hosts.map((host) => validatorAddressOf(host, trusted?.set ?? genesis))
  const others = named.filter((address) => !address.endsWith(`/${own}`))
  const flags =
    others.length === 0 ? given : { ...given, bootstrap: [given.bootstrap ?? [], others].flat().join() }
  // Validate the flags with the config loader before writing them. Other options keep their defaults.
  const checked = loadConfig({ home, flags, env: {} })
  checkFaultModel(checked, genesis.faultModel)
  const config = Object.fromEntries(
    Object.keys(flags).map((key) => [key, checked[key as keyof typeof checked]]),
  )
  const isNew = !hasKeys(home)
  const { keys, validatorIndex } = makeHome({
    home,
    genesis,
    config,
    checkpoint: checkpoint === undefined ? undefined : readSentFile(checkpoint, 'checkpoint'),
  })
  const { peerId } = publicKeysOf(keys)
  const problem = genesisTimeProblem(genesis, { nowMs: Date.now(), isUnused: false })
  const warn = () => {
    if (problem !== undefined) terminal.note(`Warning: ${problem.reason}.`)
    if (validatorIndex === undefined && isNew)
      terminal.note(
        `Generated new keys in ${homePaths(home).keys}. They do not belong to a validator in this genesis file, so this node will not vote. If you already submitted a validator record, run "diseq init" on the home that has its keys.`,
      )
    if (checked.bootstrap.length + checked.persistentPeers.length === 0)
      terminal.note(
        'No bootstrap peers are configured: set "bootstrap" in the config, or have other nodes connect to this one.',
      )
  }

  if (json) {
    terminal.print(
      JSON.stringify({
        home,
        chainId: genesis.chainId,
        genesisHash: genesis.hash,
        peerId,
        validatorIndex: validatorIndex ?? null,
      }),
    )
    warn()
    return
  }
  const role = validatorIndex !== undefined ? `validator ${validatorIndex}` : isNew ? 'a follower' : 'a node'
  terminal.print(`Initialized ${home} as ${role} of "${genesis.chainId}".`)
  // Restored keys may belong to a validator that joined after genesis, which only the chain can show.
  if (validatorIndex === undefined && !isNew)
    terminal.print('It is not a genesis validator; it votes if a change request adds or has added its keys.')
  terminal.print(`Genesis hash: ${genesis.hash} (compare it with the other operators').`)
  if (trusted !== undefined)
    terminal.print(`It will accept only block ${trusted.blockId} at height ${trusted.height}.`)
  terminal.print(`Peer id: ${peerId}. Configuration: ${homePaths(home).config}.`)
  const { closed, permissioned } = loadConfig({ home, env: {} })
  if (permissioned === 'off')
    terminal.print('This node is open: any peer that reaches it can connect and read.')
  else if (closed === 'on') {
    terminal.print('This node is closed: it admits only validators, listed peers and clients with a token.')
    if (validatorIndex === undefined)
      terminal.print(`Unless it is a validator, a validator's operator must put ${peerId} on the allowlist.`)
    terminal.print(
      `Create a token with: ${commandFor('accounts add NAME --of self --home', home, terminal.env)}`,
    )
  }
  terminal.print(`Start it with: ${commandFor('start --home', home, terminal.env)}`)
  warn()
}
