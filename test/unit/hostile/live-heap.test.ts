// test/soak/leaks.test.ts plants a leak in a real node.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type HeapSnapshot, sizeOfHeap } from '../../hostile/heap-snapshot.ts'
import {
  growthMaxBytesPerBlock,
  type HeapSample,
  judgedBlocksMin,
  judgeHeap,
  warmUpBlocks,
} from '../../hostile/live-heap.ts'
import { HeapWatch } from '../../hostile/heap-watch.ts'
import { exitCodeOf, type Verdict } from '../../hostile/verdict.ts'

interface HeapObject {
  readonly name: string
  readonly bytes: number
  readonly type?: 'code' | 'synthetic'
  /** By index. */
  readonly holds?: readonly number[]
  readonly holdsWeakly?: readonly number[]
}

/** The first object is the root. */
function snapshotOf(objects: readonly HeapObject[]): HeapSnapshot {
  const fields = ['type', 'name', 'self_size', 'edge_count']
  const edgesOf = ({ holds = [], holdsWeakly = [] }: HeapObject) =>
    [holds, holdsWeakly].flatMap((targets, type) => targets.map((target) => [type, target * fields.length]))
  const meta = {
    node_fields: fields,
    node_types: [['object', 'code', 'synthetic']],
    edge_fields: ['type', 'to_node'],
    edge_types: [['property', 'weak']],
  } as const
  return {
    snapshot: { meta },
    nodes: objects.flatMap((each, at) => [
      meta.node_types[0].indexOf(each.type ?? 'object'),
      at,
      each.bytes,
      edgesOf(each).length,
    ]),
    edges: objects.flatMap(edgesOf).flat(),
    strings: objects.map(({ name }) => name),
  }
}

test('code, and what only a bounded cache holds, is live but not unbounded', () => {
  const snapshot = snapshotOf([
    { name: 'Root', bytes: 1, holds: [1, 3, 4, 5], holdsWeakly: [2] },
    { name: 'BoundedMap', bytes: 10, holds: [2, 3] },
    { name: 'Cached', bytes: 100 },
    { name: 'CachedAndLeaked', bytes: 1_000, holds: [0] },
    { name: 'compiled', bytes: 10_000, type: 'code' },
    { name: '(Internalized strings)', bytes: 0, type: 'synthetic', holds: [2] },
  ])
  const { liveBytes, unboundedBytes } = sizeOfHeap(snapshot)
  assert.deepEqual([liveBytes, unboundedBytes], [11_111, 1_011])
  assert.throws(() => sizeOfHeap({ ...snapshot, edges: [] }), /incomplete/)
})

test('what only a pending job of the compiler holds is not unbounded', () => {
  const snapshot = snapshotOf([
    { name: 'Root', bytes: 1, holds: [1, 3, 4] },
    { name: '(Handle scope)', bytes: 0, type: 'synthetic', holds: [2, 3] },
    { name: 'Garbage', bytes: 10 },
    { name: 'Leaked', bytes: 100 },
    { name: '(Identity map)', bytes: 0, type: 'synthetic', holds: [2] },
  ])
  assert.equal(sizeOfHeap(snapshot).unboundedBytes, 101)
})

function aSample(height: number, unboundedBytes: number, pid = 1): HeapSample {
  return { pid, height, liveBytes: 0, unboundedBytes, byHolder: new Map([['Block', unboundedBytes]]) }
}

test('growth up to the limit passes, and more fails with the name of what grew', () => {
  const grownBy = (perBlock: number) =>
    judgeHeap([aSample(0, 0), aSample(judgedBlocksMin, perBlock * judgedBlocksMin)])
  assert.equal(grownBy(growthMaxBytesPerBlock).result, 'pass')
  assert.equal(grownBy(growthMaxBytesPerBlock + 1).result, 'fail')
  assert.match(grownBy(1_000).text, /: 1000 in Block$/)
})

test('a temporary buffer in any one of five samples neither fakes a leak nor hides one', () => {
  const heights = [0, 500, 1_000, 1_500, 2_000]
  for (const caught of heights) {
    const grownBy = (perBlock: number) =>
      judgeHeap(heights.map((height) => aSample(height, perBlock * height + (height === caught ? 2e7 : 0))))
    assert.deepEqual([grownBy(0).result, grownBy(1_000).result], ['pass', 'fail'])
  }
})

test('too few blocks, a restart or a missing sample give no verdict', () => {
  const others = [[aSample(judgedBlocksMin - 1, 0)], [aSample(judgedBlocksMin, 0, 2)], []]
  for (const other of others) assert.equal(judgeHeap([aSample(0, 0), ...other]).result, 'none')
  assert.equal(judgeHeap([]).result, 'none')
})

test('the warm-up starts again with each process, and a run that ends before it gives no verdict', async () => {
  const node = { name: 'node', pid: 1 }
  const heap = new HeapWatch(node as never)
  const isDueAt = (height: number) => {
    heap.observe(height)
    return heap.isFirstSampleDue
  }
  assert.deepEqual([10, 9 + warmUpBlocks, 10 + warmUpBlocks].map(isDueAt), [false, false, true])
  node.pid = 2
  assert.deepEqual([1_000, 1_000 + warmUpBlocks].map(isDueAt), [false, true])
  assert.equal((await heap.verdict()).result, 'none')
})

test('a run exits with 0 only if it has verdicts and all are passes', () => {
  const codeOf = (...results: Verdict['result'][]) =>
    exitCodeOf(results.map((result) => ({ result, text: '' })))
  assert.deepEqual([codeOf('pass'), codeOf('pass', 'none'), codeOf(), codeOf('none', 'fail')], [0, 4, 4, 1])
})
