// The window of future heights for which a node accepts frames in the synchronous model (protocol V8s, V8t).
import { type CoreState, viewsAhead } from '../../../core/consensus/index.ts'
import { heightsKept } from '../../../core/consensus/synchronous/later-heights.ts'
import type { SynchronousWindow } from '../../network/ports.ts'
import { isStrong, powerOf } from '../../../core/quorum/index.ts'

/** Empty in the other models. */
export function synchronousWindowOf({ synchrony, context }: CoreState): {
  readonly synchronous?: SynchronousWindow
} {
  if (synchrony === undefined) return {}
  const { powers, thresholds } = context.voters
  const synchronous: SynchronousWindow = {
    heightsAhead: heightsKept,
    viewMaxOf: (height) => (synchrony.kept.get(height)?.viewMax ?? 0) + viewsAhead,
    isStrong: ({ signatures }) =>
      isStrong(
        thresholds,
        powerOf(
          powers,
          signatures.map(({ validator }) => validator),
        ),
      ),
  }
  return { synchronous }
}
