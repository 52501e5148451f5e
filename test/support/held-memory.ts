// Measures the memory that this process holds, for tests of what outside input can make it keep.
import { setImmediate as turn } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

setFlagsFromString('--expose-gc')
const collectGarbage: () => void = runInNewContext('gc')

/** Bytes of heap and buffers that are still reachable. */
export async function heldBytes(): Promise<number> {
  await turn()
  // The second collection finishes freeing the buffers that the first one found.
  collectGarbage()
  collectGarbage()
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  return heapUsed + arrayBuffers
}
