// The CLI dispatcher: runs a command, and maps its errors to a one-line message and an exit code.
import { type Command, CommanderError } from 'commander'
import { refuseRehearsal } from '../state/home/backup/rehearsal.ts'
import { refuseHalfRestored } from '../state/home/backup/unfinished-restore.ts'
import { softwareVersion } from '../node/process/version.ts'
import { type Context, defaultNode, hasDefaultNode } from './command.ts'
import {
  addCredentialOptions,
  keepCredentials,
  loadCredentials,
  needsAccount,
  withoutSecrets,
} from './credentials.ts'
import { dropRootFor, restrictRootFor } from './drop-root.ts'
import { exitCodes, explain, UsageError } from './errors.ts'
import { formatOutput, formatText } from './format.ts'
import { helpWidthOf } from './help.ts'
import { homeVariableHint, refuseBackup } from './home-folder.ts'
import { Silence } from './silence.ts'
import type { Terminal } from './terminal.ts'
import { TerminalCommand } from './terminal-command.ts'
import { mistakeIn, normalizeArguments } from './typed-words.ts'

type AddCommand = (program: Command, context: Context) => void

/** By their headings in `--help`. Only the invoked command is loaded, because loading all of them doubles the startup time. */
const commands: Record<string, Record<string, () => Promise<AddCommand>>> = {
  'Try it on this machine:': {
    devnet: async () => (await import('./commands/devnet.ts')).addDevnetCommand,
    testnet: async () => (await import('./commands/testnet.ts')).addTestnetCommand,
  },
  'Send and read messages:': {
    send: async () => (await import('./commands/send.ts')).addSendCommand,
    import: async () => (await import('./commands/import.ts')).addImportCommand,
    'sender-key': async () => (await import('./commands/sender-key.ts')).addSenderKeyCommand,
    follow: async () => (await import('./commands/follow.ts')).addFollowCommand,
    message: async () => (await import('./commands/message.ts')).addMessageCommand,
    block: async () => (await import('./commands/block.ts')).addBlockCommand,
    pool: async () => (await import('./commands/pool.ts')).addPoolCommand,
    open: async () => (await import('./commands/open.ts')).addOpenCommand,
  },
  'Prove and verify:': {
    proof: async () => (await import('./commands/proof.ts')).addProofCommand,
    verify: async () => (await import('./commands/verify.ts')).addVerifyCommand,
    checkpoint: async () => (await import('./commands/checkpoint.ts')).addCheckpointCommand,
    attest: async () => (await import('./commands/attest.ts')).addAttestCommand,
  },
  'Launch or join a network:': {
    keys: async () => (await import('./commands/keys.ts')).addKeysCommand,
    genesis: async () => (await import('./commands/genesis.ts')).addGenesisCommand,
    init: async () => (await import('./commands/init.ts')).addInitCommand,
    validators: async () => (await import('./commands/validators.ts')).addValidatorsCommand,
  },
  'Run a node:': {
    start: async () => (await import('./commands/start.ts')).addStartCommand,
    service: async () => (await import('./commands/service.ts')).addServiceCommand,
    status: async () => (await import('./commands/status.ts')).addStatusCommand,
    access: async () => (await import('./commands/access.ts')).addAccessCommand,
    signer: async () => (await import('./commands/signer.ts')).addSignerCommand,
    kubernetes: async () => (await import('./commands/kubernetes.ts')).addKubernetesCommand,
    'blob-proxy': async () => (await import('./commands/blob-proxy.ts')).addBlobProxyCommand,
  },
  'Accounts and billing:': {
    accounts: async () => (await import('./commands/accounts.ts')).addAccountsCommand,
    account: async () => (await import('./commands/account.ts')).addAccountCommand,
    usage: async () => (await import('./commands/usage.ts')).addUsageCommand,
  },
  'Maintain and repair a node:': {
    backup: async () => (await import('./commands/backup.ts')).addBackupCommand,
    restore: async () => (await import('./commands/restore.ts')).addRestoreCommand,
    check: async () => (await import('./commands/check.ts')).addCheckCommand,
    inspect: async () => (await import('./commands/inspect.ts')).addInspectCommand,
    move: async () => (await import('./commands/move.ts')).addMoveCommand,
    signing: async () => (await import('./commands/signing.ts')).addSigningCommand,
    fork: async () => (await import('./commands/fork.ts')).addForkCommand,
    debug: async () => (await import('./commands/debug.ts')).addDebugCommand,
  },
  'Tools:': {
    bench: async () => (await import('./commands/bench.ts')).addBenchCommand,
    simulate: async () => (await import('./commands/simulate.ts')).addSimulateCommand,
    completion: async () => (await import('./commands/completion.ts')).addCompletionCommand,
  },
}

/** Runs `diseq` with these arguments and resolves with its exit code. Never throws. */
export async function runCli(args: readonly string[], terminal: Terminal): Promise<number> {
  // Untrusted names, paths and messages must not move the cursor or forge lines.
  const print = (line: string) => terminal.print(formatOutput(line))
  const note = (line: string) => terminal.note(formatOutput(line))
  const silence = new Silence({ ...terminal, print, note })
  const context: Context = { terminal: silence.terminal, exitCode: exitCodes.done }
  const forgetCredentials = keepCredentials()
  let call: Call | undefined
  try {
    const program = await makeProgram(context, args[0])
    call = callOf(args, program)
    silence.watch(call.command)
    await program.parseAsync([...call.names, ...call.words], { from: 'user' })
    return context.exitCode
  } catch (error) {
    const mistake =
      call !== undefined && error instanceof CommanderError
        ? mistakeIn(error, call.words, call.command)
        : undefined
    const { exitCode, line } = explain(mistake === undefined ? error : new UsageError(mistake))
    const hint = homeVariableHint(error, terminal.env)
    const shown = (text = '') => withoutSecrets(text, [...args, terminal.env.DISEQ_NODE])
    if (line !== undefined) terminal.note(`diseq: ${formatText(shown(line + hint))}`)
    if (isDebugging(args) && error instanceof Error) terminal.note(shown(error.stack))
    return exitCode
  } finally {
    context.afterCommand?.()
    silence.end()
    forgetCredentials()
  }
}

