// `diseq status`: shows the network's health and a node's status.
import type { Command } from 'commander'
import { Client, type NodeStatus, type ValidatorReply } from '../../client/index.ts'
import type { AccessView } from '../../node/process/api/access-view.ts'
import { durationOf } from '../../util/duration-text.ts'
import { atCurrentRate, blockRateText, diskText, historyText } from '../../util/rate-text.ts'
import { verdictOf } from '../../util/verdict.ts'
import { type CommonOptions, type Context, newCommand, nodeOption } from '../command.ts'
import { exitCodes, Failure } from '../errors.ts'
import { formatBytes, formatText, formatTime, plural, table } from '../format.ts'
import { addHomeOfNode } from '../home-node.ts'
import { optionalDetails } from '../node-routes.ts'
import { successorText } from '../owners.ts'

interface Options extends CommonOptions {
  readonly node: string
  readonly check?: true
  readonly failOnAlarm?: true
}
interface Details {
  readonly successors?: AccessView['successors']
  readonly peers?: readonly unknown[]
  readonly refused?: readonly { readonly peerId: string; readonly host: string; readonly time: number }[]
  readonly p2pAddresses?: readonly string[]
  readonly validators?: readonly Pick<ValidatorReply, 'name' | 'power' | 'version'>[]
}
type Row = readonly [string, string]

/** A running node responds within milliseconds, so a hung node can be reported quickly. */
const timeoutMs = 10_000
const refusedShown = 3
const requestsShown = 3

export function addStatusCommand(program: Command, context: Context): void {
  addHomeOfNode(newCommand(program, 'status', 'show the health of the network and the status of a node'))
    .addOption(nodeOption())
    .option('--check', 'exit with 1 if the chain is halted or the node is not ready')
    .option('--fail-on-alarm', 'like --check, and also exit with 1 if any alarm is raised')
    .action((options: Options) => printStatus(options, context))
}

async function printStatus({ node, json, check, failOnAlarm }: Options, context: Context): Promise<void> {
  const { terminal } = context
  const status = await new Client({ nodes: [node], timeoutMs }).status()
  const isDown = !status.isReady || status.health.state === 'halted'
  if (((check || failOnAlarm) && isDown) || (failOnAlarm && (await hasAlarm(node, status))))
    context.exitCode = exitCodes.failed
  if (json) {
    terminal.print(JSON.stringify(status))
    return
  }
  for (const line of headlinesOf(status)) terminal.print(line)
  const [operator, set, { successors = [] }] = await Promise.all([
    optionalDetails<Details>(node, '/v1/operator'),
    optionalDetails<Details>(node, '/v1/validators'),
    optionalDetails<Details>(node, '/v1/operator/access'),
  ])
  terminal.print(table(rowsOf(status, { ...operator, ...set, successors })))
}

/** @throws Failure if the node hides its alarms, which must not pass for having none. */
async function hasAlarm(node: string, { alarms }: NodeStatus): Promise<boolean> {
  if (alarms.length > 0) return true
  // This route needs the same right as the alarms.
  if ((await optionalDetails<Details>(node, '/v1/peers')).peers !== undefined) return false
  throw new Failure(
    `${node}: cannot read the alarms; use the token of an account that may read everything, or has --monitor`,
  )
}

/** The verdict, then each alarm with its remedy. */
export function headlinesOf({ health, alarms, signing, validator }: NodeStatus): readonly string[] {
  const causeOf = (problem: string) => {
    if (validator !== null && problem === signing.reason) return 'see "voting key" below'
    return health.state !== 'well' && health.sentence.includes(problem) ? 'see above' : problem
  }
  const problems = alarms.map(
    ({ name, problem, remedy }) =>
      `${formatText(`${name}: ${causeOf(problem)}`)}\n  Action: ${formatText(remedy)}`,
  )
  return [formatText(verdictOf(health, alarms).sentence), ...problems, '']
}

