// A customer's account, and usage from the chain. Responses are trusted, not verified.
import type { Usage } from '../../core/types/index.ts'
import { ClientError } from '../transport/errors.ts'
import { bodyOf } from '../transport/exchange.ts'
import { unescapePatterns } from '../transport/names.ts'
import { type OptionNames, requireKnownOptions } from '../transport/option-names.ts'
import type { CallContext } from '../transport/options.ts'
import { requestJson } from '../transport/requests.ts'
import type { Cancellable } from '../transport/retries.ts'
import { Coverage, type End } from './coverage.ts'
import { requireNotAhead } from './period-end.ts'
import { timeOf } from './stream-options.ts'

export interface UsageOptions {
  /** Up to 100 names, in which a final `*` matches any rest. A client with one node may omit it, and gets the
   *  account's namespaces, or all. */
  readonly namespaces?: readonly string[] | undefined
  /** Only blocks at or after this time; a number is milliseconds since the Unix epoch. */
  readonly since?: Date | number | undefined
  /** Only blocks before this time. */
  readonly until?: Date | number | undefined
  /** The first block to count. */
  readonly from?: number | undefined
  /** The last block to count. */
  readonly to?: number | undefined
}

interface Page {
  readonly usage: Usage
  readonly next: string | null
  /** The time of the block that ends the period at `until`. */
  readonly endTime?: number | undefined
  readonly node: string
}

const optionNames: OptionNames<UsageOptions & Cancellable> = {
  namespaces: true,
  since: true,
  until: true,
  from: true,
  to: true,
  signal: true,
}

export async function readUsage(context: CallContext, options: UsageOptions): Promise<Usage> {
  requireKnownOptions('usage', options, optionNames)
  if (options.namespaces === undefined && new Set(context.nodes).size > 1)
    throw new RangeError(
      'namespaces: with several nodes, name them ("*" for all), because the default depends on the accounts of the node that answers',
    )
  const coverage = new Coverage(context)
  const first = await askPage(coverage, options)
  const { from, to, patterns } = first.usage
  if (first.usage.isPruned)
    throw new ClientError(
      'refused',
      `${first.node} has pruned the blocks before ${from}, so the period is incomplete; add a node that keeps all history, or count from block ${from} on`,
      { node: first.node, status: 410, problemCode: 'pruned' },
    )
  if (first.endTime !== undefined) requireNotAhead({ height: to + 1, time: first.endTime }, first.node)
  const pages = [first.usage]
  for (let { next } = first; next !== null;) {
    // Every page counts the same blocks, whichever node serves it.
    const page = await askPage(coverage, { namespaces: options.namespaces, from, to }, next)
    const { node, usage } = page
    if (usage.isPruned)
      throw new ClientError('failed', `${node} pruned block ${from} while it was counted; try again`, {
        node,
      })
    if (JSON.stringify(usage.patterns) !== JSON.stringify(patterns))
      throw new ClientError('failed', `${node} counts other namespaces than for the first page; name them`, {
        node,
      })
    pages.push(usage)
    next = page.next
  }
  const sumOf = (field: keyof Usage['total']) => pages.reduce((sum, { total }) => sum + total[field], 0)
  const total = { messages: sumOf('messages'), bytes: sumOf('bytes') }
  return { ...first.usage, namespaces: pages.flatMap(({ namespaces }) => namespaces), total }
}

function askPage(coverage: Coverage, options: UsageOptions, after?: string): Promise<Page> {
  const { namespaces = [], since, until, from, to } = options
  if (options.namespaces?.length === 0) throw new RangeError('namespaces: expected at least one name')
  const query = new URLSearchParams(
    unescapePatterns(namespaces).map((name): [string, string] => ['namespace', name]),
  )
  const rest = { since: timeOf(since), until: timeOf(until ?? undefined, 'until'), from, to, after }
  for (const [name, value] of Object.entries(rest)) if (value !== undefined) query.set(name, String(value))
  return coverage.first(
    async (context) => {
      const reply = await requestJson(context, { path: `/v1/usage?${query}` })
      const { next, endTime, ...usage } = bodyOf<Usage & Pick<Page, 'next' | 'endTime'>>(reply, 'total')
      const lacks = { oldest: usage.isPruned, newest: usage.isOpen }
      const ends = (['oldest', 'newest'] satisfies End[]).filter((end) => lacks[end])
      const range = { firstHeight: usage.isPruned ? usage.from : Infinity, height: usage.to }
      return { answer: { usage, next, endTime, node: reply.node }, ...range, notReady: reply.notReady, ends }
    },
    { last: after === undefined ? undefined : to },
  )
}
