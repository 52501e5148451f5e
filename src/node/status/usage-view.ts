// Serves usage for the API: turns a period into a range of blocks, and looks that up in the namespace index.
import type { UsagePort, UsageQuery } from '../../api/index.ts'
import { findUsage, sumOf } from '../../storage/index.ts'
import type { Height } from '../../types/index.ts'
import { heightAt, type Sources } from './namespace-view.ts'

export function usagePorts(sources: Sources): UsagePort {
  const { index, tipHeight } = sources
  return {
    countedHeight: () => index.totalsHeight,
    usage: (query, pace) =>
      index.queryTotals(async (view) => {
        const tip = tipHeight()
        const { first, last } = await blocksOf({ ...sources, tipHeight: () => tip }, query)
        // The block after the period counts too, because its time is what ends the period.
        if (view.height < Math.min(tip, last + 1)) return undefined
        const range = { from: Math.max(first, view.firstHeight), to: Math.min(last, tip) }
        const { namespaces, next } = await findUsage(view, { ...query, ...range }, pace)
        const gaps = { isPruned: first < view.firstHeight, isOpen: last > tip }
        return { namespaces, total: sumOf(namespaces), next, ...range, ...gaps }
      }),
  }
}

/** The first and last block of a period. `last` is above the tip if later blocks may belong to it. */
async function blocksOf(
  sources: Sources,
  { from = 1, to = Infinity, since, until }: UsageQuery,
): Promise<{ first: Height; last: Height }> {
  const start = since === undefined ? 1 : await heightAt(sources, since)
  const end = until === undefined ? Infinity : await heightAt(sources, until)
  return { first: Math.max(from, start), last: Math.min(to, end > sources.tipHeight() ? Infinity : end - 1) }
}
