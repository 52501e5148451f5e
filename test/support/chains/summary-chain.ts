// A chain that switches to protocol 4, with periods of many shapes.
import type { FinalEvent } from '../../../src/node/replica/index.ts'
import { aMessage } from '../chain-builder.ts'
import { MemoryStore } from '../memory-store.ts'
import { powerChange } from '../power-change.ts'
import { provenChain } from '../proven-chain.ts'

/** The last two sort differently in UTF-8 and in UTF-16. */
export const names = ['busy', 'rare', 'some', '\uff5e', '\u{1f600}']
const eraBlocks = 277
/** Protocol 4 applies from block 7. The eras begin at 284, 561 and so on. */
export const firstEra = 7 + eraBlocks
/** These requests end periods at blocks 31, 32 (which is alone in its period), 49 and 300. */
const changesAt = [30, 31, 48, 299]

function namesAt(height: number): string[] {
  const everyBlocks = [1, 97, 7, 11, 13]
  return height % 50 > 44 ? [] : names.filter((_, at) => height % (everyBlocks[at] ?? 1) === 0)
}

/** @param eras whether the switch also enables eras, which are too short for a verifier. */
export async function aSummaryChain({ eras = true } = {}) {
  const disk = new MemoryStore()
  const chain = await provenChain({ validatorCount: 1, store: disk, rules: { protocol: 3 } })
  const { builder } = chain
  const events: FinalEvent[] = []
  async function growTo(last: number, afterEach: () => Promise<void> = async () => {}): Promise<void> {
    for (let height = builder.state.height + 1; height <= last; height++) {
      const lease = eras && height >= 7 ? { lastHeight: height } : {}
      const messages = [...namesAt(height), ...namesAt(height).slice(1)].map((namespace, at) =>
        aMessage(`${height} ${at}`, { namespace, ...lease }),
      )
      if (height === 5)
        messages.push(powerChange(builder, [2], { protocol: 4, eraBlocks: eras ? eraBlocks : 0 }))
      if (changesAt.includes(height)) messages.push(powerChange(builder, [height]))
      events.push(await builder.addBlock({ messages }))
      await afterEach()
    }
  }
  return { ...chain, disk, events, growTo }
}
