// `diseq accounts`: edits a node's accounts file, keeping its comments. A running node reloads the file by itself.
import { statSync } from 'node:fs'
import { resolve } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { type Command, InvalidArgumentError, Option } from 'commander'
import { type Document, isMap } from 'yaml'
import { type AccountEntry, type AccountsFile, newToken, tokenHashOf } from '../../accounts/index.ts'
import {
  accountsDocument,
  accountsOfHome,
  accountsText,
  missingAccounts,
  newAccountsText,
  readAccountsFile,
  sizeOf,
} from '../../home/accounts-file.ts'
import { closesAccounts, effectiveAccounts } from '../../home/closed.ts'
import { accountsPathOf, loadSettings, readConfigFile, type Settings, sourceOf } from '../../home/config.ts'
import { homePaths } from '../../home/home-paths.ts'
import { quietly } from '../../home/root-access.ts'
import { isThere, plainValue, readTextFile, withHomeFolder } from '../../home/text.ts'
import { behindLinks } from '../../storage/whole-file.ts'
import { type CommonOptions, type Context, homeOption, newCommand } from '../command.ts'
import { UsageError } from '../errors.ts'
import { rewrite, until, whileLocked } from '../file-edits.ts'
import { formatText, plural, table } from '../format.ts'
import { isHome, requireHome } from '../home-folder.ts'
import { ownerOption } from '../owners.ts'
import {
  changeEntry,
  entriesOf,
  type FieldChanges,
  isAnonymous,
  requireExactChange,
} from './accounts/entry-edits.ts'
import { confirmation, ownerNames, ownerOf } from './accounts/ownership.ts'

interface Options extends CommonOptions {
  readonly home?: string
  readonly accountsFile?: string
}

interface TermsOptions extends Options {
  readonly bytesPerDay?: string
  readonly burstBytes?: string
  readonly namespace?: readonly string[]
  readonly allNamespaces?: true
  readonly read?: string
  readonly monitor?: true
  readonly readOnly?: true
  readonly of?: string
}

interface RotateOptions extends Options {
  readonly finish?: true
  readonly revoke?: true
}
interface AddOptions extends TermsOptions {
  readonly peer?: readonly string[]
  readonly newFile?: true
}

/** The file that a command works on. */
type Target =
  /** The home's node uses it. */
  | { readonly kind: 'of-home'; readonly path: string; readonly home: string; readonly settings: Settings }
  /** Such as the source of a Kubernetes Secret. */
  | { readonly kind: 'apart'; readonly path: string }

/** Returns a check of the changed file, which throws to leave the file as it was. */
type Change = (document: Document, file: AccountsFile) => (changed: AccountsFile) => void

const wording = { subject: 'the accounts', remedy: 'change its source with --accounts-file' }
const monitorTerms = { bytesPerDay: '0', read: 'none', monitor: 'on' } as const

