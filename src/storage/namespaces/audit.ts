// Audits the namespace index against the blocks (`diseq check`). Segment boundaries depend on when the index was
// flushed, so two correct indexes can differ. The audit compares the sets of runs instead, in constant memory, by
// summing their hashes.
import { sha256 } from '../../crypto/native/index.ts'
import type { ChainStore } from '../chain-store.ts'
import { isDamage, unlessDamaged } from '../errors.ts'
import type { KeyValueStore } from '../key-value.ts'
import { allSegments, forEachRun, namespaceOfKey, openSegment, type Run, readCoverage } from './records.ts'

/** Entries with a wrong checksum are left to `auditStore`. An index may be absent, or behind the chain. */
export async function auditNamespaces({
  stored,
  rebuilt,
  onProblem,
}: {
  readonly stored: KeyValueStore
  readonly rebuilt: Pick<ChainStore, 'tip' | 'firstHeight' | 'readMessages'>
  readonly onProblem: (problem: string) => void
}): Promise<void> {
  const coverage = unlessDamaged(() => readCoverage(stored))
  if (coverage === undefined || coverage.to > rebuilt.tip.height) return
  let difference = 0n
  try {
    for await (const entry of stored.iterate(allSegments))
      for (const run of openSegment(entry).runs)
        if (run.height >= rebuilt.firstHeight) difference += hashOf(namespaceOfKey(entry[0]), run)
  } catch (error) {
    if (isDamage(error)) return
    throw error
  }
  for (let height = rebuilt.firstHeight; height <= coverage.to; height += 1)
    forEachRun(height, (await rebuilt.readMessages(height)) ?? [], (namespace, run) => {
      difference -= hashOf(namespace, run)
    })
  if (difference !== 0n)
    onProblem(`namespace index: it does not match blocks ${rebuilt.firstHeight} to ${coverage.to}`)
}

function hashOf(namespace: string, { height, index, count }: Run): bigint {
  return Buffer.from(sha256(Buffer.from(`${height} ${index} ${count} ${namespace}`))).readBigUInt64BE()
}
