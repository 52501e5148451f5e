// `diseq attest`: prints transaction data for the light client and inbox contracts on Ethereum (docs/guides/ethereum.md).
import { type Command, InvalidArgumentError } from 'commander'
import { nameOf } from '../../client/transport/names.ts'
import { Client } from '../../client/index.ts'
import {
  attestedBatch,
  attestedBlock,
  attestedMessage,
  decodeAttesters,
  inboxConstructorData,
} from '../../client/ethereum/index.ts'
import { plainHex } from '../../state/home/text.ts'
import { type Context, hashOf, integerOption, newCommand, noteIdleOptions } from '../command.ts'
import { UsageError } from '../errors.ts'
import { addHomeOfNode } from '../home-node.ts'
import { MaybeLagging, retryWhileLagging } from '../lagging-node.ts'
import { requireName } from '../namespaces.ts'
import { absenceHint, atOnce, bestNodeOf, type NodesOption, nodesOf, nodesOption } from '../read-nodes.ts'
import { type TrustRoots, trustRootsOf } from '../trust-roots.ts'
import { printChanges, printCheck, printList } from './attest/lists.ts'
import type { AttestOptions } from './attest/output.ts'
import { creationOf, print, requireThreshold } from './attest/output.ts'
import { whyNotFinal } from './proof.ts'

type Given = Omit<AttestOptions, 'node' | 'nodes'> & NodesOption & { readonly roots: TrustRoots | undefined }

const height = integerOption({ min: 1, max: Number.MAX_SAFE_INTEGER })

export function addAttestCommand(program: Command, context: Context): void {
  const command = addHomeOfNode(
    newCommand(
      program,
      'attest',
      'print calldata that proves to an Ethereum contract that a message is final',
    ),
  )
  noteIdleOptions(command, context, {
    genesis: ['contract', 'attesters', 'check', 'after'],
    height: ['namespace'],
    blocks: ['namespace'],
  })
  command
    .argument('[id]', "id of a final message: print the calldata for the contract's finalMessage")
    .addOption(nodesOption())
    .option('--record <height>', 'print the call that records a block in the contract', height)
    .option(
      '--recorded',
      'with an id: print the call without signatures, for a block that the contract has recorded',
    )
    .option(
      '--list <list>',
      "with an id, --record or --namespace: the contract's attesters(); the call includes only as many signatures as this list requires",
      listOf,
    )
    .option('--contract', 'print the transaction data that deploys the contract with its first attester list')
    .option('--attesters', 'print the latest attester list')
    .option(
      '--after <list>',
      "print the calls that update a contract, one per line; takes its attesters(), or that list's height",
      (text) => (/^\s*\d{1,16}\s*$/.test(text) ? height(text) : listOf(text)),
    )
    .option(
      '--check <list>',
      "verify a contract's attester list against the chain, and report missing validators",
      listOf,
    )
    .option(
      '--genesis <file>',
      "with --contract, --attesters, --check or --after: the network's genesis file, from a trusted source",
    )
    .option(
      '--namespace <name>',
      "print the inbox's accept call for all messages of a namespace",
      namespaceOf,
    )
    .option('--height <height>', 'with --namespace: the first block (default: 1)', height)
    .option(
      '--blocks <count>',
      'with --namespace: the maximum number of blocks (default: as many as possible)',
      height,
    )
    .option(
      '--inbox <address>',
      'with --namespace: print the transaction that deploys an inbox, which trusts the contract at this address',
      addressOf,
    )
    .action((id: string | undefined, options: Omit<Given, 'terminal'>) => {
      const { terminal } = context
      const roots = trustRootsOf(options, terminal)
      return attest(id, { ...options, ...(roots && { genesis: roots.genesisFile }), roots, terminal })
    })
}

