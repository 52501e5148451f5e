// `diseq inspect`: shows the data of a stopped node.
import type { Command } from 'commander'
import type { HomeView } from '../../node/check/inspect.ts'
import { type CommonOptions, type Context, homeOption, integerOption, newCommand } from '../command.ts'
import { Failure } from '../errors.ts'
import { formatBytes, formatData, formatNamespace, formatTime, plural, table } from '../format.ts'
import { requireHome } from '../home-folder.ts'

interface Options extends CommonOptions {
  readonly home: string
  readonly block?: number
}

export function addInspectCommand(program: Command, context: Context): void {
  newCommand(program, 'inspect', "inspect a stopped node's data")
    .addOption(homeOption())
    .option(
      '--block <height>',
      'show this block and its messages',
      integerOption({ min: 1, max: Number.MAX_SAFE_INTEGER }),
    )
    .action((options: Options) => inspect(options, context))
}

async function inspect({ home, block, json }: Options, { terminal }: Context): Promise<void> {
  requireHome(home)
  terminal.exitOnSignal?.()
  if (block !== undefined) return printBlock(home, block, json === true, terminal)
  const { inspectHome } = await import('../../node/check/inspect.ts')
  const view = await inspectHome(home)
  if (json) {
    const { genesis, ...rest } = view
    const { chainId, hash } = genesis
    terminal.print(JSON.stringify({ home, chainId, genesisHash: hash, ...rest, record: rest.record ?? null }))
    return
  }
  terminal.print(table(rowsOf(view)))
  for (const { peerId, addresses } of view.peers) terminal.print(`  ${peerId}  ${addresses.join(' ')}`)
}

function rowsOf({
  genesis,
  hasSigner,
  validator,
  tip,
  pool,
  caught,
  peers,
  record,
}: HomeView): [string, string][] {
  const own = validator === undefined ? 'follower (non-voting)' : `validator ${validator}`
  const role = hasSigner ? "uses a remote signer; votes if the signer's key is a validator’s" : own
  const last = record?.last.at(-1)
  const state = record === undefined ? '' : stateOf(record)
  return [
    ['chain', `${genesis.chainId} (genesis ${genesis.hash})`],
    ['node', role],
    ['final height', `${tip.height} (${formatTime(tip.time)})`],
    ['final block', tip.id],
    ['pool', `${plural(pool.messageCount, 'message')}, ${formatBytes(pool.sizeBytes)}`],
    ['double-signed', caught.length === 0 ? 'none' : `validators ${caught.join(', ')}`],
    ...(record === undefined
      ? []
      : ([
          [
            'signed',
            record.isMissing
              ? 'nothing: no signing record'
              : `${plural(record.count, 'signature')}${last === undefined ? '' : `, most recently a ${last.kind} at height ${last.height}`}${state}`,
          ],
        ] as [string, string][])),
    ['knows', plural(peers.length, 'peer')],
  ]
}

function stateOf({ awaitsFloor, halted }: NonNullable<HomeView['record']>): string {
  if (halted === 'exported') return ', exported: the node will not start'
  if (halted === 'used-elsewhere') return ', stopped: another process signed with its key'
  if (halted === 'stale') return ', stopped: the record is missing or stale'
  return awaitsFloor ? ', waiting for peers to report their heights' : ''
}

async function printBlock(
  home: string,
  height: number,
  isJson: boolean,
  terminal: Context['terminal'],
): Promise<void> {
  const { inspectBlock } = await import('../../node/check/inspect.ts')
  const found = await inspectBlock(home, height)
  if (found === undefined) throw new Failure(`${home}: block ${height} not found`)
  const { block, finalization } = found.final
  const { id, header } = block
  const voters = finalization.signatures.map(({ validator }) => validator)
  if (isJson) {
    const messages = found.messages.map(({ id, message }, index) => ({
      index,
      id,
      ...message,
      data: Buffer.from(message.data).toString('base64'),
    }))
    const { leader, view, time, stateRoot } = header
    terminal.print(JSON.stringify({ height, id, leader, view, time, stateRoot, voters, messages }))
    return
  }
  terminal.print(
    table([
      ['block', String(height)],
      ['id', id],
      ['time', formatTime(header.time)],
      ['leader', `validator ${header.leader} in view ${header.view}`],
      ['finalized by', `validators ${voters.join(', ')}`],
      ['state root', header.stateRoot],
      ['contains', plural(found.messages.length, 'message')],
    ]),
  )
  for (const [index, { id, message }] of found.messages.entries()) {
    const namespaceColumn = formatNamespace(message.namespace)
    terminal.print(`  ${String(index).padStart(4)}  ${id}${namespaceColumn}  ${formatData(message.data)}`)
  }
}
