// `diseq devnet` (`npm start`): creates a local network if necessary, and runs it until Ctrl-C.
import { relative } from 'node:path'
import { type Command, Option } from 'commander'
import { type BlockReply, type SenderTrust, verifySignedMessage } from '../../client/index.ts'
import { withoutRequestHeader } from '../../client/consumer/content.ts'
import { checkFaultModel, formatHostPort, loadConfig } from '../../state/home/config.ts'
import { homePaths } from '../../state/home/home.ts'
import { senderTrustOf } from '../../state/home/senders.ts'
import {
  checkAgreement,
  defaultTestnetOptions,
  makeTestnet,
  onPorts,
  portsOf,
  readTestnet,
  type Testnet,
} from '../../state/home/testnet.ts'
import { type Context, integerOption, newCommand } from '../command.ts'
import { addConfigFlags, environmentOf, flagsGiven, sharedKeys } from '../config-flags.ts'
import { takeTokenOfHome } from '../credentials.ts'
import { Failure, UsageError } from '../errors.ts'
import { formatClock, formatData, plural } from '../format.ts'
import { addNetworkFlags, type NetworkFlags, networkOptionsOf } from '../network-options.ts'
import { ownCommand } from '../own-command.ts'
import type { Terminal } from '../terminal.ts'
import { untilAllAnswer, watchBlocks } from './devnet/block-watch.ts'
import { ChildNodes } from './devnet/child-nodes.ts'
import { blobPortsOf, requireFreePorts } from './devnet/free-ports.ts'
import { runTemporary } from './devnet/run-temporary.ts'

interface DevnetFlags extends NetworkFlags {
  readonly baseBlobPort?: number
  readonly temporary?: boolean
}

export function addDevnetCommand(program: Command, context: Context): void {
  const command = newCommand(program, 'devnet', 'run a local network, creating it on the first start')
  command.option('--output <dir>', "the network's directory", './.diseq')
  command.option(
    '--base-blob-port <port>',
    "the first node's blob API port (default: 26658, or another if that is in use)",
    integerOption({ min: 1, max: 65_535 }),
  )
  command.addOption(
    new Option(
      '--temporary',
      'for tests: run one validator, or --validators, on free ports; print one line of JSON when ready; delete everything at the end',
    ).conflicts(['output', 'baseHttpPort', 'baseP2pPort', 'baseBlobPort']),
  )
  addNetworkFlags(command)
  addConfigFlags(command, sharedKeys)
  command.action((flags: DevnetFlags) =>
    flags.temporary === true ? runTemporary(flags, context.terminal) : runDevnet(flags, context),
  )
}

async function runDevnet(flags: DevnetFlags, { terminal }: Context): Promise<void> {
  const isJson = flags.json === true
  const { signal, forced } = terminal.untilStopped()
  const nodeFlags = flagsGiven(flags)
  // Validate the options before creating anything, so that the user gets one error instead of one per node.
  const config = loadConfig({ home: flags.output, flags: nodeFlags, env: {} })
  if (flags.faultModel !== undefined) checkFaultModel(config, flags.faultModel)
  const made = await withBlobApis(await openNetwork(flags, terminal), flags.baseBlobPort)
  const network = withPagesOfEachOther(made, { flags: nodeFlags, env: terminal.env })
  const stopping = new AbortController()
  const allEnded = Promise.withResolvers<'all ended'>()
  const children = new ChildNodes({
    onProblem: (node, line) => terminal.note(`${node.name} | ${line}`),
    onEnd: (node, how) => {
      const { length } = network.nodes
      terminal.note(
        `${node.name} exited (${how}); ${children.count} of ${length} nodes running. Log: ${homePaths(node.home).log}`,
      )
      if (children.count === 0) allEnded.resolve('all ended')
    },
  })
  children.start(network.nodes, { ...terminal.env, ...environmentOf(nodeFlags) })

  const watched = watchNetwork(network, children, { isJson, terminal, signal: stopping.signal })
  try {
    const cause = await Promise.race([signal, allEnded.promise, watched])
    if (cause === 'all ended') throw new Failure(`${flags.output}: all nodes exited; see the errors above`)
  } finally {
    stopping.abort()
    // Let the watcher report the last final blocks, unless a second signal forces the shutdown.
    await Promise.race([watched.catch(() => undefined), forced])
    if (children.count > 0) await stopNodes(children, forced, terminal)
    terminal.endSoon?.()
  }
  terminal.note(`Stopped. Data is kept in ${flags.output}; the next start resumes the chain.`)
}

async function stopNodes(children: ChildNodes, forced: Promise<void>, terminal: Terminal): Promise<void> {
  terminal.note(`Stopping ${plural(children.count, 'node')} …`)
  void forced.then(() => children.kill())
  const late = await children.stop()
  for (const { name } of late)
    terminal.note(`${name} did not stop in time and was killed; it will recover on its next start.`)
}

/** Opens the network in the directory, creating it if necessary, and checks that its ports are free. Port flags apply
 *  to this run, and persist only for a new network. @throws HomeError 'contradiction' if the options conflict with the
 *  existing network; Failure if a port is in use, before anything is created. */