export function addAccountsCommand(program: Command, context: Context): void {
  const accounts = program.command('accounts').description('manage who may read and write through a node')
  const command = (name: string, text: string) =>
    newCommand(accounts, name, text)
      .addOption(homeOption().makeOptionMandatory(false))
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
  const monitor = () =>
    new Option('--monitor', 'it may read only metrics, alarms and peers, and no message').conflicts([
      'bytesPerDay',
      'burstBytes',
      'namespace',
      'allNamespaces',
      'read',
      'peer',
    ])
  const readOnly = () =>
    new Option(
      '--read-only',
      'it may not write; a new account reads everything, or its --namespace',
    ).conflicts(['bytesPerDay', 'burstBytes', 'monitor'])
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
    .addOption(readOnly())
    .addOption(monitor())
    .addOption(ownerOption())
    .option('--peer <id>', "a follower's peer id, instead of a token (repeatable)", append)
    .option('--new-file', 'create the accounts file even if the node requires one and may have lost it')
    .action((name: string, options: AddOptions) => add(name, options, context))
  const sizeOr = (word: string) => (text: string) => (text.trim().toLowerCase() === word ? word : size(text))
  command('set', "change an account's quota or rights; its clients keep running")
    .argument('<name>', "the account's name, or anonymousClients or anonymousPeers")
    .option('--bytes-per-day <size>', 'its quota; 0 for no writes, or "unlimited"', sizeOr('unlimited'))
    .option('--burst-bytes <size>', 'unused quota that may accumulate, or "default"', sizeOr('default'))
    .option('--namespace <name>', 'where it may write, in place of its present list (repeatable)', append)
    .option('--all-namespaces', 'it may write anywhere')
    .option('--read <what>', 'none, own or all')
    .addOption(readOnly())
    .addOption(monitor())
    .addOption(ownerOption())
    .action((name: string, options: TermsOptions) => set(name, options, context))
  command('rotate', 'give an account a new token, and print it; the old ones stay valid until --finish')
    .argument('<name>', "the account's name")
    .option('--finish', 'revoke all its tokens but the newest')
    .addOption(
      new Option('--revoke', 'revoke the old tokens at once, as when one has leaked').conflicts('finish'),
    )
    .action((name: string, options: RotateOptions) =>
      (options.finish ? finishRotation : rotate)(name, options, context),
    )
  command('remove', 'remove an account, which revokes its tokens and disconnects its peers')
    .argument('<name>', "the account's name")
    .action(async (name: string, options: Options) => {
      const target = targetOf(options, context)
      await edit(target, context, (document, before) => {
        if (!Object.hasOwn(before.accounts ?? {}, name))
          throw new UsageError(`${target.path} has no account ${name}`)
        document.deleteIn(['accounts', name])
        return (after) => requireExactChange(name, {}, { before, after })
      })
      context.terminal.print(options.json ? JSON.stringify({ removed: name }) : `Removed ${name}.`)
    })
  command('list', 'list the accounts, and check their file').action((options: Options) =>
    list(options, context),
  )
}

async function add(name: string, options: AddOptions, { terminal }: Context): Promise<void> {
  const { burstBytes, readOnly, peer: peers } = options
  const bytesPerDay = readOnly ? '0' : options.bytesPerDay
  const given = namespacesOf(options)
  const namespaces = given === undefined && readOnly ? null : given
  const token = peers === undefined ? newToken() : undefined
  const target = targetOf(options, { terminal })
  const isNew = !isThere(target.path)
  const home = target.kind === 'of-home' ? target.home : undefined
  const owner = await ownerOf(options.of, home, terminal)
  const confirm = owner ? undefined : await confirmation(home, name)
  const change: Change = (document, before) => {
    if (Object.hasOwn(before.accounts ?? {}, name))
      throw new UsageError(`${target.path} already has an account ${name}`)
    const terms = {
      bytesPerDay,
      burstBytes,
      namespaces: namespaces === null ? undefined : (namespaces ?? [`${name}/*`]),
      read: options.read ?? (peers || namespaces === null ? 'all' : 'own'),
    }
    // The credentials come last, so that a truncated entry grants nothing.
    const entry = {
      ...(options.monitor ? monitorTerms : terms),
      ...(owner ? { owner } : {}),
      ...(token === undefined ? { peers } : { tokens: [tokenHashOf(token)] }),
    }
    const known = document.get('accounts')
    if (!isMap(known) || known.items.length === 0) document.set('accounts', document.createNode({}))
    document.setIn(['accounts', name], document.createNode(entry))
    return (after) => {
      requireExactChange(name, {}, { before, after })
      confirm?.()
    }
  }
  await edit(target, { terminal }, change, options)
  if (isNew) terminal.note(`Created ${target.path}. Clients and peers now need an account.`)
  // `--read` alone looks like an auditor's account.
  if (options.read !== undefined && namespaces === undefined && sizeOf(bytesPerDay ?? '') !== 0)
    terminal.note(`${name} may also write to ${name}/*; --read-only forbids that.`)
  terminal.note(`Added ${name}.${token === undefined ? '' : ' Its token is shown only once:'}`)
  if (options.json) terminal.print(JSON.stringify({ name, token }))
  else if (token !== undefined) terminal.print(token)
}

/** `null` for all namespaces. */
function namespacesOf({ namespace, allNamespaces }: TermsOptions): readonly string[] | null | undefined {
  if (allNamespaces && namespace) throw new UsageError('--all-namespaces cannot be combined with --namespace')
  return allNamespaces ? null : namespace
}

