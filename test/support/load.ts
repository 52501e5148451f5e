// Sends a steady stream of messages to the running nodes, in all possible ways, and remembers the accepted ones.
import { AssertionError } from 'node:assert'
import { randomBytes } from 'node:crypto'
import { idOf } from './chains.ts'
import { isLong } from './extent.ts'
import type { NodeProcess } from './node-process.ts'

/** Slows the load down on a busy machine, where it would otherwise starve the nodes. */
const underWayMax = 4

/** For tests that wait for restarted nodes. At the default rate, blocks take all the CPU time that those need to catch up. */
export const lightLoad = { perSecond: isLong ? 40 : 4 }

export interface Load {
  /** Ids of messages answered 202 or [Ok], which the network must not lose. */
  readonly accepted: ReadonlySet<string>
  /** Resolves when every request is answered. Rejects if a reply did not match the API's description. */
  stop(): Promise<void>
}

/** Begins at once. Failed requests, as to a killed node, are not repeated. */
export function startLoad(
  nodes: () => readonly NodeProcess[],
  { perSecond = 40, sizeBytes = 200 } = {},
): Load {
  const accepted = new Set<string>()
  const underWay = new Set<Promise<void>>()
  let count = 0
  let mismatch: AssertionError | undefined
  const timer = setInterval(() => {
    if (underWay.size >= underWayMax) return
    const targets = nodes()
    const node = targets[count % Math.max(1, targets.length)]
    count += 1
    if (node === undefined) return
    const request = submit(node, randomBytes(sizeBytes), count % 2 === 0)
      .then((id) => {
        if (id !== undefined) accepted.add(id)
      })
      // A killed node answers nothing and promises nothing.
      .catch((error) => {
        if (error instanceof AssertionError) mismatch ??= error
      })
      .finally(() => underWay.delete(request))
    underWay.add(request)
  }, 1_000 / perSecond)
  // A failed test does not stop the load, so the timer must not keep the process alive.
  timer.unref()
  return {
    accepted,
    stop: async () => {
      clearInterval(timer)
      await Promise.all(underWay)
      if (mismatch !== undefined) throw mismatch
    },
  }
}

/** The message's id if the node promised to sequence it. */
async function submit(node: NodeProcess, data: Uint8Array, isOriginal: boolean): Promise<string | undefined> {
  if (isOriginal) {
    const { status, text } = await node.post('/schedule', { data: [...data], timestamp: 0 })
    return status === 200 && text.startsWith('[Ok]') ? idOf(data) : undefined
  }
  const { status } = await node.post('/v1/messages', { data: Buffer.from(data).toString('base64') })
  return status === 202 ? idOf(data) : undefined
}
