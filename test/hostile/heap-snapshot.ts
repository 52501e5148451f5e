// Adds up a V8 heap snapshot. V8 collects all garbage before it writes one, so the snapshot holds the live heap.

/** The parts of the file format that are used here. */
export interface HeapSnapshot {
  readonly snapshot: {
    readonly meta: {
      readonly node_fields: readonly string[]
      readonly node_types: readonly [readonly string[], ...unknown[]]
      readonly edge_fields: readonly string[]
      readonly edge_types: readonly [readonly string[], ...unknown[]]
    }
  }
  readonly nodes: readonly number[]
  readonly edges: readonly number[]
  readonly strings: readonly string[]
}

export interface HeapSize {
  /** All objects, with their buffers. */
  readonly liveBytes: number
  /** Those that are neither compiled code nor held by bounded containers alone. */
  readonly unboundedBytes: number
  /** `unboundedBytes` by the class or generator of the nearest object that holds them and is not built in. */
  readonly byHolder: ReadonlyMap<string, number>
}

/** Classes and generators that enforce a bound on what they hold. The caches fill for up to 20,000 blocks, at several
 *  times the rate of the leak that has to be found, so no affordable warm-up outlasts them. */
const boundedHolders = [
  ...['BoundedMap', 'BoundedSet', 'SharedCache'],
  // The open trie, which is closed at a fixed number of leaves.
  ...['PageRef', 'Page', 'Slab'],
  // The message index's newest entries, until they fill a run.
  'LogTable',
  // Gossipsub's records of the last two minutes' messages.
  ...['MessageCache', 'MessageDeliveries', 'SimpleTimeCache'],
  // While the scrub pauses, it keeps one of LevelDB's files, or one step's keys. That would fake a leak or hide one.
  ...['inspectLogs', 'inspectTables', '#differencesFrom'],
]
const ignoredRoots = [
  // V8's tables of strings keep none alive, although a snapshot gives them strong edges.
  ...['(Internalized strings)', '(External strings)'],
  // A pending job of the optimizing compiler holds objects that the function has used, even if they are garbage.
  ...['(Handle scope)', '(Identity map)'],
]

const builtIn = /^(Object|Array|Map|Set|Generator|DataView|Buffer|ArrayBuffer|\w+\d+Array|system .*)$/

export function sizeOfHeap({ snapshot: { meta }, nodes, edges, strings }: HeapSnapshot): HeapSize {
  const [nodeWidth, edgeWidth] = [meta.node_fields.length, meta.edge_fields.length]
  const nodeField = (name: string) => fieldOf(nodes, meta.node_fields, name)
  const edgeField = (name: string) => fieldOf(edges, meta.edge_fields, name)
  const [typeOf, nameOf] = [nodeField('type'), nodeField('name')]
  const [bytesOf, edgeCountOf] = [nodeField('self_size'), nodeField('edge_count')]
  const [edgeTypeOf, targetOf] = [edgeField('type'), edgeField('to_node')]
  const weak = meta.edge_types[0].indexOf('weak')

  const count = nodes.length / nodeWidth
  const firstEdges = new Uint32Array(count + 1)
  let liveBytes = 0
  for (let node = 0; node < count; node++) {
    firstEdges[node + 1] = (firstEdges[node] ?? 0) + edgeCountOf(node)
    liveBytes += bytesOf(node)
  }
  if (firstEdges[count] !== edges.length / edgeWidth) throw new Error('the heap snapshot is incomplete')

  const byHolder = new Map<string, number>()
  // Breadth first from the root: a map's iterator also visits what is added meanwhile.
  const reached = new Map([[0, 'the root']])
  for (const [node, outer] of reached) {
    const type = meta.node_types[0][typeOf(node)]
    const name = strings[nameOf(node)] ?? ''
    if (type === 'synthetic' && ignoredRoots.includes(name)) continue
    // The build prefixes the name of a class that refers to itself.
    const holder = type === 'object' && !builtIn.test(name) ? name.replace(/^_/, '') : outer
    // The compiler goes on optimizing for hours.
    if (type !== 'code') byHolder.set(holder, (byHolder.get(holder) ?? 0) + bytesOf(node))
    if (boundedHolders.includes(holder)) continue
    for (let edge = firstEdges[node] ?? 0; edge < (firstEdges[node + 1] ?? 0); edge++) {
      const target = targetOf(edge) / nodeWidth
      if (edgeTypeOf(edge) !== weak && !reached.has(target)) reached.set(target, holder)
    }
  }
  return {
    liveBytes,
    unboundedBytes: [...byHolder.values()].reduce((sum, bytes) => sum + bytes, 0),
    byHolder,
  }
}

/** Reads one column of a flat table. */
function fieldOf(table: readonly number[], fields: readonly string[], name: string): (row: number) => number {
  const column = fields.indexOf(name)
  if (column < 0) throw new Error(`the heap snapshot has no field ${name}`)
  return (row) => table[row * fields.length + column] ?? 0
}
