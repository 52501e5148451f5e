// `diseq block`: shows a final block.
import type { Command } from 'commander'
import { type BlockReply, Client, toBase64, VerifiedClient } from '../../client/index.ts'
import { provenBlock } from '../../client/consumer/whole-blocks.ts'
import { provenCommitments, provenFinality, provenSignature } from '../../client/verifying/block-details.ts'
import { genesisBlock } from '../../proofs/index.ts'
import { type CommonOptions, type Context, heightArgument, newCommand } from '../command.ts'
import { Failure } from '../errors.ts'
import { formatNamespace, formatTime, plural, table } from '../format.ts'
import { addHomeOfNode } from '../home-node.ts'
import { absenceHint, findLatest, httpOf, type NodesOption, nodesOf, nodesOption } from '../read-nodes.ts'
import { dataColumns, senderFields, sendersOf } from '../senders.ts'
import { genesisOption, type RootOptions, type TrustRoots, trustRootsOf } from '../trust-roots.ts'

type Options = CommonOptions & NodesOption & RootOptions

export function addBlockCommand(program: Command, context: Context): void {
  addHomeOfNode(newCommand(program, 'block', 'show a final block'))
    .addArgument(heightArgument())
    .addOption(nodesOption())
    .addOption(genesisOption())
    .action((height: number | 'latest', options: Options) => printBlock(height, options, context))
}

async function printBlock(height: number | 'latest', options: Options, { terminal }: Context): Promise<void> {
  const given = nodesOf(options)
  const roots = trustRootsOf(options, terminal)
  const genesisHash = roots?.at().genesis.hash
  const nodes =
    height === 'latest'
      ? (await findLatest(httpOf(given, undefined, genesisHash), terminal, roots?.at())).nodes
      : given
  const client = new Client({ nodes, genesisHash })
  const sent = await client.block(height)
  const block =
    sent && roots ? await verified(sent, height, { roots, nodes, isDetailed: options.json === true }) : sent
  if (block === undefined) {
    const sentence = `block ${height}: ${nodes.join(', ')} has no final block at this height yet`
    throw new Failure(`${sentence}${await absenceHint(nodes)}`)
  }
  const senders = await sendersOf(client, block.messages, block.height, genesisHash)
  if (options.json) {
    const messages = block.messages.map((message, at) => ({
      ...message,
      data: toBase64(message.data),
      ...senderFields(senders[at]),
    }))
    terminal.print(JSON.stringify({ ...block, messages }))
    return
  }
  terminal.print(table(rowsOf(block)))
  for (const [at, { index, id, namespace, data }] of block.messages.entries()) {
    const namespaceColumn = formatNamespace(namespace)
    terminal.print(
      `  ${String(index).padStart(4)}  ${id}${namespaceColumn}  ${dataColumns(data, senders[at])}`,
    )
  }
}

interface Verification {
  readonly roots: TrustRoots
  readonly nodes: readonly string[]
  /** Whether the leader's signature and the commitments are needed too. */
  readonly isDetailed: boolean
}

/** The block with proven fields only, in the order of a node's response. @throws ClientError, Failure */
async function verified(
  sent: BlockReply & { readonly signature?: unknown },
  wanted: number | 'latest',
  { roots, nodes, isDetailed }: Verification,
): Promise<BlockReply> {
  const height = wanted === 'latest' ? sent.height : wanted
  const client = new VerifiedClient({ nodes, trust: roots.ofBlock(height) })
  if (height === 0) {
    const { id, time } = genesisBlock(client.trust)
    const empty = { header: null, headerBytes: null, signature: null, messages: [], commitments: [] }
    return { height, id, time, ...empty, finalization: null }
  }
  const proven = await client.headers({ from: height, to: height })
  if (proven === undefined) throw new Failure(`block ${height}: no node proves that it is final`)
  const [{ trust }, node] = [client, nodes.join(' or ')]
  const { messages, ...identity } = provenBlock(trust, proven.block, sent, node)
  const { finalization, ...header } = provenFinality(proven)
  if (!isDetailed) return { ...identity, ...header, messages, finalization }
  const http = httpOf(nodes, undefined, trust.genesis.hash)
  const body = {
    signature: provenSignature(trust, proven.block, sent.signature, node),
    messages,
    commitments: await provenCommitments(http, trust, proven.block.header),
  }
  return { ...identity, ...header, ...body, finalization }
}

function rowsOf({ height, id, time, header, finalization, messages }: BlockReply): [string, string][] {
  const rows: [string, string][] = [
    ['block', String(height)],
    ['id', id],
    ['time', formatTime(time)],
  ]
  if (header === null || finalization === null)
    return [...rows, ['genesis', 'no leader, no votes, no messages']]
  const voters = finalization.signatures.map(({ validator }) => validator).join(', ')
  return [
    ...rows,
    ['leader', `validator ${header.leader} in view ${header.view}`],
    ['finalized by', `validators ${voters} in view ${finalization.view}`],
    ['previous', header.previousBlockId],
    ['state root', header.stateRoot],
    ['contains', plural(messages.length, 'message')],
  ]
}