async function set(name: string, options: TermsOptions, context: Context): Promise<void> {
  const { burstBytes, read, readOnly } = options
  const bytesPerDay = readOnly ? '0' : options.bytesPerDay
  const target = targetOf(options, context)
  const isUnlimited = bytesPerDay === 'unlimited'
  const changes: FieldChanges = {
    bytesPerDay: isUnlimited ? null : bytesPerDay,
    burstBytes: burstBytes === 'default' || (isUnlimited && burstBytes === undefined) ? null : burstBytes,
    namespaces: namespacesOf(options),
    read,
    owner: await ownerOf(options.of, target.kind === 'of-home' ? target.home : undefined, context.terminal),
    ...(options.monitor ? monitorTerms : {}),
  }
  if (Object.values(changes).every((value) => value === undefined))
    throw new UsageError('nothing to change: pass an option such as --bytes-per-day')
  const isClosed = target.kind === 'of-home' && closesAccounts(target.settings.config)
  await editEntry(name, target, context, (_, file) => {
    if (name !== 'anonymousClients' || file.anonymousClients !== undefined || changes.read !== undefined)
      return changes
    // A new entry keeps the rights of an absent one, which reads everything on an open node and nothing on a closed one.
    if (target.kind === 'apart')
      context.terminal.note(`The new ${name} may read everything. For a closed node, set --read none too.`)
    return { ...changes, read: isClosed ? 'none' : 'all' }
  })
  context.terminal.print(options.json ? JSON.stringify({ changed: name }) : `Changed ${name}.`)
}

async function rotate(name: string, options: RotateOptions, context: Context): Promise<void> {
  const token = newToken()
  await editTokens(name, options, context, (tokens) => [
    ...(options.revoke ? [] : tokens),
    tokenHashOf(token),
  ])
  context.terminal.note(
    options.revoke
      ? `Revoked the old tokens of ${name}. The new one is shown only once:`
      : `The old tokens of ${name} stay valid. Once its clients have the new one, or at once if a token has leaked, repeat this command with --finish. The new token is shown only once:`,
  )
  context.terminal.print(options.json ? JSON.stringify({ name, token }) : token)
}

async function finishRotation(name: string, options: Options, context: Context): Promise<void> {
  let revokedCount = 0
  await editTokens(name, options, context, (tokens) => {
    if (tokens.length === 0) throw new UsageError(`${name} has no token`)
    revokedCount = tokens.length - 1
    return tokens.slice(-1)
  })
  const text = `Revoked ${plural(revokedCount, 'token')} of ${name}; the newest stays valid.`
  context.terminal.print(options.json ? JSON.stringify({ name, revokedCount }) : text)
}

/** @param tokensAfter takes and returns hashes, the newest last. */
function editTokens(
  name: string,
  options: Options,
  context: Context,
  tokensAfter: (tokens: readonly string[]) => readonly string[],
): Promise<void> {
  if (isAnonymous(name)) throw new UsageError(`${name} has no tokens`)
  return editEntry(name, targetOf(options, context), context, ({ tokens = [] }) => ({
    tokens: tokensAfter(tokens),
  }))
}

function editEntry(
  name: string,
  target: Target,
  context: Context,
  changesOf: (entry: AccountEntry, file: AccountsFile) => FieldChanges,
): Promise<void> {
  if (!isThere(target.path))
    throw new UsageError(`${target.path}: not found; "diseq accounts add" creates it`)
  return edit(target, context, (document, before) => {
    const entry = entriesOf(before).get(name)
    if (entry === undefined) throw new UsageError(`${target.path} has no account ${name}`)
    const changes = changesOf(entry, before)
    changeEntry(document, name, changes)
    return (after) => requireExactChange(name, changes, { before, after })
  })
}

function targetOf({ home, accountsFile = '' }: Options, { terminal }: Pick<Context, 'terminal'>): Target {
  const given = withHomeFolder(plainValue(accountsFile))
  if (given !== '' && (home === undefined || !isHome(home))) return { kind: 'apart', path: given }
  if (home === undefined) throw new UsageError('no accounts file is named: pass --home or --accounts-file')
  requireHome(home)
  // Not this shell's variables: a node runs with those of its service, and records its accounts file in guards.yaml.
  const settings = loadSettings({ home, env: {} })
  const path = accountsPathOf(home, settings.config)
  if (given === '' || resolve(behindLinks(given)) === resolve(behindLinks(path)))
    return { kind: 'of-home', path, home, settings }
  terminal.note(`The accountsFile of ${home} is ${path}, not ${given}.`)
  return { kind: 'apart', path: given }
}