/** Builds the program with only the invoked command, or with all commands for the help and the reference. */
export async function makeProgram(context: Context, called?: string): Promise<Command> {
  const { terminal } = context
  const program = new TerminalCommand('diseq', terminal.env)
  program.description(
    'A distributed message sequencer: one verifiable order of messages for parties that do not trust each other.',
  )
  program.version(softwareVersion(), '-v, --version', 'print the version')
  program.helpOption('-h, --help', 'show this help')
  program.exitOverride()
  program.configureOutput({
    getOutHelpWidth: () => helpWidthOf(terminal),
    getErrHelpWidth: () => helpWidthOf(terminal),
    writeOut: (text) => terminal.print(text.trimEnd()),
    // Errors are thrown and printed in one place. Only the help shown when no command is given is printed here.
    writeErr: (text) => {
      if (!text.startsWith('error: ')) terminal.note(text.trimEnd())
    },
  })
  program.hook('preAction', async (_, command) => {
    // Commands that print without end stop with their reader, and `send` stops at its next line and reports the rest.
    // All others finish, because an early exit with code 0 would claim that their work is done.
    if (['follow', 'devnet', 'simulate'].includes(command.name())) terminal.endWithReader?.()
    else if (command.name() !== 'send') terminal.outliveReader?.()
    for (const flag of (command as TerminalCommand).overridden)
      throw new UsageError(`${flag} is given more than once, with different values; keep only one`)
    context.afterCommand = restrictRootFor(command, terminal)
    const home: unknown = command.getOptionValue('home')
    if (typeof home === 'string' && command.name() !== 'restore') refuseBackup(home)
    // A pod's init container waits for the restore, and the service's commands check for themselves.
    const handlesRestore =
      command.name() === 'restore' || ['kubernetes', 'service'].includes(command.parent?.name() ?? '')
    if (typeof home === 'string' && !handlesRestore) refuseHalfRestored(home)
    if (typeof home === 'string' && ['start', 'signer', 'resume'].includes(command.name()))
      refuseRehearsal(home)
    if (typeof home === 'string' && needsAccount(command))
      (await import('./home-node.ts')).defaultToNodeOfHome(command, home)
    const finishHome =
      home === undefined && terminal.env.DISEQ_HOME && hasDefaultNode(command)
        ? (await import('./home-variable.ts')).useHomeVariable(command, terminal.env)
        : undefined
    await loadCredentials(command, terminal, () => defaultNode(terminal.env))
    await finishHome?.()
    await dropRootFor(command)
  })
  const all = Object.entries(commands).flatMap(([heading, group]) =>
    Object.entries(group).map(([name, load]) => ({ heading, name, load })),
  )
  // Shell completion needs all commands.
  const own = all.filter(({ name }) => name === called && name !== 'completion')
  const loaded = await Promise.all(
    (own.length > 0 ? own : all).map(async ({ heading, load }) => ({ heading, add: await load() })),
  )
  for (const { heading, add } of loaded) add(program.commandsGroup(heading), context)
  // It joins the last group.
  program.helpCommand('help [command]', 'show help for a command')
  addCredentialOptions(program)
  return program
}

interface Call {
  readonly command: Command
  /** The command path, such as `signing resume`. */
  readonly names: readonly string[]
  readonly words: readonly string[]
}

/** Normalizes the arguments for the parser, including alternative ways to ask for the help or the version. */
function callOf(args: readonly string[], program: Command): Call {
  const [first = '', ...rest] = args
  if (first === '-V' || first === 'version')
    return { command: program, names: [], words: ['--version', ...rest] }
  const isHelp = first === 'help'
  const given = isHelp ? rest : [...args]
  const names: string[] = []
  let command = program
  for (const word of given.slice(0, 2)) {
    const found = command.commands.find((child) => child.name() === word.toLowerCase())
    if (found === undefined) break
    names.push(found.name())
    command = found
  }
  const [next] = given.slice(names.length)
  // Pass the unknown argument alone, so that the parser reports it; with --help it would print the parent command's
  // help instead.
  const isUnknown = command.commands.length > 0 && next !== undefined && !/^(-|help$)/.test(next)
  if (isUnknown && (isHelp || given.some((arg) => arg === '--help' || arg === '-h')))
    return { command, names, words: [next] }
  return {
    command,
    names,
    words: isHelp
      ? ['--help']
      : normalizeArguments(withoutComment(given.slice(names.length), command), command),
  }
}

/** zsh passes a pasted trailing comment as arguments. Commands that take arguments keep it, because `#` may be one. */
function withoutComment(words: readonly string[], command: Command): readonly string[] {
  const at = words.findIndex((word, index) => word === '#' && words[index - 1]?.startsWith('-') !== true)
  return at < 0 || command.registeredArguments.length > 0 ? words : words.slice(0, at)
}

/** Reads the arguments directly, because parsing them may have failed. */
function isDebugging(args: readonly string[]): boolean {
  return args.some((arg, at) => {
    const level = arg === '--log-level' ? args[at + 1] : arg.startsWith('--log-level=') ? arg.slice(12) : ''
    return level === 'debug' || level === 'trace'
  })
}
