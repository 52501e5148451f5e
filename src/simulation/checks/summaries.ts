// Recomputes every final block's `namespacesRoot` from the definitions (protocol §3.4, NS1 to NS4). It shares no code
// with the node, and keeps no open tables: each span is derived from its blocks when it closes.
import { createHash } from 'node:crypto'
import type { Height } from '../../core/types/index.ts'
import type { CheckContext, FinalEvent } from './context.ts'
import type { SetTracker } from './set-tracker.ts'

type Context = Pick<CheckContext, 'report'> & { readonly sets: Pick<SetTracker, 'rulesAt'> }
/** Digests by namespace. */
type Table = Map<string, Buffer>

const hash = (...parts: Uint8Array[]) => createHash('sha256').update(Buffer.concat(parts)).digest()
const uint = (value: number, size: number) => Buffer.from(value.toString(16).padStart(2 * size, '0'), 'hex')
const leafOf = (name: string, count: number, root: Buffer) =>
  Buffer.concat([uint(Buffer.byteLength(name), 1), Buffer.from(name), uint(count, 4), root])

/** RFC 9162, section 2.1.1. */
function rootOf(leaves: readonly Buffer[]): Buffer {
  if (leaves.length <= 1) return leaves.length === 0 ? hash() : hash(uint(0, 1), ...leaves)
  const half = 2 ** (31 - Math.clz32(leaves.length - 1))
  return hash(uint(1, 1), rootOf(leaves.slice(0, half)), rootOf(leaves.slice(half)))
}

function sortedRootOf(leaves: readonly Buffer[]): Buffer {
  const nameOf = (leaf: Buffer) => leaf.subarray(1, 1 + (leaf[0] ?? 0))
  return rootOf(leaves.toSorted((a, b) => nameOf(a).compare(nameOf(b))))
}

export class SummariesCheck {
  /** The number of spans checked. */
  checkedCount = 0
  readonly #context: Context
  /** The blocks of the current period. */
  readonly #blocks = new Map<Height, { readonly id: Buffer; readonly table: Table }>()

  constructor(context: Context) {
    this.#context = context
  }

  /** Call with each final block, in order. */
  onBlock({ height, messages, final: { block } }: Pick<FinalEvent, 'height' | 'messages' | 'final'>): void {
    const { header } = block
    const { protocol, eraBlocks, firstEra } = this.#context.sets.rulesAt(height)
    const endsEra = eraBlocks > 0 && height + 1 >= firstEra && (height + 1 - firstEra) % eraBlocks === 0
    const endsPeriod = endsEra || header.validatorsHash !== header.nextValidatorsHash
    const leaves: Buffer[] = []
    const table: Table = new Map()
    for (const [name, own] of Map.groupBy(messages.entries(), ([, { message }]) => message.namespace)) {
      if (name === undefined) continue
      const root = rootOf(
        own.map(([index, { id }]) => Buffer.concat([uint(index, 4), Buffer.from(id, 'hex')])),
      )
      leaves.push(leafOf(name, own.length, root))
      table.set(name, hash(uint(0, 1), uint(height, 8), uint(header.time, 8), uint(own.length, 4), root))
    }
    for (let level = 1; level <= 5 && protocol >= 4; level++)
      if (endsPeriod || height % 16 ** level === 0) leaves.push(...this.#spanLeaf(level, height))
    if (endsPeriod) this.#blocks.clear()
    else this.#blocks.set(height, { id: Buffer.from(block.id, 'hex'), table })
    if (
      header.namespaceCount !== leaves.length ||
      header.namespacesRoot !== sortedRootOf(leaves).toString('hex')
    )
      this.#context.report(
        'summaries',
        `block ${height} has other namespaces or summaries than its chain allows`,
      )
  }

  #spanLeaf(level: number, closer: Height): Buffer[] {
    const heights = [...this.#blocks.keys()].filter(
      (each) => each >= closer - 1 - ((closer - 1) % 16 ** level),
    )
    const first = this.#blocks.get(heights[0] ?? 0)
    const rows = [...this.#tableOf(level, heights)].map(([name, digest]) => leafOf(name, 0, digest))
    if (first === undefined || rows.length > 16_384) return []
    this.checkedCount += 1
    return [leafOf(`diseq/span/${level}`, 0, hash(first.id, uint(rows.length, 4), sortedRootOf(rows)))]
  }

  #tableOf(level: number, heights: readonly Height[]): Table {
    if (level === 0) return this.#blocks.get(heights[0] ?? 0)?.table ?? new Map()
    const table: Table = new Map()
    for (const part of Map.groupBy(heights, (height) => Math.floor(height / 16 ** (level - 1))).values())
      for (const [name, digest] of this.#tableOf(level - 1, part)) {
        const before = table.get(name)
        table.set(name, before === undefined ? digest : hash(uint(1, 1), before, digest))
      }
    return table
  }
}
