// Runs the namespace index's work in the background: building, flushing and pruning.
import { setTimeout as pause } from 'node:timers/promises'
import type { ChainReplica } from '../../replica/index.ts'
import type { Log } from '../../replica/ports.ts'
import type { ChainStore, NamespaceIndex } from '../../../state/storage/index.ts'
import { Progress } from '../../../util/progress.ts'

/** An unreadable block may have been repaired by the next retry. */
const retryMs = 10_000
/** From this lag on, the log reports that the index is being built. A crash alone never leaves it this far behind. */
const farBehindBlocks = 2_048
const logEveryMs = 60_000

/** Starts indexing. Returns a function that stops it. */
export function indexNamespaces({
  index,
  store,
  replica,
  log,
}: {
  readonly index: NamespaceIndex
  readonly store: Pick<ChainStore, 'tip' | 'firstHeight' | 'repairs'>
  readonly replica: Pick<ChainReplica, 'onFinal'>
  readonly log: Log
}): () => Promise<void> {
  const stopping = new AbortController()
  const { signal } = stopping
  let running: Promise<void> | undefined
  /** Defined while the index is far behind. */
  let building: Progress | undefined

  function report(): void {
    const height = Math.min(index.height, index.totalsHeight)
    const left = store.tip.height - Math.max(height, store.firstHeight - 1)
    const about = { height, finalHeight: store.tip.height }
    if (building === undefined) {
      if (left < farBehindBlocks) return
      building = new Progress(() => performance.now())
      log.info(about, 'building the namespace index')
    } else if (left > 0) {
      const total = store.tip.height - store.firstHeight + 1
      building.update(total - left, total)
      if (building.isReportDue(logEveryMs)) log.info(about, `building the namespace index: ${building.text}`)
    } else {
      building = undefined
      log.info(about, 'the namespace index is complete')
    }
  }

  async function work(): Promise<void> {
    while (!signal.aborted) {
      const startedAt = performance.now()
      let pauseMs = retryMs
      try {
        if (!(await index.step())) break
        report()
        // Leaves at least half of the time to consensus and clients.
        pauseMs = performance.now() - startedAt
      } catch (error) {
        log.warn({ error, height: index.height }, 'namespace indexing failed; retrying')
      }
      await pause(pauseMs, undefined, { signal }).catch(() => undefined)
    }
    running = undefined
  }

  const wake = (): void => {
    if (!signal.aborted) running ??= work()
  }
  index.onDamage = (error) => {
    const reason = `${error.message}; it is rebuilt in the background`
    store.repairs.note({ kind: 'namespace-index', part: 'the namespace index', reason })
    wake()
  }
  const unsubscribe = replica.onFinal(({ height, messages }) => {
    index.add(height, messages)
    wake()
  })
  wake()
  return async () => {
    unsubscribe()
    stopping.abort()
    await running
    // After a failed write the database refuses further writes; the index catches up on the next start.
    await index.flush().catch(() => undefined)
  }
}
