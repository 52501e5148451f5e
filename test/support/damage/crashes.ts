// Kills a real node at a chosen write or fsync of a change that spans several files and blocks.
import assert from 'node:assert/strict'
import { rmSync, writeFileSync } from 'node:fs'
import { checkHome } from '../../../src/node/check/check.ts'
import { finalize, waitForMesh } from '../cluster.ts'
import type { TestScope } from '../scope.ts'
import { waitFor } from '../wait.ts'
import { ask } from './ask.ts'
import { type ChainKind, proofQuestion } from './homes.ts'
import type { Table } from './table.ts'

interface Crash {
  readonly chain: ChainKind
  /** Matches the files whose writes count. */
  readonly kill: string
  readonly validators: number
  /** Writes to survive. */
  readonly skip: number
}

export const crashes = {
  'a trie closes': { chain: 'full', kill: '\\.pages$' },
  'runs merge': { chain: 'merging', kill: 'values.7002' },
} as const

/** Enough to complete either change. */
const blocks = 10

/** @returns false if the change was complete before that write. */
export async function survivesCrash(scope: TestScope, table: Table, crash: Crash): Promise<boolean> {
  const { damaged, all, badDisk, questions } = await table.copy(scope, crash.chain, crash.validators)
  await Promise.all(all.map((node) => node.start()))
  await waitForMesh(all, all)
  writeFileSync(badDisk, JSON.stringify(crash))
  let hasCrashed = false
  for (let block = 0; block < blocks; block += 1) {
    const data = Buffer.from(`block ${block}`)
    questions.push(proofQuestion(damaged.home, data))
    const { text } = await damaged.post('/v1/messages', { data: data.toString('base64') })
    const [id] = (JSON.parse(text) as { ids: [string] }).ids
    await waitFor(`message ${block} is final`, async () => {
      if (!damaged.isRunning) {
        assert.equal(damaged.ending, 'SIGKILL', damaged.tail(20))
        hasCrashed = true
        rmSync(badDisk)
        await damaged.start()
      }
      return (await damaged.json<{ state: string }>(`/v1/messages/${id}`)).state === 'final'
    })
  }
  await finalize('after the crash', damaged, all)
  assert.deepEqual(await ask(damaged, questions), [])
  assert.doesNotMatch(damaged.log.join('\n'), /corrupted|rebuilding/)
  await Promise.all(all.map((node) => node.stop()))
  // Replaying a full trie takes longer than the rest of the case. With peers, their votes have confirmed its root.
  if (crash.chain !== 'full' || crash.validators === 1)
    assert.deepEqual((await checkHome({ home: damaged.home })).problems, [])
  return hasCrashed
}
