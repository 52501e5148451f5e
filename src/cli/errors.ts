// Error messages and exit codes of commands. Each message is one line that says what went wrong, where, and what to
// do.
import { CredentialsDropped } from '../client/transport/errors.ts'
import { CommanderError } from 'commander'
import { ClientError } from '../client/index.ts'
import { HomeError } from '../state/home/home.ts'
import { hasOwnersRights } from '../state/storage/owner-reads.ts'
import { lowPortRefusal } from '../util/errors.ts'

/** Incorrect usage: exit code 2. */
export class UsageError extends Error {}

/** The command failed: exit code 1. */
export class Failure extends Error {}

export const exitCodes = { done: 0, failed: 1, wrongUsage: 2 } as const

interface Explanation {
  readonly exitCode: number
  /** Undefined if the error has already been printed. */
  readonly line: string | undefined
}

/** Damage of the database or its trie: missing data, or data that differs from what was written. */
const damageCodes = ['corrupted', 'missing-page', 'bad-page', 'bad-trie', 'bad-checkpoint', 'missing-data']
const damageHint =
  '; move the "database" directory (and nothing else) out of the home, then restart: the node will resync the chain'

/** Home errors that need a different command, arguments or config; a restart would fail the same way. */
const usageCodes = [
  'wrong-config',
  'wrong-genesis',
  'wrong-keys',
  'wrong-file',
  'not-text',
  'missing',
  'exists',
  'contradiction',
  'exported',
]

/** The home holds files of another network or validator; a restart would fail the same way. */
const otherNetworkCodes = ['other-genesis', 'record-of-another']

export function explain(error: unknown): Explanation {
  if (error instanceof CommanderError) {
    const isWrong = error.exitCode !== 0
    // Without a command, commander has already printed the help instead of an error.
    const line = isWrong && error.code !== 'commander.help' ? commanderLine(error.message) : undefined
    return { exitCode: isWrong ? exitCodes.wrongUsage : exitCodes.done, line }
  }
  if (error instanceof UsageError) return { exitCode: exitCodes.wrongUsage, line: error.message }
  if (error instanceof HomeError) {
    const exitCode = usageCodes.includes(error.code) ? exitCodes.wrongUsage : exitCodes.failed
    return { exitCode, line: error.message }
  }
  const isOfOther = otherNetworkCodes.includes((error as { code?: string } | undefined)?.code ?? '')
  return { exitCode: isOfOther ? exitCodes.wrongUsage : exitCodes.failed, line: lineOf(error) }
}

/** Formats an error as one line: what went wrong and what to do. */
export function lineOf(error: unknown): string {
  if (error instanceof Failure) return error.message
  if (error instanceof ClientError) {
    const hint = hintFor(error)
    return hint === '' ? error.message : `${error.message.replace(/\.$/, '')}${hint}`
  }
  const { code, syscall, path, message } = (error ?? {}) as Partial<NodeJS.ErrnoException>
  // Match on the text, because libraries that listen on several addresses wrap the system error.
  const taken = /EADDRINUSE[^\n]*?(\S+:\d+)$/m.exec(message ?? '')
  if (taken !== null)
    return `${taken[1]}: address already in use; choose another port, or stop the program that is using it`
  const denied = /^listen EACCES[^\n]*?(\S+:\d+)$/m.exec(message ?? '')
  if (denied !== null) return `${denied[1]}: ${lowPortRefusal}`
  if (code !== undefined && syscall !== undefined) return systemLine({ code, syscall, path, message })
  // LevelDB reports the system error only as text.
  if (code === 'open-failed' && hasOwnersRights() && /permission denied/i.test(message ?? ''))
    return `${oneLine(message ?? '')}; root works in a home as the home's owner, so give the database's files to that user`
  // A typed error from another module, whose message is already fit for users.
  if (code !== undefined && message !== undefined)
    return `${oneLine(message)}${damageCodes.includes(code) ? damageHint : ''}`
  return `unexpected error: ${oneLine(message ?? String(error))} (use --log-level debug for a stack trace, and please report it)`
}

function hintFor(error: ClientError): string {
  switch (error.code) {
    case 'unreachable':
      return '; start a node ("systemctl start diseq" on a server, "npm start" in a checkout), or choose another with --node'
    case 'busy':
      return '; retry later, or choose another node with --node'
    case 'bad-reply':
      return '; check --node'
    case 'bad-proof':
      return '; choose another node with --node, and check that --genesis matches its network'
    case 'other-chain':
      return '; omit the position to follow that chain, or choose a node of the other network with --node'
    case 'refused':
      return error.status === 401 && !(error instanceof CredentialsDropped)
        ? ' (set DISEQ_TOKEN or --token-file, or put USER:PASSWORD@ in the URL; to read on the server itself, pass --home)'
        : ''
    case 'outcome-unknown':
      return `; check with "diseq proof ID": ${error.ids?.slice(0, 5).join(', ')}`
    case 'aborted':
    case 'duplicate':
    case 'not-placed':
    case 'timeout':
    case 'failed':
      return ''
  }
}

function systemLine({
  code,
  syscall,
  path,
  message,
}: {
  code: string
  syscall: string
  path: string | undefined
  message: string | undefined
}): string {
  const location = path ?? oneLine(message ?? syscall)
  switch (code) {
    case 'ENOENT':
      return `${location}: no such file or directory`
    case 'EACCES':
    case 'EPERM':
      return hasOwnersRights(path)
        ? `${location}: permission denied for the home's owner, as whom root works in a home; check who owns this file, and where a symlink leads`
        : `${location}: permission denied; use another directory, or run as its owner`
    case 'EISDIR':
      return `${location}: expected a file, but found a directory`
    case 'ENOTDIR':
      return `${location}: expected a directory, but found a file`
    case 'EEXIST':
      return `${location}: already exists; use another path`
    case 'EROFS':
      return `${location}: read-only file system; use another directory`
    case 'ENOSPC':
    case 'EDQUOT':
      return `${location}: the disk is full`
    case 'EIO':
      return `${location}: I/O error (${syscall}); check the disk and its mount, then try again`
    case 'EFBIG':
      return `${location}: file too large; check for a full disk or a file size limit (ulimit -f)`
    default:
      return `${location}: ${code} (${syscall})`
  }
}

function commanderLine(message: string): string {
  // commander puts its suggestion on a separate line.
  return `${oneLine(message.replace(/^error: /, '')).replace(/\.$/, '')}; see --help`
}

/** Strips the stack trace that some libraries append to a message, and joins the remaining lines. */
function oneLine(text: string): string {
  return (text.split(/\n\s+at /)[0] ?? '').trim().replace(/\s*\n\s*/g, ' ')
}
