// Namespace summaries (protocol 3.11).
import type { Mutant } from '../index.ts'

const summaries = 'core/chain/summaries.ts'
const stored = 'node/replica/blocks/stored-summaries.ts'
const inNode = 'NS1 to NS6: summaries across the switch'

export default [
  {
    name: 'span-crosses-a-period',
    patch: { file: summaries, from: 'next === undefined || next.first > height', to: 'next === undefined' },
    killedBy: inNode,
  },
  {
    name: 'full-table-overflows',
    patch: { file: summaries, from: 'rows.length > maxSpanRows', to: 'rows.length >= maxSpanRows' },
    killedBy: 'NS3: 16,384 namespaces have a table',
  },
  {
    name: 'restart-drops-an-overflow',
    patch: { file: stored, from: "read) : 'overflow'", to: 'read) : this.#spanOfBlock(height)' },
    killedBy: 'NS3: an overflow survives a restart',
  },
  {
    name: 'recomputed-summary-unchecked',
    patch: { file: stored, from: '.root !== header.namespacesRoot', to: '.root === undefined' },
    killedBy: inNode,
  },
  {
    name: 'jump-trusts-the-index',
    patch: { file: 'proofs/make.ts', from: 'nested?.digest !== row.root', to: 'nested === undefined' },
    killedBy: 'NS8, NS9: span proofs yield',
  },
  {
    name: 'table-row-passes-for-a-span-leaf',
    patch: {
      file: 'proofs/runs.ts',
      from: "field === 'messages' && leaf.count === 0",
      to: 'leaf.count === 0',
    },
    killedBy: 'NS11: whatever a selection proof is changed to',
  },
  {
    name: 'run-starts-anywhere',
    patch: { file: 'proofs/runs.ts', from: '(hasBefore || position === 0)', to: 'true' },
    killedBy: 'NS11: whatever a selection proof is changed to',
  },
  {
    name: 'run-ends-anywhere',
    patch: { file: 'proofs/runs.ts', from: '(hasAfter || position + sides.length === size)', to: 'true' },
    killedBy: 'NS11: whatever a selection proof is changed to',
  },
  {
    name: 'prefix-needs-no-neighbors',
    patch: {
      file: 'proofs/runs.ts',
      from: '!pattern.isPrefix && matchCount > 0',
      to: 'matchCount > 0 && sides.length === 1',
    },
    killedBy: 'NS11: whatever a selection proof is changed to',
  },
] satisfies Mutant[]
