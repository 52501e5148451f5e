// The leak check: how much a node's live heap grows per block. It covers the main thread, with its buffers.
import { readFileSync, rmSync } from 'node:fs'
import { requestHeap } from '../../src/cli/heap-requests.ts'
import { heightOf } from '../support/chains.ts'
import type { NodeHttp } from '../support/node-http.ts'
import { type HeapSize, sizeOfHeap } from './heap-snapshot.ts'
import type { Verdict } from './verdict.ts'

export interface HeapSample extends HeapSize {
  readonly pid: number | undefined
  readonly height: number
}

/** A process loads modules and sizes its tables during its first blocks. Take the first sample after these. */
export const warmUpBlocks = 300
/** From the first sample to the last. Over fewer, a single table that doubles would look like a leak. */
export const judgedBlocksMin = 1_500
/** Half of the smallest leak that has to be found. */
export const growthMaxBytesPerBlock = 500
const holdersNamed = 3
const takenWithinMs = 60_000

/** Pauses the node for a few seconds. Pending messages count, so stop the load first. */
export async function sampleHeap(
  node: NodeHttp & { readonly home: string; readonly pid: number | undefined },
): Promise<HeapSample> {
  const height = await heightOf(node)
  const path = await requestHeap(node.home, () => undefined, { isForced: true, takenWithinMs })
  const text = readFileSync(path, 'utf8')
  rmSync(path)
  return { pid: node.pid, height, ...sizeOfHeap(JSON.parse(text)) }
}

/** Judges the slope of the samples, which are in the order of their heights. */
export function judgeHeap(samples: readonly HeapSample[]): Verdict {
  const [first, last] = [samples[0], samples.at(-1)]
  if (first === undefined || last === undefined)
    return {
      result: 'none',
      text: `the live heap needs ${warmUpBlocks + judgedBlocksMin} blocks of one process`,
    }
  if (first.pid !== last.pid) return { result: 'none', text: 'the node restarted between two heap samples' }
  const blocks = last.height - first.height
  if (blocks < judgedBlocksMin)
    return {
      result: 'none',
      text: `the heap samples are ${blocks} blocks apart, and need ${judgedBlocksMin}`,
    }
  const growth = slopeOf(samples, ({ unboundedBytes }) => unboundedBytes)
  const text = `outside bounded caches, the live heap grew by ${growth} bytes per block over ${blocks} blocks`
  if (growth <= growthMaxBytesPerBlock) return { result: 'pass', text }
  const largest = [...last.byHolder.keys()]
    .map((holder) => ({ holder, bytes: slopeOf(samples, ({ byHolder }) => byHolder.get(holder) ?? 0) }))
    .sort((a, b) => b.bytes - a.bytes)
    .slice(0, holdersNamed)
  return {
    result: 'fail',
    text: `${text}: ${largest.map(({ holder, bytes }) => `${bytes} in ${holder}`).join(', ')}`,
  }
}

/** Bytes per block: the median of the slopes between all pairs of samples (the Theil–Sen estimator). With five or more
 *  samples, one that caught a temporary buffer can neither fake a leak nor hide one. */
function slopeOf(samples: readonly HeapSample[], bytesOf: (sample: HeapSample) => number): number {
  const slopes = samples.flatMap((from) =>
    samples
      .filter(({ height }) => height > from.height)
      .map((to) => (bytesOf(to) - bytesOf(from)) / (to.height - from.height)),
  )
  return Math.round(slopes.sort((a, b) => a - b)[slopes.length >> 1] ?? Number.NaN)
}
