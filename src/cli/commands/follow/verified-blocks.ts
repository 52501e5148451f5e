// The source of `diseq follow` when it has a genesis file: the same messages as a node's stream, but proven.
import { anchorBefore, anchorOf } from '../../../client/consumer/heights.ts'
import { consume } from '../../../client/consumer/index.ts'
import { followWholeBlocks } from '../../../client/consumer/whole-blocks.ts'
import type { FollowedBlock } from '../../../client/index.ts'
import type { Trust } from '../../../proofs/index.ts'
import { UsageError } from '../../errors.ts'
import type { Selected } from '../../namespaces.ts'
import { httpOf } from '../../read-nodes.ts'
import type { Terminal } from '../../terminal.ts'

export type PrintedBlock = Pick<FollowedBlock, 'height' | 'time' | 'messages' | 'genesisHash'>

export interface Reader {
  readonly nodes: readonly string[]
  readonly signal: AbortSignal
  readonly terminal: Terminal
}

interface Range {
  readonly from: number
  readonly since: number | undefined
  readonly to: number
}

/** Yields the selected messages of a range, or all. A block may come in several parts. */
export async function* verifiedBlocks(
  trust: Trust,
  selected: Selected | undefined,
  { from, since, to }: Range,
  { nodes, signal }: Reader,
): AsyncGenerator<PrintedBlock> {
  const genesisHash = trust.genesis.hash
  if (selected === undefined) {
    const start = { from, since: since ?? 0, to }
    const { height = 0, time = 0 } = trust.checkpoint ?? {}
    if (from <= height && start.since <= time)
      throw new UsageError(`--checkpoint: without --namespace, start after its block, ${height}`)
    const anchor = await anchorBefore(httpOf(nodes, signal, genesisHash), anchorOf(trust), start)
    const range = { from: Math.max(from, anchor.block.height + 1), to, signal }
    for await (const block of followWholeBlocks({ nodes }, anchor, range))
      if (block.time >= start.since) yield block
    return
  }
  for await (const item of consume({ nodes, trust, ...selected, from, since, to, signal })) {
    if (item.kind !== 'message') continue
    const { height, time, index, id, namespace, data, timestamp, expiresAt } = item
    const message = { index, id, namespace, data: data as Uint8Array<ArrayBuffer>, timestamp }
    yield {
      height,
      time,
      genesisHash,
      messages: [expiresAt === undefined ? message : { ...message, expiresAt }],
    }
  }
}
