// `diseq validators`: lists and changes the validator set. Each operator signs a change request on their own machine.
// Requests and signatures travel on the chain, under an id, or as files.
import { type Command, InvalidArgumentError } from 'commander'
import { Client } from '../../client/index.ts'
import { refusalOf } from '../../state/membership/current-set.ts'
import { incomingOf } from '../../state/membership/difference.ts'
import { requestFileOf, requestToJson, signatureToJson } from '../../state/membership/files.ts'
import type { ParameterSetting } from '../../state/membership/parameters.ts'
import { proposeChange, type PowerChange } from '../../state/membership/propose.ts'
import {
  type CommonOptions,
  type Context,
  folder,
  homeOption,
  integerOption,
  newCommand,
  nodeOption,
} from '../command.ts'
import { Failure, UsageError } from '../errors.ts'
import { formatText, table } from '../format.ts'
import { addHomeOfNode, askNodeOfHome } from '../home-node.ts'
import { addParameter } from '../parameter-option.ts'
import { retryWhileLagging } from '../lagging-node.ts'
import { unreadyHint } from '../unready-notes.ts'
import { approveChange, type SignOptions } from './validators/approve.ts'
import { powerMax, readIncoming, requireChosenPowers } from './validators/incoming-records.ts'
import { type ListOptions, listRequests } from './validators/list-requests.ts'
import {
  publishFiles,
  publishProposal,
  publishReadiness,
  signPublished,
  submitPublished,
} from './validators/on-chain.ts'
import { askOwnNode, chainContextOf, readRequest, requirePossible } from './validators/own-node.ts'
import { idIn, requireVotingKey } from './validators/published.ts'
import { reviewChange } from './validators/review.ts'
import { untilStarted } from './validators/starting-node.ts'
import { printReady, submitRequest } from './validators/submit-request.ts'

interface NodeOptions extends CommonOptions {
  readonly node: string
}
interface ProposeOptions extends NodeOptions {
  readonly add?: readonly string[]
  readonly remove?: readonly string[]
  readonly power?: readonly PowerChange[]
  readonly set?: readonly ParameterSetting[]
  readonly days: number
  readonly publish?: true
  readonly home?: string
  readonly yes?: true
}
interface SubmitOptions extends NodeOptions {
  readonly home?: string
  readonly without?: readonly string[]
}

const dayMs = 86_400_000

export function addValidatorsCommand(program: Command, context: Context): void {
  const validators = program.command('validators').description('list or change the validator set')
  addHomeOfNode(newCommand(validators, 'list', 'list the validators at the next height, or at a given one'))
    .addOption(nodeOption())
    .option(
      '--height <height>',
      'the height (default: the next one)',
      integerOption({ min: 1, max: Number.MAX_SAFE_INTEGER }),
    )
    .action((options: NodeOptions & { readonly height?: number }) => list(options, context))
  addHomeOfNode(
    newCommand(
      validators,
      'propose',
      'create a request to change the validator set or chain parameters, and print or publish it',
    ),
  )
    .addOption(nodeOption())
    .option(
      '--add <record...>',
      'records of incoming validators, from "diseq keys"; RECORD=2 sets voting power 2 instead of 1',
    )
    .option('--remove <validator...>', 'names or indexes of outgoing validators')
    .option('--power <validator=n...>', "set a validator's voting power, by name or index", addPower)
    .option(
      '--set <limit=n...>',
      'set a chain parameter, such as maxBlockBytes=3000000; eraBlocks=N enables eras, protocol=N upgrades the protocol',
      addParameter,
    )
    .option('--days <n>', 'how long the request remains valid', integerOption({ min: 1, max: 365 }), 7)
    .option('--publish', "sign the request with the home's key, publish it on the chain, and print its id")
    .option('--yes', 'with --publish: skip the confirmation prompts')
    .action((options: ProposeOptions) => propose(options, context))
  addHomeOfNode(
    newCommand(
      validators,
      'requests',
      'list the open change requests, their signers, and what they still need',
    ),
  )
    .argument('[id]', 'only this request')
    .addOption(nodeOption())
    .option('--export', 'print the request as a file, for an offline key')
    .action((id: string | undefined, options: ListOptions) => listRequests(id, options, context.terminal))
  addSigningCommands(validators, context)
}