/** Resolves once a running node has reloaded the file. */
async function edit(
  target: Target,
  { terminal }: Pick<Context, 'terminal'>,
  change: Change,
  { newFile }: Pick<AddOptions, 'newFile'> = {},
): Promise<void> {
  if (target.kind === 'apart') return whileLocked(target.path, () => apply(target.path, change), wording)
  const { home, path, settings } = target
  const { token, processId } = homePaths(home)
  const loadedAt = () => statSync(token, { throwIfNoEntry: false })?.mtimeMs
  const isRequired = settings.config.requireAccounts === 'on'
  const before = await whileLocked(
    path,
    () => {
      const before = loadedAt()
      // A lost file must not be replaced by one without its accounts.
      const mayBeLost = isRequired && sourceOf(settings, 'requireAccounts') !== undefined && !isThere(path)
      if (mayBeLost && !newFile) throw missingAccounts(path, settings)
      apply(path, change)
      // An operator who has turned the option off allows anonymous writes on purpose.
      if (!isRequired && settings.layers.file.requireAccounts === undefined) requireAccounts(home, terminal)
      return before
    },
    wording,
  )
  if (!(await until(() => !isThere(processId) || loadedAt() !== before)))
    terminal.note('The node has not reloaded the file; if it is running, "diseq status" says why.')
}

/** Writes the file only if it is valid, before and after the change. */
function apply(path: string, change: Change): void {
  const text = isThere(path) ? readTextFile(path) : newAccountsText
  const document = accountsDocument(text)
  const check = change(document, readAccountsFile(text, path))
  const changed = accountsText(document)
  let file: AccountsFile
  try {
    file = readAccountsFile(changed, path)
  } catch (error) {
    throw new UsageError((error as Error).message.slice(path.length).replace(/^, line \d+: /, ''))
  }
  check(file)
  rewrite(path, changed)
}

function requireAccounts(home: string, terminal: Context['terminal']): void {
  const { config: path } = homePaths(home)
  const text = isThere(path) ? readTextFile(path) : ''
  const line = [/^requireAccounts *:.*$/m, /^#requireAccounts: off$/m].find((form) => form.test(text))
  const setting = 'requireAccounts: on'
  const changed = line === undefined ? `${text.trimEnd()}\n${setting}\n` : text.replace(line, setting)
  const expected = () => ({ ...readConfigFile(text, path), requireAccounts: 'on' })
  if (quietly(() => isDeepStrictEqual(readConfigFile(changed, path), expected()))) rewrite(path, changed)
  else terminal.note(`Set "${setting}" in ${path}, whose layout this command cannot change.`)
}

async function list(options: Options, { terminal }: Context): Promise<void> {
  const target = targetOf(options, { terminal })
  const file =
    target.kind === 'apart'
      ? readAccountsFile(readTextFile(target.path), target.path)
      : effectiveAccounts(accountsOfHome(target.home, target.settings) ?? {}, target.settings.config)
  const entries = entriesOf(file).set('anonymousPeers', { ...file.anonymousPeers, read: 'all' })
  const rows = [...entries].map(([name, { tokens = [], peers = [], read = 'none', ...terms }]) => ({
    name,
    ...terms,
    read,
    tokenCount: tokens.length,
    peers,
  }))
  if (options.json) {
    terminal.print(JSON.stringify({ accounts: rows }))
    return
  }
  const owners = await ownerNames(rows, target.kind === 'of-home' ? target.home : undefined)
  const cells = rows.map(({ name, bytesPerDay, namespaces, read, monitor, tokenCount, peers, owner }) => [
    name,
    bytesPerDay?.toLocaleString('en') ?? 'unlimited',
    formatText(namespaces?.join(' ') ?? 'all'),
    monitor !== 'on' || read === 'all' ? read : read === 'none' ? 'metrics' : `${read}, metrics`,
    [...(tokenCount === 0 ? [] : [plural(tokenCount, 'token')]), ...peers].join(' ') +
      (owner ? `, of ${formatText(owners.get(owner) ?? owner)}` : ''),
  ])
  terminal.print(table([['account', 'bytes/day', 'namespaces', 'read', 'credentials'], ...cells]))
}
