// `diseq genesis`: creates a genesis file from the operators' validator records.
import type { Command } from 'commander'
import { closedSuffix, isClosedChain } from '../../state/home/closed.ts'
import { genesisToJson, makeGenesis, maxChainIdBytes } from '../../state/home/genesis.ts'
import { readSentFile } from '../../state/home/sent-json.ts'
import { genesisNotes } from '../../state/membership/genesis-notes.ts'
import { genesisParameters, type ParameterSetting } from '../../state/membership/parameters.ts'
import type { FaultModel } from '../../core/types/index.ts'
import { type CommonOptions, type Context, deltaOption, faultModelOption, newCommand } from '../command.ts'
import { UsageError } from '../errors.ts'
import { plural } from '../format.ts'
import { addParameter } from '../parameter-option.ts'

interface Options extends CommonOptions {
  readonly chain: string
  readonly validator: readonly string[]
  readonly closed?: true
  readonly faultModel: FaultModel
  readonly deltaMs?: number
  readonly set?: readonly ParameterSetting[]
}

export function addGenesisCommand(program: Command, context: Context): void {
  newCommand(program, 'genesis', 'create a genesis file from validator records, and print it')
    .requiredOption('--chain <name>', 'chain id: 1 to 32 characters from a-z, 0-9 and -')
    .requiredOption('--validator <file...>', 'validator records from "diseq keys", in validator order')
    .option(
      '--closed',
      `close every node to outsiders, including those that join later; appends ${closedSuffix} to the chain id`,
    )
    .addOption(faultModelOption().default('byzantine'))
    .addOption(deltaOption())
    .option(
      '--set <name=n...>',
      'set a limit, such as maxBlockBytes=3000000; eraBlocks=N enables eras; protocol=4 enables namespace summaries',
      addParameter,
    )
    .action((options: Options) => printGenesis(options, context))
}

function printGenesis(
  { chain: name, closed, validator, faultModel, deltaMs, set = [] }: Options,
  { terminal }: Context,
): void {
  const chain = closed && !isClosedChain(name) ? `${name}${closedSuffix}` : name
  if (chain !== name && (name === '' || chain.length > maxChainIdBytes))
    throw new UsageError(
      `--chain: with --closed, expected 1 to ${maxChainIdBytes - closedSuffix.length} characters`,
    )
  const records = validator.map((source) => ({ source, text: readSentFile(source, 'validator-record') }))
  const genesis = makeGenesis({
    chainId: chain,
    records,
    faultModel,
    time: Date.now(),
    ...genesisParameters(set),
    ...(deltaMs === undefined ? {} : { deltaMs }),
  })
  terminal.print(genesisToJson(genesis).trimEnd())
  terminal.note(
    `Created the genesis file of "${chain}" with ${plural(records.length, 'validator')}. Genesis hash: ${genesis.hash}`,
  )
  for (const line of genesisNotes(genesis)) terminal.note(line)
  terminal.note(
    'Every operator needs this exact file: compare the hash, then run "diseq init --genesis FILE".',
  )
}
