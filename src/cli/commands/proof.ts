// `diseq proof`: fetches a proof for `diseq verify` or another verifier.
import { type Command, Option } from 'commander'
import { Client } from '../../client/index.ts'
import { highestOf, survey } from '../../client/reading/latest.ts'
import { absenceEndOf, newestHeaderOf } from '../../proofs/attach-sets.ts'
import type { Proven } from '../../proofs/index.ts'
import {
  type CommonOptions,
  type Context,
  hashOf,
  heightOrLatest,
  integerOption,
  newCommand,
  noteIdleOptions,
  timeOrDateOption,
} from '../command.ts'
import { Failure, UsageError } from '../errors.ts'
import { addHomeOfNode } from '../home-node.ts'
import {
  type NamespaceOptions,
  namespaceOption,
  namespacesOption,
  type Selected,
  selectedOf,
} from '../namespaces.ts'
import { absenceHint, atOnce, findLatest, httpOf, nodesOf, nodesOption } from '../read-nodes.ts'
import type { Terminal } from '../terminal.ts'
import { asciiJson } from '../format.ts'
import { untilOption } from '../periods.ts'
import { genesisOption, type RootOptions, trustRootsOf } from '../trust-roots.ts'
import { checkerOf, checkSets, needsSets } from './proof/checked.ts'
import { type ExportOptions, exportNamespace, namespaceProofOf } from './proof/export.ts'

interface Options extends CommonOptions, ExportOptions {
  readonly trie?: true
  readonly selected: Selected | undefined
  readonly key?: string
  readonly evidence?: number
  readonly headers?: true
  readonly sets?: true
  readonly blocks?: number
}

const heightOption = integerOption({ min: 1, max: Number.MAX_SAFE_INTEGER })

export function addProofCommand(program: Command, context: Context): void {
  const command = addHomeOfNode(
    newCommand(program, 'proof', 'fetch a proof that "diseq verify" can check offline'),
  )
  noteIdleOptions(command, context, {
    blocks: ['namespace', 'namespaces', 'headers'],
    spans: ['namespace', 'namespaces'],
    checkpoint: ['spans', 'from', 'to', 'since', 'until'],
    from: ['key', 'namespace', 'namespaces'],
    to: ['from', 'namespace', 'namespaces'],
  })
  command
    .argument('[id]', 'id of a final message: prove its position')
    .addOption(nodesOption())
    .option('--trie', 'with an id: also prove that its data is in the latest trie')
    .addOption(namespaceOption("prove a namespace's complete contents in a block, even if empty"))
    .addOption(namespacesOption('like --namespace with --spans, for all namespaces that match'))
    .option(
      '--spans',
      'with --namespace: jump over blocks where the chain has protocol 4, for a much smaller proof',
    )
    .option(
      '--checkpoint <file>',
      'for an export: fail if the nodes are behind this checkpoint; with --spans, also end a proof at its block, so that an audit can compare them',
    )
    .option('--key <hex>', 'prove that a key is present in or absent from the trie')
    .option(
      '--evidence <validator>',
      'prove that the validator with this index double-signed',
      integerOption({ min: 0, max: 0xffff }),
    )
    .option('--headers', 'prove that a range of consecutive blocks is final')
    .option('--sets', 'prove every validator set change, for "diseq verify --sets" with bare proofs')
    .option('--bare', 'omit validator set changes, for verifiers that obtain them separately')
    .option(
      '--height <height>',
      'with an id: the block that contains it (default: the latest); with --namespace, --headers or --sets: the first block; with --key: the block whose state to use',
      heightOption,
    )
    .option(
      '--blocks <n>',
      'with --namespace or --headers: number of blocks; fails if one proof cannot cover them all',
      integerOption({ min: 1, max: 1_000 }),
      1,
    )
    .option(
      '--from <height>',
      'with --key: prove it only for the blocks from this height on; with --namespace: export the blocks from this height on, one proof per line',
      heightOption,
    )
    .option(
      '--to <height>',
      'the last height of that range, or "latest"; an export starts at block 1 by default',
      heightOrLatest,
    )
    .addOption(
      new Option(
        '--since <time>',
        'with --namespace: export the period from this time on, such as 2030-01-31T09:00:00Z',
      )
        .argParser(timeOrDateOption)
        .conflicts(['from', 'height']),
    )
    .addOption(untilOption())
    .addOption(genesisOption())
    .action((id: string | undefined, options: Options & NamespaceOptions & RootOptions) =>
      printProof(
        id,
        { ...options, selected: selectedOf(options), roots: trustRootsOf(options, context.terminal) },
        context,
      ),
    )
}

