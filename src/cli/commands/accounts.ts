// `diseq accounts`: edits a node's accounts file, keeping its comments. A running node reloads the file by itself.
import { chownSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { type Command, InvalidArgumentError, Option } from 'commander'
import { type Document, isMap } from 'yaml'
import { type AccountEntry, type AccountsFile, newToken, tokenHashOf } from '../../accounts/index.ts'
import { accountsDocument, accountsOfHome, readAccountsFile, sizeOf } from '../../home/accounts-file.ts'
import { accountsPathOf, loadSettings, type Settings, sourceOf } from '../../home/config.ts'
import { homePaths } from '../../home/home-paths.ts'
import { isThere, plainValue, readTextFile, withHomeFolder } from '../../home/text.ts'
import { behindLinks, replaceFileSync } from '../../storage/whole-file.ts'
import { type CommonOptions, type Context, homeOption, newCommand } from '../command.ts'
import { Failure, UsageError } from '../errors.ts'
import { formatText, plural, table } from '../format.ts'
import { isHome, requireHome } from '../home-folder.ts'
import { keepOwner } from '../home-owner.ts'

interface Options extends CommonOptions {
  readonly home: string
  readonly accountsFile?: string
}

interface AddOptions extends Options {
  readonly bytesPerDay: string
  readonly burstBytes?: string
  readonly namespace?: readonly string[]
  readonly allNamespaces?: true
  readonly read?: string
  readonly peer?: readonly string[]
}

/** The file that a command works on. */
type Target =
  /** The home's node uses it. */
  | { readonly kind: 'of-home'; readonly path: string; readonly home: string; readonly settings: Settings }
  /** Such as the source of a Kubernetes Secret. */
  | { readonly kind: 'apart'; readonly path: string }

type Change = (document: Document, file: AccountsFile) => void

const waitMaxMs = 5_000
const newFile = `anonymousClients: { bytesPerDay: 0, read: none }\nanonymousPeers: { bytesPerDay: 0 }\n`

export function addAccountsCommand(program: Command, context: Context): void {
  const accounts = program.command('accounts').description('manage who may read and write through a node')
  const command = (name: string, text: string) =>
    newCommand(accounts, name, text)
      .addOption(homeOption())
      .addOption(
        new Option(
          '--accounts-file <file>',
          "the file, which needs no home (default: the one that the home's node uses)",
        ).env('DISEQ_ACCOUNTS_FILE'),
      )
  const append = (text: string, before: readonly string[] = []) => [...before, text]
  const size = (text: string) => {
    if (sizeOf(text.trim()) === undefined) throw new InvalidArgumentError('Expected a size such as 20GB.')
    return text.trim()
  }
  command('add', 'add an account, and print its token')
    .argument('<name>', "the account's name, which appears in metrics")
    .option('--bytes-per-day <size>', 'its quota; 0 for no writes', size, '1GB')
    .option('--burst-bytes <size>', "unused quota that may accumulate (default: an hour's)", size)
    .option(
      '--namespace <name>',
      'where it may write; a final * matches any rest (repeatable; default: NAME/*)',
      append,
    )
    .option('--all-namespaces', 'it may write anywhere')
    .option('--read <what>', 'none, own or all (default: own; all with --peer or --all-namespaces)')
    .option('--peer <id>', "a follower's peer id, instead of a token (repeatable)", append)
    .action((name: string, options: AddOptions) => add(name, options, context))
  command('remove', 'remove an account, which revokes its tokens and disconnects its peers')
    .argument('<name>', "the account's name")
    .action(async (name: string, options: Options) => {
      const target = targetOf(options, context)
      await edit(target, context, (document, { accounts = {} }) => {
        if (!Object.hasOwn(accounts, name)) throw new UsageError(`${target.path} has no account ${name}`)
        document.deleteIn(['accounts', name])
      })
      context.terminal.print(options.json ? JSON.stringify({ removed: name }) : `Removed ${name}.`)
    })
  command('list', 'list the accounts, and check their file').action((options: Options) =>
    list(options, context),
  )
}

async function add(name: string, options: AddOptions, { terminal }: Context): Promise<void> {
  const { bytesPerDay, burstBytes, namespace, allNamespaces, peer: peers } = options
  if (allNamespaces && namespace) throw new UsageError('--all-namespaces cannot be combined with --namespace')
  const token = peers === undefined ? newToken() : undefined
  const target = targetOf(options, { terminal })
  const isNew = !isThere(target.path)
  await edit(target, { terminal }, (document, { accounts = {} }) => {
    if (Object.hasOwn(accounts, name)) throw new UsageError(`${target.path} already has an account ${name}`)
    // The credentials come last, so that a truncated entry grants nothing.
    const entry = {
      bytesPerDay,
      burstBytes,
      namespaces: allNamespaces ? undefined : (namespace ?? [`${name}/*`]),
      read: options.read ?? (peers || allNamespaces ? 'all' : 'own'),
      ...(token === undefined ? { peers } : { tokens: [tokenHashOf(token)] }),
    }
    const known = document.get('accounts')
    if (!isMap(known) || known.items.length === 0) document.set('accounts', document.createNode({}))
    document.setIn(['accounts', name], document.createNode(entry))
  })
  if (isNew) terminal.note(`Created ${target.path}. Clients and peers now need an account.`)
  terminal.note(`Added ${name}.${token === undefined ? '' : ' Its token is shown only once:'}`)
  if (options.json) terminal.print(JSON.stringify({ name, token }))
  else if (token !== undefined) terminal.print(token)
}

function targetOf({ home, accountsFile = '' }: Options, { terminal }: Pick<Context, 'terminal'>): Target {
  const given = withHomeFolder(plainValue(accountsFile))
  if (given === '') requireHome(home)
  else if (!isHome(home)) return { kind: 'apart', path: given }
  // Not this shell's variables: a node runs with those of its service, and records its accounts file in guards.yaml.
  const settings = loadSettings({ home, env: {} })
  const path = accountsPathOf(home, settings.config)
  if (given === '' || resolve(behindLinks(given)) === resolve(behindLinks(path)))
    return { kind: 'of-home', path, home, settings }
  terminal.note(`The accountsFile of ${home} is ${path}, not ${given}.`)
  return { kind: 'apart', path: given }
}

/** Resolves once a running node has reloaded the file. */
async function edit(target: Target, { terminal }: Pick<Context, 'terminal'>, change: Change): Promise<void> {
  if (target.kind === 'apart') return whileLocked(target.path, () => apply(target.path, change))
  const { home, path, settings } = target
  const { token, processId } = homePaths(home)
  const loadedAt = () => statSync(token, { throwIfNoEntry: false })?.mtimeMs
  const isRequired = settings.config.requireAccounts === 'on'
  const before = await whileLocked(path, () => {
    const before = loadedAt()
    // Not only at exit: the node must be able to read the files now.
    const restoreOwner = keepOwner(home)
    try {
      // A lost file must not be replaced by one without its accounts.
      if (isRequired && sourceOf(settings, 'requireAccounts') !== undefined) readTextFile(path)
      apply(path, change)
      if (!isRequired) requireAccounts(home)
    } finally {
      restoreOwner()
    }
    return before
  })
  if (!(await until(() => !isThere(processId) || loadedAt() !== before)))
    terminal.note('The node has not reloaded the file; if it is running, "diseq status" says why.')
}

/** Otherwise an `add` could undo a simultaneous `remove`. */
async function whileLocked<T>(path: string, action: () => T): Promise<T> {
  const lock = `${behindLinks(path)}.lock`
  try {
    if (!(await until(() => tryLock(lock))))
      throw new Failure(`${lock}: another command is changing the accounts; if none is, delete this file`)
    try {
      return action()
    } finally {
      rmSync(lock)
    }
  } catch (error) {
    if (!['EROFS', 'EBUSY'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error
    throw new Failure(
      `${path}: it is read-only or mounted as a single file; change its source with --accounts-file`,
    )
  }
}

async function until(condition: () => boolean): Promise<boolean> {
  for (let waitedMs = 0; waitedMs < waitMaxMs; waitedMs += 50) {
    if (condition()) return true
    await pause(50)
  }
  return false
}

function tryLock(path: string): boolean {
  try {
    writeFileSync(path, '', { flag: 'wx' })
    return true
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false
    throw error
  }
}

/** Writes the file only if it is valid, before and after the change. */
function apply(path: string, change: Change): void {
  const text = isThere(path) ? readTextFile(path) : newFile
  const document = accountsDocument(text)
  change(document, readAccountsFile(text, path))
  const changed = document.toString({ lineWidth: 0, verifyAliasOrder: false })
  try {
    readAccountsFile(changed, path)
  } catch (error) {
    throw new UsageError((error as Error).message.slice(path.length).replace(/^, line \d+: /, ''))
  }
  rewrite(path, changed)
}

function requireAccounts(home: string): void {
  const { config: path } = homePaths(home)
  const text = isThere(path) ? readTextFile(path) : ''
  const line = [/^requireAccounts *:.*$/m, /^#requireAccounts: off$/m].find((form) => form.test(text))
  const setting = 'requireAccounts: on'
  rewrite(path, line === undefined ? `${text.trimEnd()}\n${setting}\n` : text.replace(line, setting))
}

function rewrite(path: string, text: string): void {
  const before = statSync(path, { throwIfNoEntry: false })
  replaceFileSync(path, text, { mode: before?.mode ?? 0o666 })
  // The node may be allowed to read the file only as its owner or by its group.
  if (before !== undefined && process.geteuid?.() === 0) chownSync(path, before.uid, before.gid)
}

function list(options: Options, { terminal }: Context): void {
  const target = targetOf(options, { terminal })
  const file =
    target.kind === 'apart'
      ? readAccountsFile(readTextFile(target.path), target.path)
      : (accountsOfHome(target.home, target.settings) ?? {})
  const { anonymousClients = { read: 'all' }, anonymousPeers = {} } = file
  const entries: Record<string, AccountEntry> = {
    anonymousClients,
    anonymousPeers: { ...anonymousPeers, read: 'all' },
    ...file.accounts,
  }
  const rows = Object.entries(entries).map(
    ([name, { tokens = [], peers = [], read = 'none', ...terms }]) => ({
      name,
      ...terms,
      read,
      tokenCount: tokens.length,
      peers,
    }),
  )
  if (options.json) {
    terminal.print(JSON.stringify({ accounts: rows }))
    return
  }
  const cells = rows.map(({ name, bytesPerDay, namespaces, read, tokenCount, peers }) => [
    name,
    bytesPerDay?.toLocaleString('en') ?? 'unlimited',
    formatText(namespaces?.join(' ') ?? 'all'),
    read,
    [...(tokenCount === 0 ? [] : [plural(tokenCount, 'token')]), ...peers].join(' '),
  ])
  terminal.print(table([['account', 'bytes/day', 'namespaces', 'read', 'credentials'], ...cells]))
}
