import assert from 'node:assert/strict'
import { cpSync, existsSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import '../../support/manual/short-eras.mjs'

// These must load after the hook that allows short eras.
const { checkHome } = await import('../../../src/node/check/check.ts')
const { homePaths, makeHome } = await import('../../../src/state/home/home.ts')
const { keptFrom } = await import('../../../src/core/sequencing/index.ts')
const { heightKey, LevelStore } = await import('../../../src/state/storage/index.ts')
const { aMessage, ChainBuilder } = await import('../../support/chain-builder.ts')
const { tempDir } = await import('../../support/scope.ts')

const rules = { protocol: 4, eraBlocks: 20 }

/** Extends the home's chain, and prunes the eras before `firstEra`. */
async function run(home: string, height: number, firstEra?: number): Promise<void> {
  const store = await LevelStore.open(homePaths(home).database)
  const chain = await ChainBuilder.create({ store, rules, validatorCount: 1 })
  if (chain.state.height === 0) makeHome({ home, genesis: chain.genesis, config: {} })
  for (let next = chain.state.height + 1; next <= height; next += 1)
    await chain.addBlock({ messages: [aMessage(`${next}`, { namespace: 'a', lastHeight: next })] })
  if (firstEra !== undefined) await Array.fromAsync(chain.store.prune(keptFrom(chain.state.set, firstEra)))
  await store.close()
}

/** A home whose check was killed three blocks before the end. */
async function anInterruptedCheck(t: TestContext, height = 8, firstEra?: number) {
  const home = tempDir(t)
  await run(home, height, firstEra)
  const { database } = homePaths(home)
  const [scratch, saved] = [`${database}.check`, join(home, 'saved')]
  const onProgress = (stage: string, done: number, total: number) => {
    if (stage !== 'the blocks' || done < total - 3) return
    // A killed check does not delete its directory.
    renameSync(scratch, saved)
    throw new Error('killed')
  }
  await assert.rejects(checkHome({ home, onProgress }), /killed/)
  renameSync(saved, scratch)
  return { home, database, scratch }
}

async function check(home: string) {
  let replayed = 0
  const onProgress = (stage: string) => {
    if (stage === 'the blocks') replayed += 1
  }
  return { ...(await checkHome({ home, onProgress })), replayed }
}

async function loseHeader(directory: string): Promise<void> {
  const store = await LevelStore.open(directory)
  await store.write([{ type: 'del', key: heightKey('header', 2) }], { sync: true })
  await store.close()
}

describe('an interrupted check', () => {
  it('replays only the remaining blocks, also if the node has run since', async (t) => {
    const { home, scratch } = await anInterruptedCheck(t)
    await run(home, 10)
    assert.deepEqual(await check(home), { problems: [], height: 10, replayed: 5 })
    assert.equal(existsSync(scratch), false)
  })

  it('resumes on a pruned chain, unless more was pruned since', async (t) => {
    const [same, pruned] = [await anInterruptedCheck(t, 108, 101), await anInterruptedCheck(t, 108, 81)]
    assert.deepEqual(await check(same.home), { problems: [], height: 108, replayed: 3 })
    await run(pruned.home, 108, 101)
    assert.deepEqual(await check(pruned.home), { problems: [], height: 108, replayed: 8 })
  })

  it('finds damage to a block that it had verified', async (t) => {
    const { home, database } = await anInterruptedCheck(t)
    await loseHeader(database)
    assert.deepEqual((await check(home)).problems, ['header (height 2): missing'])
  })

  it('does not blame the home for damage to its own database', async (t) => {
    for (const damage of [loseHeader, (scratch: string) => rmSync(join(scratch, 'CURRENT'))]) {
      const { home, scratch } = await anInterruptedCheck(t)
      await damage(scratch)
      assert.deepEqual((await check(home)).problems, [])
    }
  })

  it('starts over in a copy of the home', async (t) => {
    const copy = tempDir(t)
    cpSync((await anInterruptedCheck(t)).home, copy, { recursive: true })
    assert.deepEqual(await check(copy), { problems: [], height: 8, replayed: 8 })
  })
})
