// A starvation attack: floods the inclusion queue with its own batches and lists nothing else. A validator that listed
// only that queue would never list an honest batch again.
import { rulesOf } from '../../core/codec/index.ts'
import type { MakeBehaviour } from '../behaviour.ts'
import { commitmentWith } from './forged.ts'

/** How long the flood continues after the network heals. Earlier messages must still become final within that time. */
const fillMs = 40_000
/** Large enough that only a few fit in a batch. */
const messageBytes = 900

export const queueFlooder: MakeBehaviour = (tools) => {
  const { self, genesis, random, replica, elapsedMs, healMs } = tools
  const nodeKey = genesis.validators[self]?.nodeKey
  const { entriesMax } = rulesOf(genesis)
  let made = 0
  return {
    onSend: (frame) => {
      const own = replica()
      if (frame.kind !== 'pool-commitment' || own === undefined) return [frame]
      const entries = own.mempool
        .oldest(10 * entriesMax)
        .filter(({ batch }) => batch.author === nodeKey)
        .slice(-entriesMax)
        .map(({ batch, receivedAt }) => ({ batchId: batch.id, receivedAt }))
      return [commitmentWith(tools, { ...frame.commitment, entries })]
    },
    onTick: () => {
      const own = replica()
      if (own === undefined || elapsedMs() > healMs + fillMs) return
      const messages = Array.from({ length: Math.min(6, entriesMax) }, () => {
        const data = new Uint8Array(messageBytes)
        data.set(random.bytes(8))
        return { data, timestamp: made++ }
      })
      // The pool is full or the process is stopping. The next tick retries.
      own.submit(messages).catch(() => undefined)
    },
  }
}
