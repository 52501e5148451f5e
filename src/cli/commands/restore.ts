// `diseq restore`: makes a home from a backup, ready to start.
import type { Command } from 'commander'
import type { Restored } from '../../state/home/backup/restore.ts'
import { restoreAnyHome } from '../../state/home/backup/root-restore.ts'
import { isSignerHome, peerIdOfHome } from '../../state/home/keys.ts'
import { type CommonOptions, type Context, folder, homeOption, newCommand } from '../command.ts'
import { restrictRootFor } from '../drop-root.ts'
import { formatTime } from '../format.ts'
import { showCopyProgress } from '../progress-line.ts'
import { revivedAccess } from './access/revived.ts'

interface Options extends CommonOptions {
  readonly home: string
}

export function addRestoreCommand(program: Command, context: Context): void {
  const { terminal } = context
  newCommand(program, 'restore', 'restore a home from a backup, ready to start')
    .argument('<dir>', 'a directory that "diseq backup" wrote', folder)
    .addOption(homeOption())
    .action(async (directory: string, { home, json }: Options, command: Command) => {
      const restored = await restoreAnyHome({ directory, home, onProgress: showCopyProgress(terminal) })
      // The home may have got another owner.
      context.afterCommand?.()
      context.afterCommand = restrictRootFor(command, terminal)
      const { contents, isRecovering, hasNewKeys, kept } = restored
      const { time, database = null } = contents
      const { revived, lines } = await revivedAccess(home)
      if (json) {
        const result = { home, directory, time, database, isRecovering, hasNewKeys, kept, revived }
        terminal.print(JSON.stringify({ ...result, missingAccountsFile: restored.missingAccountsFile }))
        return
      }
      const chain = database ? `with the chain up to block ${database.height}` : 'without a database'
      const from = `from the backup of ${formatTime(time)}`
      terminal.print(
        restored.isUpdate
          ? `Updated the checkpoint and peers of ${home} ${from}.`
          : `Restored ${home} ${from}, ${chain}.`,
      )
      for (const line of lines) terminal.print(line)
      for (const line of notesOn(home, restored)) terminal.note(line)
    })
}

export function* notesOn(
  home: string,
  { contents, owner, isRecovering, hasNewKeys, kept, missingAccountsFile }: Restored,
): Generator<string> {
  if (owner !== undefined) yield `The home belongs to user ${owner.name ?? owner.uid}.`
  if (kept.length > 0) yield `Kept instead of the backup's: ${kept.join(', ')}.`
  if (missingAccountsFile !== undefined)
    yield `The settings name ${missingAccountsFile} as the accounts file. If that is right, move the home's accounts.yaml there before the start.`
  if (hasNewKeys) yield `Generated new keys. The node's peer id is ${peerIdOfHome(home)}.`
  const program = isSignerHome(home) ? 'signer' : 'node'
  if (contents.source === undefined)
    yield `The node will trust this backup's chain. Compare the genesis hash, ${contents.genesis}, and a recent block's id with another operator's.`
  else yield `Make sure that the original ${program} can never start again.`
  if (isRecovering)
    yield `A validator resumes signing once its peers have reported its previous signatures. Start the ${program}, and check with "diseq status".`
}