async function printProof(id: string | undefined, options: Options, { terminal }: Context): Promise<void> {
  if (id === undefined && options.trie === true) terminal.note('--trie has no effect without a message id.')
  if (options.evidence !== undefined && options.height !== undefined)
    terminal.note('--height has no effect with --evidence.')
  const { selected, key, evidence, headers, sets } = options
  if ([id, selected, key, evidence, headers, sets].filter((each) => each !== undefined).length !== 1)
    throw new UsageError('expected one of: a message id, --namespace, --key, --evidence, --headers or --sets')
  if (selected === undefined && (options.since ?? options.until) !== undefined)
    throw new UsageError('--since and --until require --namespace')
  if (headers && (options.from ?? options.to) !== undefined)
    throw new UsageError('--headers takes its range from --height and --blocks, not from --from or --to')
  if (selected !== undefined && (options.from ?? options.to ?? options.since ?? options.until) !== undefined)
    return exportNamespace(selected, options, terminal)
  const nodes = await nodesFor(id, options, terminal)
  const proof = await fetchProof(id, options, nodes)
  if (sets) {
    const next = await checkSets(proof, options.height ?? 1, { nodes, roots: options.roots })
    terminal.print(asciiJson(proof))
    if (next !== undefined) fail(`this proof lacks later changes; fetch them with --height ${next}`)
    return
  }
  const from = (selected ?? headers) === undefined ? undefined : options.height
  const asked = { selected, from, isAsked: (proven: Proven) => isAsked(proven, id, options) }
  const checked = checkerOf(options)(proof, asked)
  requireWhole(proof, options)
  terminal.print(asciiJson(checked))
}

/** A node ends a proof at its latest block, or at a size limit. @throws Failure if that is before the requested end. */
function requireWhole(proof: unknown, options: Options): void {
  const { selected, headers, key, from, to, height = 1, blocks = 1 } = options
  const requireEnd = (end: number, wanted: number, remedy: string) => {
    if (end < wanted)
      fail(
        `the proof ends at block ${end}, not ${wanted}: the rest is not final at these nodes, or too large for one proof; ${remedy}`,
      )
  }
  const { height: end = 0, stateHeight = 0 } = newestHeaderOf(proof) ?? {}
  if ((selected ?? headers) !== undefined) {
    const rest = selected === undefined ? '' : ', or export several proofs with --to'
    requireEnd(end, height + blocks - 1, `pass --blocks ${end - height + 1}${rest}`)
  } else if (key !== undefined && from !== undefined && to !== undefined) {
    const last = absenceEndOf(proof, hashOf(key, '--key')) ?? Infinity
    requireEnd(
      last,
      to === 'latest' ? stateHeight : to,
      `pass --to ${last}, and continue with --from ${last + 1}`,
    )
  }
}

/** Whether a valid proof of a message, a key or evidence is the one that the arguments ask for. */
function isAsked(proven: Proven, id: string | undefined, options: Options): boolean {
  const { key, evidence, height, from, to } = options
  if (evidence !== undefined) return Reflect.get(proven, 'validator') === evidence
  if (!('block' in proven) || proven.block.header.height !== (height ?? proven.block.header.height))
    return false
  if (id !== undefined)
    return (
      proven.kind === 'finality' &&
      proven.id === hashOf(id, 'id') &&
      (!options.trie || proven.trie !== undefined)
    )
  if (!('key' in proven) || proven.key !== hashOf(key ?? '', '--key')) return false
  if (proven.kind === 'trie' || from === undefined) return proven.kind === 'trie' && from === undefined
  // `requireWhole` checks the end of a proof of absence. One of presence need only overlap the range.
  const latestStart = proven.data === undefined ? from : typeof to === 'number' ? to : Infinity
  return proven.from <= latestStart && from <= proven.to
}

