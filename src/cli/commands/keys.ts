// `diseq keys`: generates a node's keys if necessary, and prints its public validator record. It also rotates them.
import { statSync } from 'node:fs'
import { type Command, Option } from 'commander'
import { isEncrypted } from '../../state/home/encrypted-key.ts'
import { homePaths } from '../../state/home/home.ts'
import { HomeError } from '../../state/home/home-error.ts'
import { finishRotation, nextKeysHome, retiredHomes, waitingHome } from '../../state/home/key-rotation.ts'
import {
  hasKeys,
  hasNodeKeyAlone,
  isSignerHome,
  publicNodeKeyOf,
  publicVotingKeysOf,
  randomKeys,
  readKeys,
  sealKeys,
  writeKeys,
} from '../../state/home/keys.ts'
import { readNewPassphrase } from '../../state/home/passphrase.ts'
import { readTextFile } from '../../state/home/text.ts'
import { validatorRecordOf } from '../../state/home/validator-record.ts'
import { type CommonOptions, type Context, homeOption, integerOption, newCommand } from '../command.ts'
import { UsageError } from '../errors.ts'
import { formatTime } from '../format.ts'
import { requireHome } from '../home-folder.ts'
import { makeHomePrivate, requirePrivateKeys } from '../../state/home/privacy.ts'
import { isReservedName, reservedNameReason } from '../../state/membership/names.ts'
import { editLists } from '../peer-lists.ts'

interface Options extends CommonOptions {
  readonly home: string
  readonly name: string
  readonly power: number
  readonly ownVrfKey?: true
  readonly encrypt?: true
  readonly decrypt?: true
  readonly rotate?: true
  readonly finish?: true
}

export function addKeysCommand(program: Command, context: Context): void {
  newCommand(program, 'keys', "generate a node's keys, and print its public validator record")
    .addOption(homeOption())
    .option(
      '--name <name>',
      'human-readable validator name (at most 64 bytes)',
      // Commands refer to validators by name, and leading or trailing whitespace is invisible.
      (text: string) => text.trim(),
      '',
    )
    .option('--power <n>', 'voting power', integerOption({ min: 1, max: 0xffff_ffff }), 1)
    .option('--own-vrf-key', 'generate an independent VRF key instead of deriving it from the voting key')
    .option('--encrypt', 'encrypt the voting and VRF keys with a passphrase, prompted for at the terminal')
    .addOption(
      new Option('--decrypt', 'decrypt the keys and store them unencrypted').conflicts([
        'encrypt',
        'ownVrfKey',
      ]),
    )
    .option('--rotate', 'generate new keys beside the present ones, and print their record')
    .addOption(
      new Option('--finish', 'with --rotate: switch a stopped node to the new keys').conflicts([
        'encrypt',
        'decrypt',
        'ownVrfKey',
      ]),
    )
    .action((options: Options) => {
      if (options.rotate) return (options.finish ? switchKeys : makeNextKeys)(options, context)
      if (options.finish) throw new UsageError('--finish requires --rotate')
      if (isReservedName(options.name)) throw new UsageError(`--name: ${reservedNameReason}`)
      return makeOrShowKeys(options, context)
    })
}

function makeNextKeys(options: Options, context: Context): void {
  const { home, name, decrypt } = options
  requireHome(home)
  const next = nextKeysHome(home)
  if (name === '') throw new UsageError('--rotate requires --name; it may be the present name')
  // Whoever has stolen the present keys may have the waiting ones too, but a signed request may name those.
  if (hasKeys(next))
    throw new HomeError(
      'exists',
      `${next}: new keys have been waiting since ${formatTime(statSync(homePaths(next).nodeSeed).mtimeMs)}; if this home's keys may have been stolen since, delete that directory and repeat the command. Otherwise print their record with "diseq keys --name NAME --home ${next}"`,
    )
  const staysEncrypted = !decrypt && isEncrypted(readTextFile(homePaths(home).votingSeed))
  makeOrShowKeys({ ...options, home: next, ...(staysEncrypted && { encrypt: true }) }, context)
  context.terminal.note(
    `New peer id: ${publicNodeKeyOf(next).peerId}. Once the change request is signed, stop the node and run "diseq keys --rotate --finish".`,
  )
}

async function switchKeys({ home, json }: Options, { terminal }: Context): Promise<void> {
  requireHome(home)
  const { peerId, retired } = await finishRotation(home, (old) => deny(home, old))
  if (json) return terminal.print(JSON.stringify({ home, peerId, retired }))
  terminal.print(`${home} now has the new keys. Start the node, and submit the change request.`)
  terminal.print(
    `The old keys are in ${retired}. The node still needs them, until "diseq status" says that they can be deleted.`,
  )
}

/** The old key stays a validator's for a while, so a thief could read and write through this node. */
function deny(home: string, peerId: string): Promise<void> {
  return editLists(home, ({ allowlist, denylist }) => ({
    allowlist,
    denylist: [...new Set([...denylist, peerId])],
  }))
}

function makeOrShowKeys(options: Options, { terminal }: Context): void {
  const { home, name, power, ownVrfKey, encrypt, decrypt } = options
  const folder = homePaths(home).keys
  const hadKeys = hasKeys(home)
  // Prompt before generating the keys, so that a failed prompt does not leave them unencrypted.
  const early = encrypt && !hadKeys ? readNewPassphrase(folder) : undefined
  if (hadKeys) {
    if (ownVrfKey)
      throw new UsageError(`${folder}: keys already exist; --own-vrf-key applies only to new keys`)
    terminal.note(`Using the existing keys in ${folder}.`)
  } else {
    writeKeys(home, randomKeys({ hasOwnVrfSecret: ownVrfKey === true }))
    terminal.note(`Generated keys in ${folder}. Back them up and keep them secret.`)
    const command = options.rotate ? 'validators propose' : 'genesis'
    terminal.note(`The validator record below is public; it is the input to "diseq ${command}".`)
  }
  makeHomePrivate(home)
  requirePrivateKeys(home)
  if (hasNodeKeyAlone(home)) {
    printNodeKey(home, terminal)
    return
  }
  const isSigner = isSignerHome(home)
  if (isSigner)
    terminal.note("This is a remote signer's home. Without a node key, it has no validator record.")
  const record = isSigner ? publicVotingKeysOf(home) : validatorRecordOf(readKeys(home), { name, power })
  if (encrypt || decrypt) {
    const passphrase = encrypt ? (early ?? readNewPassphrase(folder)) : undefined
    // The node reads its retired keys with the same passphrase, and the waiting ones after the rotation.
    for (const each of [home, waitingHome(home), ...retiredHomes(home)]) sealKeys(each, passphrase)
    terminal.note(
      encrypt
        ? `The voting key in ${folder} is now encrypted. A lost passphrase cannot be recovered. Earlier copies remain unencrypted.`
        : `The keys in ${folder} are now unencrypted.`,
    )
  }
  // Always JSON, because the record is sent to other operators.
  terminal.print(JSON.stringify(record, null, 2))
}

/** The other keys are with a remote signer, so this home cannot produce a validator record. */
function printNodeKey(home: string, terminal: Context['terminal']): void {
  terminal.note(
    'This home has only the node key. Its validator uses a remote signer; run "diseq keys" on the signer\'s home.',
  )
  terminal.print(JSON.stringify(publicNodeKeyOf(home), null, 2))
}
