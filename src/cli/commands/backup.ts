// `diseq backup`: writes a consistent copy of a running or stopped node to a directory.
import type { Command } from 'commander'
import { backUp } from '../../state/home/backup/backup.ts'
import { checkpointIn } from '../../state/home/checkpoint.ts'
import { loadSettings } from '../../state/home/config.ts'
import { homePaths } from '../../state/home/home-paths.ts'
import { type CommonOptions, type Context, folder, homeOption, newCommand } from '../command.ts'
import { prepareOutput } from '../drop-root.ts'
import { UsageError } from '../errors.ts'
import { formatBytes, shellWord } from '../format.ts'
import { requireHome } from '../home-folder.ts'
import { showCopyProgress } from '../progress-line.ts'

interface Options extends CommonOptions {
  readonly home: string
  readonly database?: boolean
  readonly keys: boolean
}

export function addBackupCommand(program: Command, context: Context): void {
  newCommand(program, 'backup', "back up a running or stopped node's keys, settings, checkpoint and peers")
    .argument('<dir>', 'a new directory, or an earlier backup to replace', folder)
    .addOption(homeOption())
    .option('--database', 'include the database, by hard links if <dir> is on its file system')
    .option('--no-database', 'leave out the database, even of a validator that is a quorum alone')
    .option('--no-keys', 'leave out the keys, accounts and private settings, to start another node')
    .action((directory: string, options: Options) => run(directory, options, context))
}

/** As scp and rsync read it, a colon before the first slash makes an address. Times of day and drive letters do not. */
function refuseAddress(directory: string): void {
  const first = directory.replace(/\/.*/s, '').replace(/(?<=\d):(?=\d\d)/g, '')
  const isDrive = process.platform === 'win32' && /^[a-z]:/i.test(directory)
  if (directory !== '-' && (!first.includes(':') || isDrive)) return
  throw new UsageError(
    `${directory}: not a local directory; for backups to another machine, run "diseq service install --restic-repository", and for a directory of this name, write ${shellWord(`./${directory}`)}`,
  )
}

async function run(directory: string, options: Options, { terminal }: Context): Promise<void> {
  const { home, keys: hasKeys } = options
  refuseAddress(directory)
  requireHome(home)
  await prepareOutput(directory)
  const { time, database } = await backUp({
    home,
    directory,
    settings: loadSettings({ home, env: terminal.env }),
    hasKeys,
    hasDatabase: options.database,
    onProgress: showCopyProgress(terminal),
    onWarning: terminal.note,
  })
  const height = database?.height ?? checkpointIn(homePaths(directory))?.height ?? 0
  if (options.json) {
    terminal.print(JSON.stringify({ home, directory, time, height, hasKeys, database: database ?? null }))
    return
  }
  const chain = database ? `with the database (${formatBytes(database.sizeBytes)})` : 'without the database'
  terminal.print(`Backed up ${home} to ${directory} at block ${height}, ${chain}.`)
  terminal.note(
    hasKeys
      ? 'The backup holds secret keys. Encrypt it before it leaves this machine.'
      : 'The backup holds no keys or accounts.',
  )
}
