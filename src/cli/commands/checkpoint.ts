// `diseq checkpoint`: prints a recent block and the next validator set, as a trusted starting point other than
// genesis.
import type { Command } from 'commander'
import { Client, VerifiedClient } from '../../client/index.ts'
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
  const { node, status } = await findLatest(httpOf(nodes, undefined, trust?.genesis.hash), terminal)
  const { genesisHash, finalHeight, finalBlockId, finalBlockTime } = status
  const client = new Client({ nodes: [node] })
  const reply = await client.validators({ height: finalHeight + 1 })
  if (reply === undefined)
    throw new Failure(`${node}: does not know the next block's validator set; try again`)
  const { from, verifiedFrom, set } = reply
  const checkpoint: CheckpointJson = {
    type: 'diseq/1/checkpoint',
    genesis: genesisHash,
    height: finalHeight,
    id: finalBlockId,
    time: finalBlockTime,
    from: verifiedFrom ?? from,
    set,
  }
  if (trust !== undefined) await requireProven(checkpoint, trust, nodes)
  // Always JSON, because the output is a file for others to use.
  terminal.print(JSON.stringify(checkpoint))
  const source = nodes.length === 1 ? 'your node' : node
  terminal.note(`Anyone who uses this checkpoint trusts ${source}; share it as securely as the genesis file.`)
}

/** @throws Failure, ClientError */
async function requireProven(claimed: CheckpointJson, trust: Trust, nodes: readonly string[]): Promise<void> {
  const { height } = claimed
  const client = new VerifiedClient({ nodes, trust })
  const anchor = anchorOf(trust).block
  const header =
    height > anchor.height ? (await client.headers({ from: height, to: height }))?.block : undefined
  const proven = checkpointAt(client.trust, header === undefined ? anchor : trustedBlockOf(trust, header))
  const isSame = (['genesis', 'height', 'id', 'time', 'set'] as const).every(
    (name) => claimed[name] === proven[name],
  )
  if (!isSame)
    throw new Failure(
      `block ${height} or its validators are not those that the genesis file leads to; choose another node`,
    )
}
