// How long a node may take to stop.
import type { TestbedNode } from './testbed.ts'
import { isMeasured } from './verdict.ts'

/** The shipped units and manifests kill a node that takes longer. */
export const stopLimitMs = 20_000

/** @throws if `stop` fails or exceeds the limit. */
export async function withinStopLimit(
  node: Pick<TestbedNode, 'name' | 'tail'>,
  stop: () => Promise<void>,
): Promise<void> {
  const startedAt = performance.now()
  await stop()
  const tookMs = Math.round(performance.now() - startedAt)
  if (isMeasured && tookMs > stopLimitMs)
    throw new Error(`${node.name} took ${tookMs} ms to stop:\n${node.tail(20)}`)
}