/** Human-readable labels and values. */
export function rowsOf(status: NodeStatus, details: Details = {}): Row[] {
  const { refused = [], p2pAddresses = [], validators = [], successors = [] } = details
  const { validator, signing, membership, warnings, finalHeight, synchrony } = status
  const { memory } = status
  const role = validator === null ? 'follower (non-voting)' : `validator ${validator}`
  // Each cause appears once, and an alarm comes with its action.
  const isNew = (cause: string) => !status.alarms.some(({ problem }) => problem === cause)
  const { reason = 'starting' } = status
  const ready = status.isReady ? 'ready' : `not ready${isNew(reason) ? `: ${reason}` : ''}`
  const blockTime = finalHeight === 0 ? 'no blocks yet' : formatTime(status.finalBlockTime)
  return [
    ['node', `${role}, version ${status.version}, ${ready}`],
    ...rowIf(validator !== null, 'voting key', signing.reason),
    ...rowIf(membership !== undefined, 'membership', membership?.reason),
    ...(status.retiredKeys ?? []).map(
      ({ name, reason }): Row => ['retired key', formatText(`${name}: ${reason}`)],
    ),
    ...requestRows(status),
    ...successors.map((each): Row => ['successor', formatText(successorText(each))]),
    ...warnings
      .filter(({ reason }) => isNew(reason))
      .map(({ reason }): Row => ['warning', formatText(reason)]),
    ...(synchrony === undefined ? [] : [['delays', delaysText(synchrony)] as const]),
    ['final height', `${finalHeight} (${blockTime})`],
    ...growthRows(status),
    ['next height', `${status.height}, view ${status.view}`],
    ['pool', `${status.pool.messageCount} messages, ${formatBytes(status.pool.sizeBytes)}`],
    ...rowIf(
      memory !== undefined,
      'memory',
      memory && `${formatBytes(memory.usedBytes)} of ${formatBytes(memory.limitBytes)}`,
    ),
    ['peers', String(status.peerCount)],
    ...rowIf(status.guards?.closed === true, 'guards', 'closed'),
    ...(status.allows === undefined ? [] : [['allows', allowsText(status.allows)] as const]),
    ...refused
      .slice(0, refusedShown)
      .map(({ peerId, host, time }): Row => ['refused', `${peerId} from ${host}, ${formatTime(time)}`]),
    ['chain', status.chainId],
    ['rules', rulesText(status)],
    ...rowIf(
      validators.some(({ version }) => version !== undefined),
      'versions',
      versionsText(validators),
    ),
    ['genesis', status.genesisHash],
    ['final block', status.finalBlockId],
    ['state root', status.stateRoot],
    ['peer id', status.peerId],
    ...p2pAddresses.map((address): Row => ['address', address]),
  ]
}

function requestRows({ changeRequests = [] }: NodeStatus): Row[] {
  const rows = changeRequests.slice(0, requestsShown).map(({ id, summary, signedBy, action }): Row => {
    const signers = signedBy === undefined ? '' : ` (signed by ${signedBy})`
    return ['request', formatText(`${summary}; awaits ${commandsOf(action, id)}${signers}`)]
  })
  const moreCount = changeRequests.length - rows.length
  return [...rows, ...rowIf(moreCount > 0, 'request', `${moreCount} more; see "diseq validators requests"`)]
}

function commandsOf(action: string, id: string): string {
  return action === 'switch-keys'
    ? `"diseq keys --rotate --finish" on the stopped node, and after its start ${commandsOf('submit', id)}`
    : `"diseq validators ${action} ${id}"`
}

function growthRows(status: NodeStatus): Row[] {
  const { firstHeight, firstBlockTime, blocksPerDay, history, eraBlocks, disk } = status
  const date = firstBlockTime === undefined ? '' : ` (${formatTime(firstBlockTime)})`
  const earlier = firstHeight === 1 ? '' : '; earlier blocks are not stored on this node'
  const rows: Row[] = []
  if (date !== '' || earlier !== '') rows.push(['first block', `${firstHeight}${date}${earlier}`])
  if (history !== undefined) rows.push(['history', historyText(history, eraBlocks)])
  if (blocksPerDay) rows.push(['block rate', blockRateText(blocksPerDay)])
  if (disk !== undefined) rows.push(['disk', diskText(disk, formatBytes)])
  if (status.backup !== undefined) rows.push(['backup', backupText(status.backup)])
  return rows
}

function backupText({ time, ageMs, note }: NonNullable<NodeStatus['backup']>): string {
  return time === null
    ? 'none has reached the repository yet'
    : `${durationOf(ageMs)} ago (${formatTime(time)})${note === undefined ? '' : `; ${formatText(note)}`}`
}

function rowIf(isShown: boolean, label: string, value = ''): readonly Row[] {
  return isShown ? [[label, value]] : []
}

/** The validators by the release that they run. */
function versionsText(validators: NonNullable<Details['validators']>): string {
  const active = validators.filter(({ power }) => power > 0)
  const byVersion = Map.groupBy(active, ({ version }) =>
    version === null ? 'unknown' : (version ?? 'not connected'),
  )
  return [...byVersion]
    .map(([version, group]) => `${version}: ${group.map(({ name }) => formatText(name)).join(', ')}`)
    .join('; ')
}

function allowsText({ validators, listedPeers }: NonNullable<NodeStatus['allows']>): string {
  return `${plural(validators, 'validator')} and ${plural(listedPeers, 'listed peer')}`
}

function rulesText({ faultModel, rules, eraBlocks, blocksPerDay }: NodeStatus): string {
  const eras =
    eraBlocks === 0 ? 'no eras' : `eras of ${eraBlocks} blocks${atCurrentRate(eraBlocks, blocksPerDay)}`
  return `protocol ${rules}, fault model ${faultModel}, ${eras}`
}

function delaysText(delays: NonNullable<NodeStatus['synchrony']>): string {
  const { deltaMs, longestDelayMs, longestPauseMs, reachedPower, timesAway } = delays
  const away = timesAway === 0 ? '' : `; paused voting ${timesAway === 1 ? 'once' : `${timesAway} times`}`
  return `max round trip to a validator ${longestDelayMs} ms (bound ${deltaMs} ms); reachable voting power ${reachedPower}; longest local pause ${longestPauseMs} ms${away}`
}
