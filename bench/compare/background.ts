// A background load of large messages, to show how much they delay the measured ones.
import { randomWorkload, runStage } from '../../src/cli/load/index.ts'

type Target = Parameters<typeof runStage>[0]
type StageOptions = Parameters<typeof runStage>[2]

const sizeBytes = 64 * 1024

/** Sends large messages for the length of a stage, and reports how many of them became final. */
export async function runBackground(
  target: Target,
  megabytesPerSecond: number,
  stage: StageOptions,
): Promise<void> {
  const rate = (megabytesPerSecond * 1e6) / sizeBytes
  const { finalPerSecond } = await runStage(target, randomWorkload(sizeBytes), {
    ...stage,
    rate,
    groupSize: 1,
  })
  stage.onProgress(`In the background, ${((finalPerSecond * sizeBytes) / 1e6).toFixed(2)} MB/s became final.`)
}
