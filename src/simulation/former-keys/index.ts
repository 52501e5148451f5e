// A long-range attack on a run's chain, after the run. Validators leave, an adversary gets all their keys and forges
// histories, and nodes start, sync and repair their databases with that adversary as their first peer.
import type { FinalBlock } from '../../core/codec/index.ts'
import type { Common } from '../process.ts'
import { forgedHistory, type History, realHistory } from './histories.ts'
import { Stage } from './stage.ts'
import { type Attack, Victim } from './victim.ts'

const forgeries = 5

export async function attackWithFormerKeys(
  options: Pick<Attack, 'trace' | 'violate'> & {
    readonly seed: number
    readonly victims: number
    readonly common: Common
    readonly blocks: readonly FinalBlock[]
  },
): Promise<void> {
  const stage = new Stage(options.common, options.seed)
  const trace = (text: string) => options.trace(`+${stage.common.scheduler.nowMs.toFixed(1)} ${text}`)
  await stage.play(async () => {
    const real = await realHistory(stage, options.blocks)
    const forged: History[] = []
    while (forged.length < forgeries) forged.push(await forgedHistory(stage, real))
    const { image } = real.tip
    const servers = { archive: await stage.serve(image), pruned: await stage.serve(image, { prunes: true }) }
    for (let count = 0, isKept = true; isKept && count < options.victims; count++)
      isKept = await new Victim({ ...options, trace, stage, real, forged, servers }).run()
  })
}
