// `diseq service`: runs a node under systemd, with backups and monitoring, and restores a lost server.
import { existsSync, readFileSync, realpathSync } from 'node:fs'
import { isAbsolute, resolve } from 'node:path'
import { type Command, InvalidArgumentError, Option } from 'commander'
import { parseTokenFile } from '../../client/transport/token-file.ts'
import { lastBackupPath } from '../../state/home/backup/last-backup.ts'
import { isRehearsal, refuseRehearsal } from '../../state/home/backup/rehearsal.ts'
import { refuseHalfRestored } from '../../state/home/backup/unfinished-restore.ts'
import { isThere, plainValue, readTextFile } from '../../state/home/text.ts'
import {
  Installer,
  installService,
  layoutOf,
  type Password,
  restoreServer,
  runScheduledBackup,
  type System,
  servedHomeOf,
  startBackupIfDue,
  systemOf,
  uninstallService,
} from '../systemd/index.ts'
import { type CommonOptions, type Context, folder, homeOption, newCommand } from '../command.ts'
import { Failure, lineOf, UsageError } from '../errors.ts'
import { formatTime, shellWord } from '../format.ts'
import { isHome, refuseBackup, requireHome } from '../home-folder.ts'
import { showCopyProgress } from '../progress-line.ts'
import { revivedAccess } from './access/revived.ts'
import { notesOn } from './restore.ts'

interface Options extends CommonOptions {
  readonly home?: string
  readonly dryRun?: true
}

interface InstallOptions extends Options {
  readonly node: boolean
  readonly resticRepository?: string
  readonly resticPasswordFile?: string
  readonly allowSameDisk?: true
  readonly prometheusToken?: string
}

interface RestoreOptions extends Options {
  readonly resticRepository: string
  readonly resticPasswordFile: string
  readonly snapshot?: string
  readonly databaseDir?: string
}

/** Tests give a system with a root of its own, which needs neither systemd nor the user root. */
export function addServiceCommand(program: Command, context: Context, given?: System): void {
  const { terminal } = context
  const system = given ?? systemOf(terminal.env)
  const service = program.command('service').description('run a node under systemd, with encrypted backups')
  const dryRun = ['--dry-run', 'print the steps and the files, and change nothing'] as const
  newCommand(
    service,
    'install',
    'set up and start the service; repeat it after an upgrade, or to add backups',
  )
    .addOption(serviceHomeOption())
    .addOption(
      repositoryOption(
        'back up daily and after each change to this restic repository, such as sftp:host:diseq',
      ),
    )
    .option('--restic-password-file <file>', 'the password of an existing repository (default: generate one)')
    .option(
      '--allow-same-disk',
      "create the repository even on the node's own file system, where it is lost with that disk",
    )
    .option(
      '--prometheus-token <file>',
      "let this server's Prometheus scrape the node with this monitoring token",
    )
    .option('--no-node', 'set up only backups and monitoring, for a node that runs in a container')
    .option(...dryRun)
    .action((options: InstallOptions) => install(options, context, system))
  newCommand(service, 'uninstall', 'stop the service and remove its units; keeps all data')
    .option(...dryRun)
    .action((options: Options) => {
      requireSystem(system, options, context)
      return carryOut(uninstallService, options, context, system)
    })
  newCommand(service, 'restore', "restore a lost server's home and settings from its restic repository")
    .addOption(serviceHomeOption())
    .addOption(repositoryOption('the repository of the backups').makeOptionMandatory())
    .requiredOption('--restic-password-file <file>', 'your copy of /etc/diseq/backup.password')
    .option(
      '--snapshot <id>',
      'the snapshot to restore (default: the latest, if all are of one node)',
      plainValue,
    )
    .option('--database-dir <dir>', 'put the database into this directory on another disk', folder)
    .action((options: RestoreOptions) => restoreFrom(options, context, system))
  newCommand(service, 'backup', 'the job of diseq-backup.service; run it with "systemctl start diseq-backup"')
    .argument('<dir>', 'the local copy', folder)
    .argument('[others...]', 'more paths for the snapshot')
    .addOption(homeOption())
    .action((directory: string, others: string[], { home }: { readonly home: string }) => {
      if (!isThere(lastBackupPath(home))) requireHome(home)
      const { env, print } = terminal
      return runScheduledBackup({ system, env, home, directory, others, print, explain: lineOf })
    })
  newCommand(
    service,
    'changes',
    'the job of diseq-changes.service: start a backup if the keys, accounts or settings have changed',
    { hidden: true },
  ).action(() => startBackupIfDue(system, terminal.env.STATE_DIRECTORY ?? ''))
}

