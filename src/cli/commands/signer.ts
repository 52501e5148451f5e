// `diseq signer`: runs a remote signer, which holds a validator's keys and signing record for its nodes.
import { type Command, InvalidArgumentError, Option } from 'commander'
import { loadConfig } from '../../state/home/config.ts'
import { homePaths } from '../../state/home/home.ts'
import { requirePrivateKeys } from '../../state/home/privacy.ts'
import type { HostPort } from '../../state/home/option-types.ts'
import { plainHex } from '../../state/home/text.ts'
import { createLogger } from '../../node/process/log.ts'
import type { PublicKey } from '../../core/types/index.ts'
import { type CommonOptions, type Context, homeOption, newCommand } from '../command.ts'
import { listenAddress } from '../config-flags.ts'
import { Failure, lineOf, UsageError } from '../errors.ts'

interface Options extends CommonOptions {
  readonly home: string
  readonly attest?: true
  readonly socket?: string
  readonly listen?: HostPort
  readonly node?: readonly PublicKey[]
}

export function addSignerCommand(program: Command, context: Context): void {
  newCommand(
    program,
    'signer',
    "run a remote signer that holds a validator's keys and signing record for one or more nodes",
  )
    .addOption(homeOption())
    .option('--socket <path>', 'socket for local nodes (default: signer.sock in the home)')
    .addOption(
      new Option('--listen <host:port>', 'TLS listen address for nodes on other machines').argParser(
        listenAddress,
      ),
    )
    .addOption(
      new Option(
        '--node <key...>',
        'nodeKey of each node that may connect from another machine, as printed by "diseq keys"',
      ).argParser((text: string, before: readonly PublicKey[] | undefined) => [
        ...(before ?? []),
        readKey(text),
      ]),
    )
    .option('--attest', 'also sign attestations for Ethereum contracts, trusting its nodes on what is final')
    .action((options: Options) => runSigner(options, context))
}

async function runSigner(options: Options, { terminal }: Context): Promise<void> {
  const { home, listen, node: nodes = [], json } = options
  if (listen !== undefined && nodes.length === 0)
    throw new UsageError('--listen requires --node, to list the nodes that may connect')
  const log = createLogger(loadConfig({ home, flags: {}, env: terminal.env }))
  requirePrivateKeys(home)
  // Only a warning, because existing deployments may start the signer this way.
  if (listen === undefined && nodes.length > 0)
    log.warn('--node has no effect without --listen: nodes on other machines cannot connect')
  const { signal } = terminal.untilStopped({ isService: true })
  const { startSigner } = await import('../../node/process/signing/signer-process.ts')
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
    json ? JSON.stringify({ home, addresses }) : `Running: listening for nodes at ${addresses.join(' and ')}`,
  )
  const error = await signer.stopped
  terminal.endSoon?.()
  if (error !== undefined) throw new Failure(`${home}: the signer stopped unexpectedly: ${lineOf(error)}`)
}

function readKey(text: string): PublicKey {
  const key = plainHex(text)
  if (!/^[0-9a-f]{64}$/.test(key)) throw new InvalidArgumentError("Expected a node's nodeKey: 64 hex digits.")
  return key as PublicKey
}