/** The nodes to ask, the one that is furthest ahead first if that affects the proof. */
async function nodesFor(
  id: string | undefined,
  options: Options,
  terminal: Terminal,
): Promise<readonly string[]> {
  const nodes = nodesOf(options)
  if (options.sets || (options.key !== undefined && options.height === undefined))
    return (await findLatest(httpOf(nodes), terminal)).nodes
  const isOfOneBlock =
    id === undefined ? options.blocks === 1 && options.evidence === undefined : !options.trie
  return isOfOneBlock || nodes.length === 1 ? nodes : highestOf(await survey(httpOf(nodes))).nodes
}

async function fetchProof(
  id: string | undefined,
  options: Options,
  nodes: readonly string[],
): Promise<unknown> {
  const { selected, key, height, blocks } = options
  const node = nodes.join(', ')
  const client = new Client({
    ...atOnce(...nodes),
    withSets: needsSets(options),
  })
  if (id !== undefined) {
    const found = await client.proof(hashOf(id, 'id'), { withTrie: options.trie === true, height })
    if (height !== undefined)
      return (
        found ?? fail(`message ${id}: ${node} does not have it in block ${height}${await absenceHint(nodes)}`)
      )
    return found ?? fail(`message ${id}: ${await whyNotFinal(client, hashOf(id, 'id'), ...nodes)}`)
  }
  if (key !== undefined) {
    const { from } = options
    const to = options.to === 'latest' ? undefined : options.to
    const found = await (from === undefined
      ? client.trieProof(hashOf(key, '--key'), height === undefined ? {} : { height })
      : client.trieRangeProof(hashOf(key, '--key'), { from, to, height }))
    return (
      found ??
      fail(
        `--height: ${node} has no trie for block ${height ?? 1} to prove against${await absenceHint(nodes)}`,
      )
    )
  }
  if (options.evidence !== undefined) {
    const found = (await client.evidence()).find(({ validator }) => validator === options.evidence)
    return (
      found?.proof ??
      fail(`validator ${options.evidence}: ${node} has no evidence against it${await absenceHint(nodes)}`)
    )
  }
  if (options.sets === true) {
    const found = await client.setChain({ after: (height ?? 1) - 1 })
    return found ?? fail(`--sets: ${node} knows of no validator set change since block ${height ?? 1}`)
  }
  const range = { from: height ?? requireHeight(options), limit: blocks ?? 1 }
  const found = await (selected === undefined
    ? client.headerChain(range)
    : namespaceProofOf(client, selected, range, options))
  return (
    found ?? fail(`block ${height}: ${node} has no final block at this height yet${await absenceHint(nodes)}`)
  )
}

function requireHeight({ selected }: Options): never {
  throw new UsageError(
    selected === undefined
      ? '--headers requires --height'
      : '--namespace requires --height, or "--to latest" for all blocks',
  )
}

/** Explains why a message has no proof yet, or never will. */
export async function whyNotFinal(client: Client, id: string, ...nodes: readonly string[]): Promise<string> {
  const message = await client.message(id)
  const hint = await absenceHint(nodes, { mayBePruned: message === undefined })
  if (message === undefined) return `${nodes.join(', ')} does not know it${hint}`
  if (message.state === 'pending') return `still pending; a proof will be available once it is final${hint}`
  if (message.state === 'final') return `it has just become final; try again${hint}`
  return `it will not be included in the chain: ${message.reason ?? message.state}`
}

function fail(sentence: string): never {
  throw new Failure(sentence)
}
