// `diseq move`: takes the home of a stopped node to another place.
import type { Command } from 'commander'
import { moveHome } from '../../home/move.ts'
import { type CommonOptions, type Context, folder, newCommand } from '../command.ts'
import { commandFor } from '../own-command.ts'

export function addMoveCommand(program: Command, { terminal }: Context): void {
  newCommand(program, 'move', "move a stopped node's home, with the right to sign")
    .argument('<home>', 'folder of the node', folder)
    .argument('<to>', 'new folder, on the same disk', folder)
    .action(async (home: string, to: string, { json }: CommonOptions) => {
      const { databaseAt } = await moveHome(home, to)
      if (json) terminal.print(JSON.stringify({ home: to, ...(databaseAt && { databaseAt }) }))
      else
        terminal.print(
          `${home} is now ${to}. Start the node there: ${commandFor('start --home', to, terminal.env)}`,
        )
      if (databaseAt !== undefined)
        terminal.note(`Its database is a link, and stays in ${databaseAt}. Take that folder along too.`)
      terminal.note(
        `On another machine: copy ${to} there, delete it here, and only then start the node. Two copies that run would sign twice.`,
      )
    })
}
