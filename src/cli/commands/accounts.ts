// `diseq accounts`: edits a node's accounts file, keeping its comments. A running node reloads the file by itself.
import { type Command, InvalidArgumentError, Option } from 'commander'
import { isMap } from 'yaml'
import { type AccountEntry, type AccountsFile, newToken, tokenHashOf } from '../../state/accounts/index.ts'
import { checkAccessSettings, requireAnonymousEntries } from '../../state/home/access-checks.ts'
import { accountsOfHome, readAccountsFile, sizeOf } from '../../state/home/accounts-file.ts'
import { refusesAnonymousWrites, effectiveAccounts } from '../../state/home/closed.ts'
import { loadSettings } from '../../state/home/config.ts'
import { permissioningOf } from '../../state/home/guard-rules.ts'
import { isThere, readTextFile } from '../../state/home/text.ts'
import { type CommonOptions, type Context, homeOption, newCommand } from '../command.ts'
import { UsageError } from '../errors.ts'
import { formatText, plural, shellWord, table } from '../format.ts'
import { ownerOption } from '../owners.ts'
import {
  changeEntry,
  entriesOf,
  type FieldChanges,
  isAnonymous,
  requireExactChange,
} from './accounts/entry-edits.ts'
import { type Change, type EditOptions, edit, type Target, targetOf } from './accounts/file-edit.ts'
import { ownerNames, ownerOf, requireRemovable } from './accounts/ownership.ts'
import { patternText, requireNamedRights, rightsText } from './accounts/rights.ts'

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
    .option('--bytes-per-day <size>', 'its quota; 0 for no writes (default: 1GB)', size)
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
      const target = targetOf(options, context.terminal)
      if (target.kind === 'of-home') await requireRemovable(name, target.path, target.home)
      await edit(target, context.terminal, (document, before) => {
        if (!Object.hasOwn(before.accounts ?? {}, name))
          throw new UsageError(`${target.path} has no account ${name}`)
        document.deleteIn(['accounts', name])
        return (after) => requireExactChange(name, {}, { before, after })
      })
      context.terminal.print(options.json ? JSON.stringify({ removed: name }) : `Removed ${name}.`)
    })
  command('list', 'list the accounts, and check that a node would start with them').action(
    (options: Options) => list(options, context),
  )
}

