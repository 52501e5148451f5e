// `diseq account`: shows a customer its namespaces, and its quota and balance on a node.
import type { Command } from 'commander'
import { type AccountReply, Client } from '../../client/index.ts'
import { type CommonOptions, type Context, newCommand, nodeOption } from '../command.ts'
import { formatCount, formatText, table } from '../format.ts'

interface Options extends CommonOptions {
  readonly node: string
}

export function addAccountCommand(program: Command, context: Context): void {
  newCommand(program, 'account', "show your token's namespaces, and its quota and balance on a node")
    .addOption(nodeOption())
    .action(async ({ node, json }: Options) => {
      const account = await new Client({ nodes: [node] }).account()
      context.terminal.print(json ? JSON.stringify(account) : table(rowsOf(account)))
    })
}

function rowsOf({ name, namespaces, read, bytesPerDay, burstBytes, balanceBytes }: AccountReply): string[][] {
  const hasBalance = balanceBytes !== null && burstBytes !== null
  return [
    ['account', name === null ? 'none' : formatText(name)],
    ['namespaces', namespaces === null ? 'all' : formatText(namespaces.join(' ')) || 'none'],
    ['read', read],
    ['quota', bytesPerDay === null ? 'unlimited' : `${formatCount(bytesPerDay)} bytes/day`],
    ...(hasBalance ? [['balance', `${formatCount(balanceBytes)} of ${formatCount(burstBytes)} bytes`]] : []),
  ]
}
