// `diseq signer`: holds the keys and the signing record of a validator for its nodes, until it is told to stop.
import { type Command, InvalidArgumentError, Option } from 'commander'
import { loadConfig } from '../../home/config.ts'
import { homePaths } from '../../home/home.ts'
import { exposedKeyFiles } from '../../home/keys.ts'
import { type HostPort, hostPort } from '../../home/option-types.ts'
import { plainHex } from '../../home/text.ts'
import { createLogger } from '../../node/log.ts'
import type { PublicKey } from '../../types/index.ts'
import { type CommonOptions, type Context, homeOption, newCommand } from '../command.ts'
import { Failure, lineOf, UsageError } from '../errors.ts'

interface Options extends CommonOptions {
  readonly home: string
  readonly attest?: true
  readonly socket?: string
  readonly listen?: HostPort
  readonly node?: readonly PublicKey[]
}

export function addSignerCommand(program: Command, context: Context): void {
  newCommand(program, 'signer', "hold a validator's keys and signing record for one or more nodes")
    .addOption(homeOption())
    .option('--socket <path>', 'socket for nodes on this machine (default: signer.sock in the home)')
    .addOption(
      new Option('--listen <host:port>', 'address for nodes on other machines, by TLS').argParser(
        readHostPort,
      ),
    )
    .addOption(
      new Option(
        '--node <key...>',
        'nodeKey of each node that may connect from another machine; "diseq keys" prints it',
      ).argParser((text: string, before: readonly PublicKey[] | undefined) => [
        ...(before ?? []),
        readKey(text),
      ]),
    )
    .option('--attest', 'sign for contracts on Ethereum too, whatever its nodes call final')
    .action((options: Options) => runSigner(options, context))
}

async function runSigner(options: Options, { terminal }: Context): Promise<void> {
  const { home, listen, node: nodes = [], json } = options
  if (listen !== undefined && nodes.length === 0)
    throw new UsageError('--listen: name the nodes that may connect with --node')
  const log = createLogger(loadConfig({ home, flags: {}, env: terminal.env }))
  for (const path of exposedKeyFiles(home))
    log.warn({ path }, 'others on this machine may read this key: chmod 600')
  // No error, because a validator may have been started in this way for long.
  if (listen === undefined && nodes.length > 0)
    log.warn('--node does nothing without --listen: nodes on other machines cannot connect')
  const { signal } = terminal.untilStopped({ isService: true })
  const { startSigner } = await import('../../node/signing/signer-process.ts')
  const socket = options.socket ?? homePaths(home).signerSocket
  const signer = await startSigner({
    home,
    socket,
    nodes,
    log,
    attests: options.attest === true,
    ...(listen === undefined ? {} : { listen }),
  })
  void signal.then((cause) => {
    log.info({ signal: cause }, 'stopping')
    signer.stop()
  })
  const { addresses } = signer
  terminal.print(
    json ? JSON.stringify({ home, addresses }) : `Running: nodes reach it at ${addresses.join(' and ')}`,
  )
  const error = await signer.stopped
  terminal.endSoon?.()
  if (error !== undefined) throw new Failure(`${home}: the signer stopped by itself: ${lineOf(error)}`)
}

function readHostPort(text: string): HostPort {
  const read = hostPort.fromText(text)
  if ('value' in read) return read.value
  throw new InvalidArgumentError(`${read.needed}.`)
}

function readKey(text: string): PublicKey {
  const key = plainHex(text)
  if (!/^[0-9a-f]{64}$/.test(key))
    throw new InvalidArgumentError('The nodeKey of a node is needed: 64 hex digits.')
  return key as PublicKey
}