async function add(name: string, options: AddOptions, { terminal }: Context): Promise<void> {
  const { burstBytes, readOnly, peer: peers } = options
  const bytesPerDay = readOnly ? '0' : (options.bytesPerDay ?? '1GB')
  const writeOptions = [options.bytesPerDay, readOnly, burstBytes, peers]
  // `--read all` alone looks like an auditor's account, yet the defaults would let it write.
  if (
    options.read?.trim().toLowerCase() === 'all' &&
    namespacesOf(options) === undefined &&
    !writeOptions.some(Boolean)
  )
    throw new UsageError(
      `--read all does not say whether ${name} may write; add --read-only, or --namespace ${shellWord(`${name}/*`)}`,
    )
  const given = namespacesOf(options)
  const namespaces = given === undefined && readOnly ? null : given
  const token = peers === undefined ? newToken() : undefined
  const target = targetOf(options, terminal)
  const isNew = !isThere(target.path)
  const owner = await ownerOf(name, options.of, target, terminal)
  let rights = ''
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
      requireAnonymousEntries(
        after,
        target.path,
        target.kind === 'of-home' ? target.settings.config : undefined,
      )
      rights = rightsText(name, entriesOf(after).get(name) ?? {})
    }
  }
  await edit(target, terminal, change, { newFile: options.newFile, isGrant: true })
  if (isNew) terminal.note(`Created ${target.path}. ${newFileEffect(target)}`)
  terminal.note(`Added ${name}. ${rights}${token === undefined ? '' : ' Its token is shown only once:'}`)
  if (options.json) terminal.print(JSON.stringify({ name, token }))
  else if (token !== undefined) terminal.print(token)
}

function newFileEffect(target: Target): string {
  return target.kind === 'of-home' && permissioningOf(target.settings) === 'off'
    ? 'Clients now need an account. Any peer can still read everything, because permissioned is off.'
    : 'Clients and peers now need an account.'
}

/** `null` for all namespaces. */
function namespacesOf({ namespace, allNamespaces }: TermsOptions): readonly string[] | null | undefined {
  if (allNamespaces && namespace) throw new UsageError('--all-namespaces cannot be combined with --namespace')
  return allNamespaces ? null : namespace
}

async function set(name: string, options: TermsOptions, context: Context): Promise<void> {
  const { burstBytes, read, readOnly } = options
  const bytesPerDay = readOnly ? '0' : options.bytesPerDay
  const target = targetOf(options, context.terminal)
  const isUnlimited = bytesPerDay === 'unlimited'
  const changes: FieldChanges = {
    bytesPerDay,
    burstBytes: burstBytes === 'default' || (isUnlimited && burstBytes === undefined) ? null : burstBytes,
    namespaces: namespacesOf(options),
    read,
    owner: options.of === undefined ? undefined : await ownerOf(name, options.of, target, context.terminal),
    ...(options.monitor ? monitorTerms : {}),
  }
  if (Object.values(changes).every((value) => value === undefined))
    throw new UsageError('nothing to change: pass an option such as --bytes-per-day')
  const entry = await editEntry(name, target, context, (_, file) =>
    name === 'anonymousClients' && file.anonymousClients === undefined
      ? { ...changes, ...absentClientTerms(target, changes) }
      : changes,
  )
  const { tokens: _, peers: __, ...rights } = entry
  context.terminal.print(
    options.json
      ? JSON.stringify({ changed: name, ...rights })
      : `Changed ${name}. ${rightsText(name, entry)}`,
  )
}

/** A new `anonymousClients` keeps the other rights of an absent one, which may do everything on an open node and nothing on a
 *  closed one. @throws UsageError if the node is unknown. */
function absentClientTerms(target: Target, { read, bytesPerDay }: FieldChanges): FieldChanges {
  if (target.kind === 'of-home')
    return refusesAnonymousWrites(target.settings.config)
      ? { bytesPerDay: bytesPerDay ?? '0', read: read ?? 'none' }
      : { bytesPerDay: bytesPerDay ?? 'unlimited', read: read ?? 'all' }
  if (read !== undefined) return {}
  throw new UsageError(
    `${target.path} does not say what anonymousClients may read; add --read none or --read all`,
  )
}

async function rotate(name: string, options: RotateOptions, context: Context): Promise<void> {
  const token = newToken()
  const kept = (tokens: readonly string[]) => (options.revoke ? [] : tokens)
  await editTokens(name, options, context, (tokens) => [...kept(tokens), tokenHashOf(token)], {
    isGrant: !options.revoke,
  })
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
  editOptions?: EditOptions,
): Promise<AccountEntry> {
  if (isAnonymous(name)) throw new UsageError(`${name} has no tokens`)
  const changesOf = ({ tokens = [] }: AccountEntry) => ({ tokens: tokensAfter(tokens) })
  return editEntry(name, targetOf(options, context.terminal), context, changesOf, editOptions)
}

/** Resolves with the entry as the node applies it. */
async function editEntry(
  name: string,
  target: Target,
  { terminal }: Context,
  changesOf: (entry: AccountEntry, file: AccountsFile) => FieldChanges,
  editOptions?: EditOptions,
): Promise<AccountEntry> {
  if (!isThere(target.path))
    throw new UsageError(`${target.path}: not found; "diseq accounts add" creates it`)
  const appliedIn = (file: AccountsFile) =>
    entriesOf(target.kind === 'of-home' ? effectiveAccounts(file, target.settings.config) : file).get(name) ??
    {}
  let applied: AccountEntry = {}
  const change: Change = (document, before) => {
    const entry = entriesOf(before).get(name)
    if (entry === undefined) throw new UsageError(`${target.path} has no account ${name}`)
    const changes = changesOf(entry, before)
    changeEntry(document, name, changes)
    return (after) => {
      requireExactChange(name, changes, { before, after })
      applied = appliedIn(after)
      requireNamedRights(name, changes, appliedIn(before), applied)
    }
  }
  await edit(target, terminal, change, editOptions)
  return applied
}

async function list(options: Options, { terminal }: Context): Promise<void> {
  const target = targetOf(options, terminal)
  const file =
    target.kind === 'apart'
      ? readAccountsFile(readTextFile(target.path), target.path)
      : effectiveAccounts(accountsOfHome(target.home, target.settings) ?? {}, target.settings.config)
  // With this shell's variables, so that an operator can check those of the service before an upgrade.
  if (target.kind === 'of-home')
    await checkAccessSettings(target.home, loadSettings({ home: target.home, env: terminal.env }))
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
    formatText(namespaces?.map(patternText).join(' ') ?? 'all'),
    monitor !== 'on' || read === 'all' ? read : read === 'none' ? 'metrics' : `${read}, metrics`,
    [...(tokenCount === 0 ? [] : [plural(tokenCount, 'token')]), ...peers].join(' ') +
      (owner ? `, of ${formatText(owners.get(owner) ?? owner)}` : ''),
  ])
  terminal.print(table([['account', 'bytes/day', 'namespaces', 'read', 'credentials'], ...cells]))
}
