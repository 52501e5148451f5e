// The nodes of a command that reads the chain, and what it says when they may lack part of it.
import type { Option } from 'commander'
import { knownBlockOf } from '../client/consumer/cursor.ts'
import { anchorOf, provenLatest } from '../client/consumer/heights.ts'
import { type CallContext, callContextOf } from '../client/transport/options.ts'
import { highestOf, type KnownBlock, type Latest, latestOf, survey } from '../client/reading/latest.ts'
import { ClientError, type ClientOptions } from '../client/index.ts'
import type { Trust } from '../proofs/index.ts'
import { nodeAddress, nodeOption } from './command.ts'
import { formatText } from './format.ts'
import type { Terminal } from './terminal.ts'
import { unreadyHint } from './unready-notes.ts'

export interface NodesOption {
  readonly node: string | readonly string[]
}

/** A repeatable `--node`. The last one is asked first, because in earlier releases it overrode the others. */
export function nodesOption(): Option {
  const option = nodeOption().argParser((text: string, before: NodesOption['node']) => [
    nodeAddress(text),
    ...(typeof before === 'string' ? [] : before),
  ])
  option.description += '; repeat to read from whichever has the blocks'
  return option
}

export function nodesOf({ node }: NodesOption): readonly string[] {
  return [node].flat()
}

/** How long a command waits for nodes that are catching up. */
export const catchUpMs = 10_000

/** Options of a client that reports at once that its nodes are behind. */
export function atOnce(...nodes: readonly string[]): ClientOptions {
  return { nodes, catchUpTimeoutMs: 0 }
}

/** The caller notes the nodes that fail. */
export function httpOf(nodes: readonly string[], signal?: AbortSignal, genesisHash?: string): CallContext {
  return {
    ...callContextOf({ nodes, genesisHash, busyTimeoutMs: catchUpMs, onFailure: () => undefined }),
    signal,
  }
}

/** For a command that works with one node: the one that is furthest ahead, and of those a ready one. @throws ClientError */
export async function bestNodeOf(nodes: readonly string[]): Promise<string> {
  const [only, other] = nodes
  return only !== undefined && other === undefined ? only : highestOf(await survey(httpOf(nodes))).node
}

/** The latest block, with a note for each reason to doubt it. With `trust`, only a proven height counts.
 *  @throws as `latestOf` */
export async function findLatest(
  http: CallContext,
  terminal: Terminal,
  trust?: Trust,
  known: KnownBlock | undefined = trust && knownBlockOf(trust),
): Promise<Latest> {
  const latest = await (trust ? provenLatest(http, anchorOf(trust), known) : latestOf(http, known))
  return noteDoubts(latest, terminal)
}

export function noteDoubts(latest: Latest, terminal: Terminal): Latest {
  const { height, status, errors } = latest
  const unready = status.isReady ? [] : [`the node is not ready (${status.reason})`]
  for (const doubt of [...unready, ...errors.map(({ message }) => message.replace(/\.$/, ''))])
    terminal.note(formatText(`Block ${height} may not be the latest: ${doubt}.`))
  return latest
}

/** A suffix for "not found" errors: why the node that is furthest ahead may lack what exists.
 *  @param options.mayBePruned whether the subject may be in an old block. */
export async function absenceHint(nodes: readonly string[], { mayBePruned = false } = {}): Promise<string> {
  try {
    const http = callContextOf({ nodes, busyTimeoutMs: 0, timeoutMs: 3_000, onFailure: () => undefined })
    const { node, status, oldestHeight } = highestOf(await survey(http))
    const pruned = mayBePruned && oldestHeight > 1 ? `; the blocks before ${oldestHeight} are pruned` : ''
    return `${pruned}${await unreadyHint(node, async () => status)}`
  } catch (error) {
    if (error instanceof ClientError) return ''
    throw error
  }
}
