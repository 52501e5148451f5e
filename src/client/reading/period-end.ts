// The errors of a reader whose period has no proven end.
import { canEndPeriod } from '../../core/codec/index.ts'
import { ClientError } from '../transport/errors.ts'

export const idleChainAdvice =
  'An idle chain makes no blocks, so send any message after that end, or set emptyBlockIntervalMs on the validators'

/** @param block the first one at or after the end of a period. @throws ClientError `busy` if it is dated in the future. */
export function requireNotAhead(
  block: { readonly height: number; readonly time: number },
  node: string,
): void {
  const nowMs = Date.now()
  if (canEndPeriod(block.time, nowMs)) return
  const [dated, now] = [block.time, nowMs].map((ms) => new Date(ms).toISOString())
  const sentence = `block ${block.height} cannot prove the end of the period, because it is dated ${dated} and this machine's clock says ${now}. Correct this clock if it is wrong. Otherwise a validator's clock was ahead, so select these blocks by height`
  throw new ClientError('busy', sentence, { node })
}
