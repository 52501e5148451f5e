// `diseq pool`: lists the pending messages in a node's mempool.
import type { Command } from 'commander'
import { Client, toBase64 } from '../../client/index.ts'
import { type CommonOptions, type Context, integerOption, newCommand, nodeOption } from '../command.ts'
import { formatBytes, formatClock, formatData, formatNamespace, plural } from '../format.ts'
import { addHomeOfNode } from '../home-node.ts'

interface Options extends CommonOptions {
  readonly node: string
  readonly limit: number
}

export function addPoolCommand(program: Command, context: Context): void {
  addHomeOfNode(newCommand(program, 'pool', "list a node's pending messages, oldest first"))
    .addOption(nodeOption())
    .option('--limit <n>', 'maximum number of messages to show', integerOption({ min: 0, max: 1_000 }), 20)
    .action((options: Options) => printPool(options, context))
}

async function printPool({ node, limit, json }: Options, { terminal }: Context): Promise<void> {
  const { messageCount, sizeBytes, messages } = await new Client({ nodes: [node] }).pool(limit)
  if (json) {
    const shown = messages.map((message) => ({ ...message, data: toBase64(message.data) }))
    terminal.print(JSON.stringify({ messageCount, sizeBytes, messages: shown }))
    return
  }
  const more = messageCount > messages.length ? `; the oldest ${messages.length}:` : ''
  terminal.print(`${plural(messageCount, 'message')}, ${formatBytes(sizeBytes)}${more}`)
  for (const { id, receivedAt, namespace, data } of messages) {
    const namespaceColumn = formatNamespace(namespace)
    terminal.print(`  ${formatClock(receivedAt)}  ${id}${namespaceColumn}  ${formatData(data)}`)
  }
}
