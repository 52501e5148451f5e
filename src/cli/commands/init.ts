// `diseq init`: makes the home of one node.
import type { Command } from 'commander'
import { type Flags, loadConfig } from '../../home/config.ts'
import { readGenesisFile } from '../../home/genesis.ts'
import { genesisTimeProblem } from '../../home/genesis-time.ts'
import { homePaths, makeHome } from '../../home/home.ts'
import { hasKeys, publicKeysOf } from '../../home/keys.ts'
import { readSentFile } from '../../home/sent-json.ts'
import { isThere } from '../../home/text.ts'
import { readCheckpoint } from '../../node/history/checkpoint.ts'
import { type CommonOptions, type Context, homeOption, newCommand } from '../command.ts'
import { addConfigFlags, flagsGiven } from '../config-flags.ts'
import { UsageError } from '../errors.ts'
import { commandFor } from '../own-command.ts'

interface Options extends CommonOptions {
  readonly home: string
  readonly genesis: string
  readonly checkpoint?: string
}

export function addInitCommand(program: Command, context: Context): void {
  const command = newCommand(program, 'init', 'make the home of one node, validator or not')
  command
    .addOption(homeOption())
    .requiredOption('--genesis <file>', 'the genesis of the network')
    .option('--checkpoint <file>', 'a block that you trust: take no other one at its height')
  addConfigFlags(command, [
    'http',
    'p2p',
    'announce',
    'bootstrap',
    'persistentPeers',
    'allowlist',
    'privatePeerIds',
    'permissioned',
    'pex',
    'maxPeers',
  ])
  command.action((options: Options) => initHome(options, flagsGiven(options), context))
}

function initHome(
  { home, genesis: file, checkpoint, json }: Options,
  flags: Flags,
  { terminal }: Context,
): void {
  if (!isThere(file)) throw new UsageError(`${file}: there is no such genesis file`)
  const genesis = readGenesisFile(file)
  // The config's own check reads the flags before they are written. Other options keep their defaults.
  const checked = loadConfig({ home, flags, env: {} })
  const config = Object.fromEntries(
    Object.keys(flags).map((key) => [key, checked[key as keyof typeof checked]]),
  )
  const trusted =
    checkpoint === undefined ? undefined : readCheckpoint(checkpoint, readSentFile(file, 'genesis'))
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
        `Made new keys in ${homePaths(home).keys}: none of the validators in this genesis has them, so this node will not vote. If you sent the record of keys that you have, run "diseq init" with their home.`,
      )
    if (checked.bootstrap.length + checked.persistentPeers.length === 0)
      terminal.note('It knows no peer yet: others must reach it, or name one with "bootstrap" in its config.')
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
  // Restored keys may belong to a validator that joined later, which only the chain shows.
  const otherRole = isNew
    ? 'follows the chain without voting'
    : 'is not a genesis validator; it votes if a change request adds or has added its keys'
  const role = validatorIndex === undefined ? otherRole : `is validator ${validatorIndex}`
  terminal.print(`Made ${home}: a node of "${genesis.chainId}" that ${role}.`)
  terminal.print(`The genesis hash is ${genesis.hash}: compare it with the other operators'.`)
  if (trusted !== undefined)
    terminal.print(`It takes no other block at height ${trusted.height} than ${trusted.blockId}.`)
  terminal.print(`Its peer id is ${peerId}; its options are in ${homePaths(home).config}.`)
  terminal.print(`Run it with: ${commandFor('start --home', home, terminal.env)}`)
  warn()
}