function serviceHomeOption(): Option {
  const option = homeOption().makeOptionMandatory(false)
  option.description += "; by default the installed service's, or /var/lib/diseq"
  return option
}

/** A service has another working directory, so a local repository needs an absolute path. */
function repositoryOption(description: string): Option {
  return new Option('--restic-repository <repository>', description).argParser((text) => {
    const repository = plainValue(text)
    if (/^(sftp|rest|s3|b2|azure|gs|swift|rclone):./.test(repository)) return repository
    const path = repository.replace(/^local:/, '')
    if (path === '' || /^[^/]*:/.test(path))
      throw new InvalidArgumentError(
        'Expected a directory, or an address such as sftp:user@host:diseq or s3:host/bucket.',
      )
    // As in `host/diseq` or `//nas/share`, whose backups would otherwise stay on this server's disk.
    const [first = '', ...rest] = folder(path).split('/')
    const isHost = !isAbsolute(folder(path)) && rest.join('') !== '' && !existsSync(first)
    if (path === repository && (isHost || /^(\/\/|\\\\)/.test(path)))
      throw new InvalidArgumentError(
        'For another machine, write an address such as sftp:user@host:diseq, or mount its share. For a local directory, write its absolute path.',
      )
    return resolve(folder(path))
  })
}

/** A dry run goes ahead, and says what a real one would lack. @throws Failure */
function requireSystem(
  system: System,
  { dryRun }: Options,
  { terminal }: Context,
  { needsSystemd = true } = {},
): void {
  if (system.root !== '/') return
  const lacks = [
    ...(needsSystemd && !existsSync('/run/systemd/system')
      ? [
          'systemd is not running on this machine; run "diseq start" under another supervisor (docs/run/install.md)',
        ]
      : []),
    ...(process.geteuid?.() === 0 ? [] : ['this command needs root; run it with sudo']),
  ]
  if (dryRun)
    for (const lack of lacks) terminal.note(`Note: without --dry-run it would stop, because ${lack}.`)
  else if (lacks.length > 0) throw new Failure(lacks.join('; and '))
}

async function install(options: InstallOptions, context: Context, system: System): Promise<void> {
  const { resticRepository, resticPasswordFile, prometheusToken } = options
  requireSystem(system, options, context)
  const named = await homeOf(options, system)
  refuseBackup(named)
  refuseHalfRestored(named)
  refuseRehearsal(named)
  requireHome(named, '; run "diseq init" or "diseq service restore" first')
  // The unit's sandbox and its mount dependencies need the real path.
  const home = realpathSync(named)
  const installAll = async (installer: Installer) => {
    const [error, ...others] = await installService(installer, {
      home,
      hasNode: options.node,
      repository: resticRepository,
      allowsSameDisk: options.allowSameDisk,
      readPassword: resticPasswordFile === undefined ? undefined : () => passwordIn(resticPasswordFile),
      readMonitorToken: prometheusToken === undefined ? undefined : () => tokenIn(prometheusToken),
    })
    for (const other of others) context.terminal.note(`diseq: ${lineOf(other)}`)
    if (error !== undefined) throw error
  }
  await carryOut(installAll, options, context, system)
  if (!options.dryRun && !options.json)
    context.terminal.print(`Installed. Check the node with: diseq status --home ${shellWord(home)}`)
}