async function openNetwork(flags: NetworkFlags, terminal: Terminal): Promise<Testnet> {
  const wanted = networkOptionsOf(flags)
  const existing = readTestnet(flags.output)
  if (existing === undefined) {
    const options = { ...defaultTestnetOptions, ...wanted }
    await requireFreePorts(portsOf(options), '127.0.0.1')
    terminal.note(`Creating a network in ${flags.output} …`)
    return makeTestnet(flags.output, options, Date.now())
  }
  const { baseHttpPort, baseP2pPort, ...others } = wanted
  checkAgreement(flags.output, { protocol: existing.genesis.protocol ?? 1, ...existing.options }, others)
  if (existing.options.hosts !== undefined) {
    throw new UsageError(
      `${flags.output}: created for multiple hosts; run "diseq start" on each, or use another --output`,
    )
  }
  const made = existing.options
  const ports = {
    baseHttpPort: baseHttpPort ?? made.baseHttpPort,
    baseP2pPort: baseP2pPort ?? made.baseP2pPort,
  }
  const isAsMade = ports.baseHttpPort === made.baseHttpPort && ports.baseP2pPort === made.baseP2pPort
  const network = isAsMade ? existing : onPorts(existing, ports)
  await requireFreePorts(portsOf(network.options), '127.0.0.1')
  const { baseHttpPort: usual } = defaultTestnetOptions
  if (baseHttpPort === undefined && made.baseHttpPort !== usual) {
    terminal.note(
      `This network was created with HTTP ports from ${made.baseHttpPort}; pass --base-http-port ${usual} to use the default ports for this run.`,
    )
  }
  return network
}

/** Enables the blob API on each node. */
async function withBlobApis(network: Testnet, basePort: number | undefined): Promise<Testnet> {
  const { nodes } = network
  const host = '127.0.0.1'
  const httpPorts = nodes.map(({ http }) => http.port)
  const given = nodes.map((_, at) => (basePort ?? 0) + at)
  if (basePort !== undefined) await requireFreePorts(given, host)
  const ports = basePort === undefined ? await blobPortsOf(httpPorts, host) : given
  return {
    ...network,
    nodes: nodes.map((node, at) => ({ ...node, flags: { ...node.flags, blobApi: `${host}:${ports[at]}` } })),
  }
}

/** Allows cross-origin requests between the nodes' explorers, so that an explorer can compare two chains. Nodes with an
 *  explicit `corsOrigins` keep it. */
function withPagesOfEachOther(
  network: Testnet,
  given: Omit<Parameters<typeof loadConfig>[0], 'home'>,
): Testnet {
  const origins = network.nodes.flatMap(({ http: { port } }) => [
    `http://127.0.0.1:${port}`,
    `http://localhost:${port}`,
  ])
  const nodes = network.nodes.map((node) => {
    const { corsOrigins } = loadConfig({ ...given, home: node.home })
    return corsOrigins.length > 0
      ? node
      : { ...node, flags: { ...node.flags, corsOrigins: origins.join(',') } }
  })
  return { ...network, nodes }
}

async function watchNetwork(
  network: Testnet,
  children: ChildNodes,
  { isJson, terminal, signal }: { isJson: boolean; terminal: Terminal; signal: AbortSignal },
): Promise<void> {
  const addresses = network.nodes.map((node) => `http://${formatHostPort(node.http)}`)
  const running = () =>
    children.nodes.map(({ home, http }) => {
      const url = `http://${formatHostPort(http)}`
      // A node may get accounts at any time.
      takeTokenOfHome(home, url)
      return url
    })
  const height = await untilAllAnswer(() => (children.haveStarted ? running() : []), signal)
  if (height === undefined) return
  if (isJson)
    terminal.print(
      JSON.stringify({ event: 'ready', height, nodes: addresses, blobApis: blobApisOf(network) }),
    )
  else for (const line of greeting(network, addresses, height)) terminal.print(line)

  const trust = senderTrustOf(network.genesis.hash)
  await watchBlocks(height, {
    nodes: running,
    onBlock: (block) => {
      if (block.messages.length > 0) terminal.print(isJson ? blockJson(block) : blockLine(block, trust))
    },
    signal,
  })
}

function blobApisOf({ nodes }: Testnet): string[] {
  return nodes.map(({ flags }) => `http://${String(flags?.blobApi)}`)
}

function greeting(network: Testnet, addresses: readonly string[], height: number): string[] {
  const { options, genesis, nodes } = network
  const [first = ''] = addresses
  const folder = relative('.', nodes[0]?.home ?? '.').replace(/[\\/]?node0$/, '')
  const state = height === 0 ? 'a new chain' : `resuming after block ${height}`
  const node = first === 'http://127.0.0.1:8080' ? '' : ` --node ${first}`
  return [
    '',
    `${plural(nodes.length, 'validator')} of "${genesis.chainId}" (${options.faultModel}) in ${folder || '.'}, ${state}:`,
    ...addresses.map((address, index) => `  node${index}  ${address}`),
    '',
    `Explorer  ${first}/`,
    `Try this  ${ownCommand()} send --wait${node} "hello"`,
    `or        curl ${first}/v1/messages -H 'content-type: application/json' -d '{"data":"aGVsbG8="}'`,
    `Rollups   ${blobApisOf(network).slice(0, 4).join(' ')}`,
    'Stop      Ctrl-C',
    '',
    'Final blocks that hold messages:',
  ]
}

function blockLine({ height, time, id, messages }: BlockReply, trust: SenderTrust): string {
  const [message] = messages
  const verdict = message && verifySignedMessage({ trust, message, height })
  const first = verdict?.ok
    ? `signed  ${formatData(withoutRequestHeader(verdict.content).content, 32)}`
    : message && formatData(message.data, 32)
  const sample = first === undefined ? '' : `  ${first}${messages.length > 1 ? ' …' : ''}`
  return `${formatClock(time)}  block ${height}  ${id.slice(0, 16)}…  ${plural(messages.length, 'message')}${sample}`
}

function blockJson({ height, time, id, messages }: BlockReply): string {
  return JSON.stringify({ event: 'block', height, time, id, messageCount: messages.length })
}
