// `diseq proof --namespace` for a range of heights or a period: one proof per line, for `diseq-verify audit`.
import { anchorBefore, anchorOf } from '../../../client/consumer/heights.ts'
import { Client } from '../../../client/index.ts'
import { highestOf, survey } from '../../../client/reading/latest.ts'
import { readSentFile } from '../../../state/home/sent-json.ts'
import { newestHeaderOf } from '../../../proofs/attach-sets.ts'
import { Failure, UsageError } from '../../errors.ts'
import { asciiJson } from '../../format.ts'
import type { Selected } from '../../namespaces.ts'
import { firstBlockAtTime, requirePeriod, trustOfGenesisAt } from '../../periods.ts'
import { findLatest, httpOf, type NodesOption, nodesOf } from '../../read-nodes.ts'
import type { Terminal } from '../../terminal.ts'
import type { TrustRoots } from '../../trust-roots.ts'
import { unreadyHint } from '../../unready-notes.ts'
import { checkerOf, needsSets } from './checked.ts'

export interface ExportOptions extends NodesOption {
  readonly roots: TrustRoots | undefined
  readonly spans?: true
  readonly checkpoint?: string
  readonly bare?: true
  readonly height?: number
  readonly from?: number
  readonly to?: number | 'latest'
  readonly since?: number
  readonly until?: number
}

/** A node limits the size of a proof, so a long range takes several. */
export async function exportNamespace(
  selected: Selected,
  options: ExportOptions,
  terminal: Terminal,
): Promise<void> {
  const { roots, spans } = options
  const pinned = options.checkpoint === undefined ? 0 : heightOfCheckpoint(options.checkpoint)
  const { first, to } = await rangeOf(selected, options, pinned)
  if (to !== 'latest' && to < first) throw new UsageError(`--to ${to} is before the first block, ${first}`)
  const http = httpOf(nodesOf(options), undefined, roots?.at().genesis.hash)
  const { node, nodes, height, status } =
    to === 'latest'
      ? await findLatest(http, terminal, roots?.at(), { height: pinned, source: 'the checkpoint' })
      : highestOf(await survey(http))
  const last = to === 'latest' ? height : to
  const hint = await unreadyHint(node, async () => status)
  if (Math.max(first, last) > height)
    throw new Failure(`block ${Math.max(first, last)} is not final at ${node} yet${hint}`)
  const client = new Client({ nodes, withSets: needsSets(options) })
  terminal.endTornLine?.()
  const checked = checkerOf(options)
  for (let from = first; from <= last;) {
    // An audit needs the header of the checkpoint's block, so no jump may cover it.
    const stop = (spans || selected.namespaces) && from <= pinned ? Math.min(pinned, last) : last
    const proof = await namespaceProofOf(client, selected, { from, limit: stop - from + 1 }, options)
    const end = newestHeaderOf(proof)?.height ?? 0
    if (end < from) throw new Failure(`${node} has no block ${from}`)
    terminal.print(asciiJson(checked(proof, { selected, from })))
    from = end + 1
  }
  terminal.note(`Exported block ${first} to block ${last}${hint}.`)
}

/** A period needs the last block before it and the first after it, whose times prove that it is complete. The range also
 *  reaches the block `pinned`, which the audit compares with its checkpoint. */
async function rangeOf(selected: Selected, options: ExportOptions, pinned: number) {
  const { roots, since, until, from, height, to = 'latest' } = options
  requirePeriod(options)
  const nodes = nodesOf(options)
  const end =
    until === undefined
      ? undefined
      : await firstBlockAtTime({ nodes, trust: roots?.at(0, until), selected }, until)
  const range = { first: from ?? height ?? 1, to: end ? Math.max(end.height, pinned) : to }
  if (since === undefined) return range
  const trust = roots?.at(0, since) ?? (await trustOfGenesisAt(nodes))
  const { block } = await anchorBefore(httpOf(nodes), anchorOf(trust), { from: 0, since })
  return { ...range, first: Math.max(1, Math.min(block.height, pinned || Infinity)) }
}

/** The auditor checks the rest of the file. */
function heightOfCheckpoint(path: string): number {
  const text = readSentFile(path, 'proof')
  const height = /"height"\s*:\s*(\d+)/.exec(text)?.[1]
  if (height !== undefined && text.includes('/checkpoint"')) return Number(height)
  throw new UsageError(`${path}: expected the output of "diseq checkpoint"`)
}

export function namespaceProofOf(
  client: Client,
  { namespace, namespaces }: Selected,
  { from, limit }: { readonly from: number; readonly limit: number },
  { spans }: Pick<ExportOptions, 'spans'>,
): Promise<unknown> {
  if (namespaces !== undefined) return client.selectionProof(namespaces, { from, to: from + limit - 1 })
  return spans
    ? client.spanProof(namespace, { from, to: from + limit - 1 })
    : client.namespaceProof(namespace, { from, limit })
}