/** A server has one service, which must not move to another home by accident. @throws UsageError */
async function homeOf({ home }: Options, system: System): Promise<string> {
  const installed = await servedHomeOf(system)
  if (home === undefined) return resolve(installed ?? layoutOf(system.root).home)
  if (installed === undefined || !isHome(installed) || !isHome(home)) return resolve(home)
  if (realpathSync(installed) === realpathSync(home)) return resolve(installed)
  throw new UsageError(
    `the service already runs ${installed}, not ${home}; to replace it, first stop its node for good, run "diseq service uninstall", and remove that home from any drop-in or environment file`,
  )
}

/** Reads the file once, because it may be a pipe. @throws UsageError */
function passwordIn(file: string): Password {
  if (!isThere(file)) throw new UsageError(`${file}: password file not found`)
  const bytes = readFileSync(file)
  if (bytes.toString().trim() === '') throw new UsageError(`${file}: the password file is empty`)
  return { path: resolve(file), bytes }
}

/** @throws UsageError */
function tokenIn(file: string): string {
  const tokens = parseTokenFile(readTextFile(file))
  const [token, other] = tokens.ok ? tokens.value.values() : []
  if (token === undefined || other !== undefined)
    throw new UsageError(
      `${file}: expected one token, as "diseq accounts add prometheus --monitor" prints it`,
    )
  return token
}

async function carryOut(
  work: (installer: Installer) => Promise<void>,
  { dryRun, json }: Options,
  { terminal }: Context,
  system: System,
): Promise<void> {
  const isDryRun = dryRun === true
  const steps: { readonly step: string; readonly text: string | undefined }[] = []
  const onStep = (step: string, text?: string) => {
    steps.push({ step, text })
    if (json) return
    terminal.print(step)
    if (isDryRun && text) terminal.print(text.trimEnd().replace(/^/gm, '    '))
  }
  const installer = new Installer({ system, isDryRun, onStep, quote: shellWord, note: terminal.note })
  const { notes } = installer
  try {
    await work(installer)
  } catch (error) {
    // A repeat no longer sees what the finished steps have replaced, so it would lack their notes.
    if (notes.length > 0)
      terminal.note(['Once the command succeeds, these notes apply:', ...notes].join('\n  '))
    throw error
  }
  if (json) terminal.print(JSON.stringify({ isDryRun, steps, notes }))
  for (const note of notes) terminal.note(note)
}

async function restoreFrom(options: RestoreOptions, context: Context, system: System): Promise<void> {
  const { terminal } = context
  requireSystem(system, options, context, { needsSystemd: false })
  const home = resolve(options.home ?? (await servedHomeOf(system)) ?? layoutOf(system.root).home)
  const { resticRepository: repository, snapshot, databaseDir, json } = options
  const restored = await restoreServer({
    ...{ system, home, repository, snapshot, databaseDir },
    env: terminal.env,
    password: passwordIn(options.resticPasswordFile),
    note: terminal.note,
    onProgress: showCopyProgress(terminal),
  })
  const { time, database = null } = restored.contents
  const { revived, lines } = await revivedAccess(home)
  const summary = `Restored ${home} from the backup of ${formatTime(time)}, up to block ${database?.height ?? 0}.`
  const result = { home, time, database, isRecovering: restored.isRecovering, revived }
  for (const line of json ? [JSON.stringify(result)] : [summary, ...lines]) terminal.print(line)
  if (isRehearsal(home))
    return terminal.note(
      `This is a rehearsal, so the home cannot start. Verify it with "diseq check --home ${shellWord(home)}", and then delete it, because it has the node's keys.`,
    )
  for (const line of notesOn(home, restored)) terminal.note(line)
  terminal.note(`Then start the node and its backups with: diseq service install --home ${shellWord(home)}`)
}