async function attest(id: string | undefined, given: Given): Promise<void> {
  const { record, recorded, contract, attesters, after, check, namespace, inbox, list } = given
  if (inbox !== undefined && namespace === undefined) throw new UsageError('--inbox requires --namespace')
  if (recorded && id === undefined) throw new UsageError('--recorded requires a message id')
  if (
    [id, record, contract, after ?? attesters, check, namespace].filter((each) => each !== undefined)
      .length !== 1
  )
    throw new UsageError(
      'expected exactly one of: a message id, --record, --contract, --attesters, --after, --check, --namespace',
    )
  if (list !== undefined && ((id ?? record ?? namespace) === undefined || recorded || inbox !== undefined))
    throw new UsageError(
      '--list applies only to calls with signatures: a message id, --record or --namespace',
    )
  if (inbox !== undefined && namespace !== undefined) return printInbox(inbox, namespace, given)
  if (after !== undefined && given.genesis === undefined && nodesOf(given).length > 1)
    throw new UsageError('--after with several nodes requires --genesis, to verify what they report')
  const node = await bestNodeOf(nodesOf(given))
  const options = { ...given, node, nodes: [...new Set([node, ...nodesOf(given)])] }
  // Not retried, because it prints the available calls even if it then fails.
  if (after !== undefined) return printChanges(after, options, given.roots)
  return retryWhileLagging(options.node, options.terminal, async () => {
    if (id !== undefined) return printMessage(hashOf(id, 'id'), options)
    if (record !== undefined) return printRecord(record, options)
    if (check !== undefined) return printCheck(check, options)
    return namespace === undefined ? printList(options) : printRange(namespace, options)
  })
}

function listOf(text: string): Uint8Array {
  const hex = plainHex(text)
  const bytes = /^([0-9a-f]{2})+$/.test(hex) ? Buffer.from(hex, 'hex') : undefined
  if (bytes !== undefined && decodeAttesters(bytes).ok) return bytes
  throw new InvalidArgumentError("Expected a hex-encoded list, as returned by the contract's attesters().")
}

function addressOf(text: string): string {
  const hex = plainHex(text)
  if (/^[0-9a-f]{40}$/.test(hex)) return `0x${hex}`
  throw new InvalidArgumentError('Expected an address of 40 hex digits.')
}

function namespaceOf(text: string): string {
  return nameOf(requireName(text))
}

async function printMessage(id: string, options: AttestOptions): Promise<void> {
  const { node, recorded, list } = options
  const found = await attestedMessage({ ...atOnce(node), id, list, isRecorded: recorded === true })
  if (found === undefined)
    throw new MaybeLagging(`message ${id}: ${await whyNotFinal(new Client(atOnce(node)), id, node)}`)
  await requireThreshold(`message ${id}`, found, options)
  print(found, options)
}

async function printRecord(height: number, options: AttestOptions): Promise<void> {
  const { node, list } = options
  const found = await attestedBlock({ nodes: [node], height, list })
  if (found === undefined)
    throw new MaybeLagging(`block ${height}: not final at ${node}${await absenceHint([node])}`)
  await requireThreshold(`block ${height}`, found, options)
  print(found, options)
}

async function printRange(namespace: string, options: AttestOptions): Promise<void> {
  const { node, height: from = 1, blocks, list, terminal, json } = options
  const to = blocks === undefined ? undefined : Math.min(from + blocks - 1, Number.MAX_SAFE_INTEGER)
  const found = await attestedBatch({ ...atOnce(node), namespace, from, to, list })
  if (found === undefined) throw new MaybeLagging(`block ${from}: not final at ${node}`)
  await requireThreshold(`blocks ${from} to ${found.to}`, found, options)
  print(found, options)
  if (json !== true)
    terminal.note(
      `Messages in blocks ${from} to ${found.to}: ${found.count}. Continue with --height ${found.to + 1}.`,
    )
}

function printInbox(lightClient: string, namespace: string, options: Given): void {
  const values = inboxConstructorData({ lightClient, namespace, from: options.height ?? 1 })
  print({ data: creationOf('OrderedInbox', values) }, options)
  if (options.height === undefined && options.json !== true)
    options.terminal.note(
      'The inbox starts at block 1. If validators have pruned, pass a --height that they keep.',
    )
}
