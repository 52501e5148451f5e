// Finds out what a node has done about a damaged file.
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { homePaths } from '../../../src/state/home/home.ts'
import { metricIn } from '../metric.ts'
import type { NodeProcess } from '../node-process.ts'
import { waitFor } from '../wait.ts'

/** `repaired`: that part alone, and the node stayed online. `restart`: it rebuilt all tries while offline. `rebuilt`: it
 *  rebuilt its database. `error`: no copy of the data exists; requests for it fail, and the node raises an alarm.
 *  `waits`: it repaired nothing, and read everything once the errors had ended. */
export type Outcome = 'waits' | 'repaired' | 'restart' | 'rebuilt' | 'error'

export async function metricsOf(node: NodeProcess): Promise<(name: string) => number> {
  const text = await (await fetch(`${node.url}/metrics`)).text()
  return (name) => metricIn(text, name)
}

/** Waits until the scrub has read everything since the damage, and nothing changes any more. Restarts a node that the
 *  kernel killed for reading past the end of a mapped table. @returns false if the node raises its alarm for good. */
export async function settle(
  node: NodeProcess,
  isAlone: boolean,
  askAll: () => Promise<string[]>,
): Promise<boolean> {
  let since = { state: '', passes: 0 }
  const outcome = await waitFor('the node has repaired what it can', async () => {
    if (!node.isRunning) {
      assert.equal(node.ending, 'SIGBUS', node.tail(20))
      await node.start()
    }
    const status = await node.json<{
      startedAt: number
      finalHeight: number
      isReady: boolean
      signing: { code: string }
      alarms: { name: string }[]
    }>('/v1/status')
    const metric = await metricsOf(node)
    const [passes, unrepaired] = [metric('diseq_storage_scrubs_total'), metric('diseq_storage_unrepaired')]
    const state = `${status.startedAt} ${status.finalHeight} ${status.isReady} ${unrepaired}`
    if (state !== since.state) since = { state, passes }
    if (passes < since.passes + 2) return false
    // Only its signing record knows of the blocks that a truncated log held.
    if (isAlone && status.signing.code === 'blocks-missing') return !status.isReady && 'lost'
    if (unrepaired === 0) {
      // Without a peer, a database that was not read completely stays until the next block.
      const isKept = isAlone && node.log.some((line) => line.includes('parts of the corrupted database'))
      const isDone = status.isReady && (isKept || !existsSync(homePaths(node.home).damagedDatabase))
      return isDone && (await askAll()).length === 0 && 'intact'
    }
    assert(status.alarms.some(({ name }) => name === 'DiseqStorageDamaged'))
    return isAlone && !JSON.stringify(status.alarms).includes('cannot be read') && 'lost'
  })
  return outcome === 'intact'
}

/** For a node that answers everything again. @throws if its log shows that it has not noticed the damage. */
export function outcomeOf({ file, damage }: { file: string; damage: string }, log: string): Outcome {
  const hasRepaired = /corrupted|pages are missing/.test(log)
  if (damage === 'EIO' && !hasRepaired) return 'waits'
  // A truncated log looks like one that a crash has cut short.
  assert(hasRepaired || (file === 'LevelDB log' && damage === 'truncated'), 'the damage went unnoticed')
  if (/the database is corrupted; rebuilding/.test(log)) return 'rebuilt'
  return /rebuilding (them|the trie) from/.test(log) ? 'restart' : 'repaired'
}
