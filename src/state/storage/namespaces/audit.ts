// Audits the namespace index against the blocks (`diseq check`). Segment boundaries depend on when the index was
// flushed, so two correct indexes can differ. The audit compares the sets of entries instead, in constant memory, by
// summing their hashes.
import { sha256 } from '../../../core/crypto/native/index.ts'
import type { Height } from '../../../core/types/index.ts'
import type { OnStep } from '../../../util/progress.ts'
import type { ChainStore } from '../chain-store.ts'
import { isDamage, unlessDamaged } from '../errors.ts'
import type { KeyValueStore } from '../key-value.ts'
import { positionsLayout } from './records.ts'
import { type Layout, readCoverage } from './table.ts'
import { totalsLayout } from './totals.ts'

interface Audit {
  readonly stored: KeyValueStore
  readonly rebuilt: Pick<ChainStore, 'tip' | 'firstHeight' | 'readMessages'>
  readonly onProblem: (problem: string) => void
  readonly onStep: OnStep
}

/** Entries with a wrong checksum are left to `auditStore`. A table may be absent, or behind the chain. */
export async function auditNamespaces(audit: Audit): Promise<void> {
  const { rebuilt, onProblem } = audit
  const opened = [await openTable(audit, positionsLayout), await openTable(audit, totalsLayout)]
  const tables = opened.filter((table) => table !== undefined)
  for (let height = rebuilt.firstHeight; tables.some(({ to }) => height <= to); height += 1) {
    await audit.onStep(height - rebuilt.firstHeight, rebuilt.tip.height + 1 - rebuilt.firstHeight)
    const messages = (await rebuilt.readMessages(height)) ?? []
    for (const table of tables)
      if (height <= table.to)
        table.layout.forEachEntry(height, messages, (namespace: string, entry: object) => {
          table.difference -= hashOf(namespace, entry)
        })
  }
  const wrong = tables.find(({ difference }) => difference !== 0n)
  if (wrong !== undefined)
    onProblem(`namespace index: it does not match blocks ${rebuilt.firstHeight} to ${wrong.to}`)
}

/** A table's last block, and the sum of its stored entries' hashes; undefined if it cannot be compared. */
async function openTable<Entry extends { readonly height: Height }>(
  { stored, rebuilt }: Audit,
  layout: Layout<Entry>,
): Promise<{ readonly layout: Layout<Entry>; readonly to: Height; difference: bigint } | undefined> {
  const coverage = unlessDamaged(() => readCoverage(stored, layout.coverageKey))
  if (coverage === undefined || coverage.to > rebuilt.tip.height) return undefined
  let difference = 0n
  try {
    for await (const segment of stored.iterate(layout.range))
      for (const entry of layout.entriesOf(segment))
        if (entry.height >= rebuilt.firstHeight) difference += hashOf(layout.namespaceOf(segment[0]), entry)
  } catch (error) {
    if (isDamage(error)) return undefined
    throw error
  }
  return { layout, to: coverage.to, difference }
}

function hashOf(namespace: string, entry: object): bigint {
  return Buffer.from(sha256(Buffer.from(`${Object.values(entry)} ${namespace}`))).readBigUInt64BE()
}
