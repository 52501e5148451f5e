// `diseq checkpoint`: prints a recent block and the next validator set, as a trusted starting point other than
// genesis.
import type { Command } from 'commander'
import { Client, type NodeStatus, VerifiedClient } from '../../client/index.ts'
import { type CheckpointJson, checkpointAt, type Trust, trustedBlockOf } from '../../proofs/index.ts'
import { anchorOf } from '../../client/consumer/heights.ts'
import { type CommonOptions, type Context, newCommand } from '../command.ts'
import { Failure } from '../errors.ts'
import { addHomeOfNode } from '../home-node.ts'
import { findLatest, httpOf, type NodesOption, nodesOf, nodesOption } from '../read-nodes.ts'
import { genesisOption, type RootOptions, trustRootsOf } from '../trust-roots.ts'

type Options = CommonOptions & NodesOption & RootOptions

export function addCheckpointCommand(program: Command, context: Context): void {
  addHomeOfNode(
    newCommand(
      program,
      'checkpoint',
      'print the latest final block and its validator set, as a trusted starting point for others',
    ),
  )
    .addOption(nodesOption())
    .addOption(genesisOption())
    .action((options: Options) => printCheckpoint(options, context))
}

async function printCheckpoint(options: Options, { terminal }: Context): Promise<void> {
  const nodes = nodesOf(options)
  const trust = trustRootsOf(options, terminal)?.at()
  const { node, height, status } = await findLatest(
    httpOf(nodes, undefined, trust?.genesis.hash),
    terminal,
    trust,
  )
  const checkpoint = await (trust ? provenAt(height, trust, nodes) : reportedBy(node, status))
  // Always JSON, because the output is a file for others to use.
  terminal.print(JSON.stringify(checkpoint))
  const source = nodes.length === 1 ? 'your node' : node
  terminal.note(`Anyone who uses this checkpoint trusts ${source}; share it as securely as the genesis file.`)
}

/** @throws Failure, ClientError */
async function reportedBy(node: string, status: NodeStatus): Promise<CheckpointJson> {
  const { genesisHash: genesis, finalHeight: height, finalBlockId: id, finalBlockTime: time } = status
  const reply = await new Client({ nodes: [node] }).validators({ height: height + 1 })
  if (reply === undefined)
    throw new Failure(`${node}: does not know the next block's validator set; try again`)
  const { from, verifiedFrom, set } = reply
  return { type: 'diseq/1/checkpoint', genesis, height, id, time, from: verifiedFrom ?? from, set }
}

/** @throws Failure, ClientError */
async function provenAt(height: number, trust: Trust, nodes: readonly string[]): Promise<CheckpointJson> {
  const anchor = anchorOf(trust).block
  if (height === anchor.height) return checkpointAt(trust, anchor)
  const client = new VerifiedClient({ nodes, trust })
  const proven = await client.headers({ from: height, to: height })
  if (proven === undefined) throw new Failure(`block ${height}: no node proves that it is final`)
  return checkpointAt(client.trust, trustedBlockOf(trust, proven.block))
}
