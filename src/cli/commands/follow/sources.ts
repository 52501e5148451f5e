// Where `diseq follow` gets its blocks: it resolves the range, and then reads proofs or a node's stream.
import { firstAnswer } from '../../../client/transport/failover.ts'
import { unescapePatterns } from '../../../client/transport/names.ts'
import type { CallContext } from '../../../client/transport/options.ts'
import { type BlockMessage, Client } from '../../../client/index.ts'
import { highestOf, type Latest, reportOf, survey } from '../../../client/reading/latest.ts'
import { nativeCrypto } from '../../../state/home/senders.ts'
import type { Trust } from '../../../proofs/index.ts'
import { selectionOf, sideOf } from '../../../proofs/selection.ts'
import { readCheckpointTrust } from '../../genesis-trust.ts'
import type { Selected } from '../../namespaces.ts'
import { findLatest, httpOf } from '../../read-nodes.ts'
import type { Terminal } from '../../terminal.ts'
import type { TrustRoots } from '../../trust-roots.ts'
import { type PrintedBlock, type Reader, verifiedBlocks } from './verified-blocks.ts'

export interface RangeOptions {
  readonly selected: Selected | undefined
  readonly since?: number
  readonly to?: number | 'latest'
  readonly genesisHash?: string
  readonly light?: true
  readonly checkpoint?: string
  readonly cursor?: string
}

/** The trust for a read that starts at a height or a time, by default at the latest block. */
export function trustFor(
  { checkpoint, light, cursor }: RangeOptions,
  roots: TrustRoots,
  height?: number,
  time?: number,
): Trust {
  // A consumer's own checkpoint file may not exist yet.
  if (checkpoint === undefined || (light && cursor === undefined)) return roots.at(height, time)
  return { ...readCheckpointTrust(roots.genesisFile, checkpoint), ...nativeCrypto }
}

export async function* provenBlocks(
  options: RangeOptions,
  from: number | undefined,
  roots: TrustRoots,
  reader: Reader,
): AsyncGenerator<PrintedBlock> {
  const { since, to = Infinity, selected } = options
  const { nodes, signal, terminal } = reader
  const isFromTip = (from ?? since ?? options.to) === undefined
  const trust = trustFor(options, roots, isFromTip ? Infinity : (from ?? 1), since)
  const http = httpOf(nodes, signal, trust.genesis.hash)
  const tip =
    isFromTip || to === 'latest' ? (await findLatest(http, terminal, trustFor(options, roots))).height : 0
  // This also fails if no node responds, whereas a consumer would wait for one.
  if (!isFromTip && to !== 'latest') await reachOf(http, to === Infinity ? 0 : to, terminal)
  const range = { from: isFromTip ? tip + 1 : Math.max(1, from ?? 1), since, to: to === 'latest' ? tip : to }
  noteEmptyRange(range.from, range.to, terminal)
  yield* verifiedBlocks(trust, selected, range, reader)
}

export async function* streamedBlocks(
  options: RangeOptions,
  start: number | undefined,
  reader: Reader,
): AsyncGenerator<PrintedBlock> {
  const { since, genesisHash } = options
  const { namespace, isSelected } = streamFilterOf(options.selected)
  const { from, to, nodes } = await rangeOf(options, start, reader)
  const blocks = new Client({ nodes, genesisHash }).stream({
    signal: reader.signal,
    to,
    ...(since === undefined ? {} : { since }),
    ...(namespace === undefined ? {} : { namespace }),
    ...(from === undefined ? {} : { from }),
  })
  for await (const block of blocks) yield { ...block, messages: block.messages.filter(isSelected) }
}

/** A node filters its stream by names only. For a prefix it sends everything. */
function streamFilterOf(selected: Selected | undefined): {
  readonly namespace: string | readonly string[] | undefined
  readonly isSelected: (message: BlockMessage) => boolean
} {
  const selection =
    selected?.namespaces === undefined ? [] : selectionOf(unescapePatterns(selected.namespaces))
  if (!selection.some(({ isPrefix }) => isPrefix))
    return { namespace: selected?.namespace ?? selected?.namespaces, isSelected: () => true }
  const isSelected = ({ namespace }: BlockMessage) =>
    namespace !== undefined && selection.some((pattern) => sideOf(pattern, namespace) === 0)
  return { namespace: undefined, isSelected }
}

/** With `--to` but no start, the range starts at block 1. */
async function rangeOf(
  options: RangeOptions,
  from: number | undefined,
  reader: Reader,
): Promise<{ from: number | undefined; to: number; nodes: readonly string[] }> {
  const { since, to, genesisHash } = options
  const { terminal, signal } = reader
  if (to === undefined) return { from, to: Infinity, nodes: reader.nodes }
  const http = httpOf(reader.nodes, signal, genesisHash)
  const latest = to === 'latest' ? await findLatest(http, terminal) : await reachOf(http, to, terminal)
  const last = to === 'latest' ? latest.height : to
  noteEmptyRange(from ?? 0, last, terminal)
  const nodes = [...new Set([...latest.nodes, ...reader.nodes])]
  return { from: from ?? (since === undefined ? 1 : undefined), to: last, nodes }
}

/** The height that `--from oldest` stands for. */
export async function oldestHeight(
  { genesisHash }: RangeOptions,
  { nodes, signal, terminal }: Reader,
): Promise<number> {
  const latest = highestOf(await survey(httpOf(nodes, signal, genesisHash)))
  const who = latest.nodes.length === 1 ? 'this node has' : 'these nodes have'
  if (latest.oldestHeight > 1)
    terminal.note(`Starting at block ${latest.oldestHeight}: ${who} pruned earlier blocks.`)
  return latest.oldestHeight
}

/** The blocks that the nodes have, with a note if block `to` is not among them. The others are asked only if the first
 *  node lacks any up to that one. */
export async function reachOf(http: CallContext, to: number, terminal: Terminal): Promise<Latest> {
  const { answer, errors } = await firstAnswer(http, reportOf)
  const first = highestOf({ answers: answer === undefined ? [] : [answer], errors })
  const latest = first.height >= to && first.oldestHeight <= 1 ? first : highestOf(await survey(http))
  if (latest.height < to)
    terminal.note(`Waiting for block ${to}; the latest final block is ${latest.height}.`)
  return latest
}

/** A start right after the latest block is that of a reader that is up to date. */
export function noteEmptyRange(from: number, latest: number, terminal: Terminal): void {
  if (from > latest + 1)
    terminal.note(
      `--from ${from} is ahead of the chain, or the nodes are behind: the latest final block is ${latest}.`,
    )
}
