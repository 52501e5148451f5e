// Decides with whose rights a command runs when root uses the home of another user, who may have planted symlinks there.
//
// Root begins by reading only what that user could (state/storage/owner-reads.ts), and the files that the command line names. A
// command that works on the home then becomes its owner, once and for good. Root never writes where the owner can interfere.
import { statSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import type { Command } from 'commander'
import {
  canInterfere,
  claimDirectory,
  inaccessibleParentOf,
  isSharedAccountsFile,
  type Owner,
  otherOwnerOf,
  requireReachable,
  reserveHome,
  restrictRoot,
} from '../state/home/owner.ts'
import { canReplacePath, requireRootsPath } from '../state/home/root-paths.ts'
import { holdFile, plainValue, withHomeFolder } from '../state/home/text.ts'
import { become, isRestricted } from '../state/storage/owner-reads.ts'
import { behindLinks } from '../state/storage/whole-file.ts'
import { assert } from '../util/assert.ts'
import { quietly } from '../util/quietly.ts'
import { folder, hasDefaultNode } from './command.ts'
import type { Terminal } from './terminal.ts'

/** The options and arguments that name files, by commander's names. Any other value gives no rights to a file. */
const fileNames = {
  /** Root reads these before it becomes the owner. */
  inputs: ['genesis', 'checkpoint', 'senders', 'sign', 'add', 'request', 'files'],
  /** A command reads these again when they change, or in pieces. */
  others: ['file', 'cursor', 'state', 'tokenFile', 'clientCert', 'clientKey', 'accountsFile'],
}

/** The files that a client's command writes, or writes beside, by the command's name. */
const outputsOf: Readonly<Record<string, readonly string[]>> = {
  follow: ['cursor', 'checkpoint'],
  import: ['file', 'state'],
}

/** These work on root's files too. They drop root themselves, or leave the home to a child (state/home/owner-process.ts). */
const mixedCommands = ['accounts', 'backup', 'debug', 'move', 'restore', 'signing']

interface Pending {
  readonly owner: Owner
  readonly group: string
  readonly inputs: readonly string[]
  /** The paths that root has chosen. */
  readonly chosen: string[]
  readonly ownsProcess: boolean
}

/** Set while root runs a command for the home of another user. */
let pending: Pending | undefined

/** Call before a command reads anything, and call the result after it. @throws HomeError */
export function restrictRootFor(command: Command, { env, ownsProcess = false }: Terminal): () => void {
  const group = (command.parent?.parent ? command.parent : command).name()
  const home = homeOf(command, env)
  // The service's commands have their own child.
  if (home === undefined || group === 'service') return () => undefined
  const owner = otherOwnerOf(home)
  if (owner === undefined) return reserveHome(home)
  if (worksOnHome(command)) requireReachable(home, owner)
  const inputs = [...pathsIn(command, fileNames.inputs), ...formsOf(env.DISEQ_PASSPHRASE_FILE)]
  const chosen = [...inputs, ...pathsIn(command, fileNames.others), ...formsOf(env.DISEQ_ACCOUNTS_FILE)]
  // Commands replace the target of a symlink.
  chosen.push(...chosen.filter((path) => !canReplacePath(path, owner)).map((path) => behindLinks(path)))
  pending = { owner, group, inputs, chosen, ownsProcess }
  const release = restrictRoot(owner, chosen)
  return () => {
    pending = undefined
    release()
  }
}

/** Call once the command's credentials are loaded. */
export async function dropRootFor(command: Command): Promise<void> {
  if (pending === undefined || mixedCommands.includes(pending.group)) return
  const { owner, group } = pending
  const outputs = pathsIn(command, outputsOf[group] ?? [])
  if (worksOnHome(command) || outputs.some((path) => canReplacePath(path, owner))) await dropRoot()
}

/** Call before writing in a directory that root has named. Becomes the home's owner if that user can interfere there.
 *  @throws HomeError if a third user could redirect it. */
export async function prepareOutput(directory: string): Promise<void> {
  if (pending !== undefined) {
    claimDirectory(directory, pending.owner)
    if (canInterfere(directory, pending.owner)) await dropRoot()
    else pending.chosen.push(directory)
  }
  claimDirectory(directory)
  requireRootsPath(directory, { remedy: "choose a directory of root's or of the home's owner" })
}

/** Call before editing an accounts file. Becomes the home's owner unless the file is root's to edit.
 *  @returns the path to use. */
export async function prepareAccountsEdit(path: string): Promise<string> {
  if (pending === undefined) return path
  const target = behindLinks(path)
  if (!isRestricted(target) || isSharedAccountsFile(target, pending.owner)) return target
  await dropRoot()
  return path
}

/** Becomes the home's owner for good. Does nothing unless this process is root, and the home is another user's. */
export async function dropRoot(): Promise<void> {
  if (pending === undefined) return
  const { owner, group, inputs, ownsProcess } = pending
  assert(ownsProcess, 'only a command with a process of its own can drop root')
  for (const path of inputs) holdFile(path)
  if (inaccessibleParentOf(fileURLToPath(import.meta.url), owner) !== undefined)
    await (await import('./late-modules.ts')).loadLateModules(group)
  become(owner)
  pending = undefined
}

/** False once root has become a home's owner, if DISEQ is installed below /root. */
export function canReadProgram(): boolean {
  return quietly(() => statSync(fileURLToPath(import.meta.url))) !== undefined
}

function pathsIn(command: Command, names: readonly string[]): string[] {
  const argument = (name: string) =>
    command.processedArgs[command.registeredArguments.findIndex((each) => each.name() === name)]
  return names.flatMap((name) => command.getOptionValue(name) ?? argument(name)).flatMap(formsOf)
}

/** Commands accept a path in quotes or with a tilde, and a validator's record as PATH=POWER. */
function formsOf(value: unknown): string[] {
  if (typeof value !== 'string') return []
  const forms = [value, withHomeFolder(plainValue(value)), value.replace(/=\d+$/, '')]
  return [...new Set(forms)].filter((path) => path !== '')
}

function homeOf(command: Command, env: Terminal['env']): string | undefined {
  if (command.name() === 'move') return command.processedArgs[0]
  if (makesHomes(command)) return command.getOptionValue('output')
  const usesHome = hasDefaultNode(command) || command.options.some(({ long }) => long === '--home')
  return (
    command.getOptionValue('home') ?? (usesHome ? quietly(() => folder(env.DISEQ_HOME ?? '')) : undefined)
  )
}

/** A command whose `--home` is DISEQ_HOME works on the home. The others only find their node and its token there. */
function worksOnHome(command: Command): boolean {
  return makesHomes(command) || command.options.some(({ envVar }) => envVar === 'DISEQ_HOME')
}

/** A test network's directory counts as a home, so that its homes belong to the user in whose directory they are. */
function makesHomes(command: Command): boolean {
  return ['testnet', 'devnet'].includes(command.name()) && command.getOptionValue('temporary') !== true
}
