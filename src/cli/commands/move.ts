// `diseq move`: moves a stopped node's home to another directory.
import type { Command } from 'commander'
import { moveHome } from '../../state/home/move.ts'
import { type CommonOptions, type Context, folder, newCommand } from '../command.ts'
import { refuseBackup } from '../home-folder.ts'
import { commandFor } from '../own-command.ts'

export function addMoveCommand(program: Command, { terminal }: Context): void {
  newCommand(program, 'move', "move a stopped node's home, including its signing record")
    .argument('<home>', "the node's home directory", folder)
    .argument('<to>', 'new directory, on the same file system', folder)
    .action(async (home: string, to: string, { json }: CommonOptions) => {
      refuseBackup(home)
      const { databaseAt } = await moveHome(home, to)
      if (json) terminal.print(JSON.stringify({ home: to, ...(databaseAt && { databaseAt }) }))
      else
        terminal.print(
          `Moved ${home} to ${to}. Start the node with: ${commandFor('start --home', to, terminal.env)}`,
        )
      if (databaseAt !== undefined)
        terminal.note(`Its database is a symlink, and remains in ${databaseAt}. Move that directory too.`)
      terminal.note(
        `To migrate to another machine: copy ${to} there, delete it here, and only then start the node. Running two copies causes double-signing.`,
      )
    })
}