function addSigningCommands(validators: Command, { terminal }: Context): void {
  const request = [
    '<request>',
    'the id of a published request, or a file from "diseq validators propose"',
  ] as const
  askNodeOfHome(
    newCommand(
      validators,
      'sign',
      'review a change request, and sign it: publish the signature for an id, or print it for a file',
    ),
  )
    .argument(...request)
    .addOption(homeOption())
    .addOption(nodeOption())
    .option('--yes', 'skip the confirmation prompts')
    .action((given: string, options: SignOptions) => {
      const id = idIn(given)
      return id === undefined ? signFile(given, options, terminal) : signPublished(id, options, terminal)
    })
  askNodeOfHome(
    newCommand(
      validators,
      'ready',
      "publish or print an incoming validator's signed confirmation that its node is in sync",
    ),
  )
    .argument(...request)
    .addOption(homeOption())
    .addOption(nodeOption())
    .action((given: string, options: SignOptions) => {
      const id = idIn(given)
      return id === undefined ? printReady(given, options, terminal) : publishReadiness(id, options, terminal)
    })
  addHomeOfNode(
    newCommand(
      validators,
      'publish',
      'publish signatures that were made as files, and submit the request if they complete it',
    ),
  )
    .argument(...request)
    .argument('<files...>', 'output of "sign" and "ready"; other JSON files are ignored')
    .addOption(nodeOption())
    .action((given: string, files: readonly string[], options: NodeOptions) =>
      publishFiles(given, files, options, terminal),
    )
  askNodeOfHome(
    newCommand(
      validators,
      'submit',
      'submit a change request with its signatures, and wait until it takes effect',
    ),
  )
    .argument(...request)
    .argument('[files...]', 'output of "sign" and "ready"; other JSON files are ignored')
    .addOption(homeOption().makeOptionMandatory(false))
    .addOption(nodeOption())
    .option(
      '--without <validator...>',
      'validators whose nodes not to wait for: they may halt at a protocol upgrade, not attest, or be unreachable from this node',
    )
    .action(async (file: string, others: readonly string[], options: SubmitOptions) => {
      const id = idIn(file)
      if (id === undefined) return await submitRequest({ file, others, options, terminal })
      const node = await untilStarted(options.node, options.home, terminal)
      await submitPublished(id, others, { ...options, node }, terminal)
    })
}

async function list(
  { node, height, json }: NodeOptions & { readonly height?: number },
  { terminal }: Context,
) {
  const client = new Client({ nodes: [node] })
  const reply = await client.validators(height === undefined ? {} : { height })
  const hint = reply === undefined || height === undefined ? await unreadyHint(node) : ''
  if (reply === undefined)
    throw new Failure(`${node}: the validator set at height ${height} is not known yet${hint}`)
  if (hint !== '') terminal.note(formatText(`This may not be the latest validator set${hint}.`))
  if (json) return terminal.print(JSON.stringify(reply))
  const { quorum, powerTotal, faultyMax, validators } = reply
  const rows = validators.map(({ index, name, power, signing }): [string, string] => {
    const state =
      power === 0 ? 'has left' : `power ${power}${signing === undefined ? '' : `, ${signing.reason}`}`
    return [`${index}  ${formatText(name)}`, state]
  })
  terminal.print(table(rows))
  terminal.print(`Quorum: ${quorum} of ${powerTotal} voting power; tolerates ${faultyMax} faulty.`)
  // The fault tolerance above includes validators that have already failed, so show the current health too.
  if (
    validators.some(
      ({ power, signing }) => power > 0 && signing?.isSigning === false && signing.code !== 'unknown',
    )
  ) {
    const { health } = await client.status()
    terminal.note(`Health: ${formatText(health.sentence)}`)
  }
}

async function propose(options: ProposeOptions, { terminal }: Context) {
  const { node, add = [], remove = [], power = [], set: parameters = [], days, yes } = options
  if (add.length + remove.length + power.length + parameters.length === 0)
    throw new UsageError('one of --add, --remove, --power or --set is required')
  const home = options.publish && signingHome(options, terminal)
  const records = add.map(readIncoming)
  const added = records.map(({ validator }) => validator)
  const own = await retryWhileLagging(node, terminal, () => askOwnNode(node))
  const powers = [...remove.map((who) => ({ who, power: 0 })), ...power]
  const until = chainContextOf(own).time + days * dayMs
  const request = proposeChange({ set: own.set, added, powers, parameters, until })
  requireChosenPowers(records, own.set.validators, request.validators)
  const file = requestFileOf(own.genesis.hash, request)
  if (home !== undefined) {
    requirePossible('the request', file, own)
    return await publishProposal(file, own, { node, home, yes, json: options.json }, terminal)
  }
  // The request may be signed at other nodes, so this node's own release and pool do not matter yet.
  const refusal = refusalOf(file, own)
  if (refusal !== undefined) throw new Failure(`the request: ${refusal}`)
  await reviewChange(file, own, terminal)
  terminal.print(requestToJson(file))
  const incoming =
    incomingOf(own.set, request).length > 0
      ? '; incoming validators run "diseq validators ready", unless they submit it themselves'
      : ''
  terminal.note(`Each operator runs "diseq validators sign" on this file${incoming}.`)
}

function signingHome({ home }: ProposeOptions, { env }: Context['terminal']): string {
  const found = home ?? (env.DISEQ_HOME ? folder(env.DISEQ_HOME) : undefined)
  if (found === undefined)
    throw new UsageError("--publish signs the request, so it requires a validator's --home")
  requireVotingKey(found)
  return found
}

async function signFile(path: string, options: SignOptions, terminal: Context['terminal']): Promise<void> {
  const file = readRequest(path)
  const own = await retryWhileLagging(options.node, terminal, async () => {
    const asked = await askOwnNode(options.node)
    requirePossible(path, file, asked)
    return asked
  })
  terminal.print(signatureToJson(await approveChange(file, own, options, terminal)))
}

function addPower(text: string, before: readonly PowerChange[] | undefined): readonly PowerChange[] {
  const [, who = '', power = ''] = /^(.+)=\s*(\d+)\s*$/s.exec(text) ?? []
  if (who === '' || Number(power) > powerMax)
    throw new InvalidArgumentError('Expected a validator and its voting power, such as anna=2.')
  return [...(before ?? []), { who, power: Number(power) }]
}
