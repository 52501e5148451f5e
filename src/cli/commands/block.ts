// `diseq block`: shows a final block.
import type { Command } from 'commander'
import { type BlockReply, Client, toBase64 } from '../../client/index.ts'
import { type CommonOptions, type Context, heightArgument, newCommand } from '../command.ts'
import { Failure } from '../errors.ts'
import { formatNamespace, formatTime, plural, table } from '../format.ts'
import { addHomeOfNode } from '../home-node.ts'
import { absenceHint, findLatest, httpOf, type NodesOption, nodesOf, nodesOption } from '../read-nodes.ts'
import { dataColumns, senderFields, sendersOf } from '../senders.ts'

type Options = CommonOptions & NodesOption

export function addBlockCommand(program: Command, context: Context): void {
  addHomeOfNode(newCommand(program, 'block', 'show a final block'))
    .addArgument(heightArgument())
    .addOption(nodesOption())
    .action((height: number | 'latest', options: Options) => printBlock(height, options, context))
}

async function printBlock(height: number | 'latest', options: Options, { terminal }: Context): Promise<void> {
  const given = nodesOf(options)
  const nodes = height === 'latest' ? (await findLatest(httpOf(given), terminal)).nodes : given
  const client = new Client({ nodes })
  const block = await client.block(height)
  if (block === undefined) {
    const sentence = `block ${height}: ${nodes.join(', ')} has no final block at this height yet`
    throw new Failure(`${sentence}${await absenceHint(nodes)}`)
  }
  const senders = await sendersOf(client, block.messages, block.height)
  if (options.json) {
    const messages = block.messages.map((message, at) => ({
      ...message,
      data: toBase64(message.data),
      ...senderFields(senders[at]),
    }))
    terminal.print(JSON.stringify({ ...block, messages }))
    return
  }
  terminal.print(table(rowsOf(block)))
  for (const [at, { index, id, namespace, data }] of block.messages.entries()) {
    const namespaceColumn = formatNamespace(namespace)
    terminal.print(
      `  ${String(index).padStart(4)}  ${id}${namespaceColumn}  ${dataColumns(data, senders[at])}`,
    )
  }
}

function rowsOf({ height, id, time, header, finalization, messages }: BlockReply): [string, string][] {
  const rows: [string, string][] = [
    ['block', String(height)],
    ['id', id],
    ['time', formatTime(time)],
  ]
  if (header === null || finalization === null)
    return [...rows, ['genesis', 'no leader, no votes, no messages']]
  const voters = finalization.signatures.map(({ validator }) => validator).join(', ')
  return [
    ...rows,
    ['leader', `validator ${header.leader} in view ${header.view}`],
    ['finalized by', `validators ${voters} in view ${finalization.view}`],
    ['previous', header.previousBlockId],
    ['state root', header.stateRoot],
    ['contains', plural(messages.length, 'message')],
  ]
}
