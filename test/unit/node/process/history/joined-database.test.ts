// The database that a node collected takes the place of its old one, wherever a crash interrupts that.
import assert from 'node:assert/strict'
import { cpSync, existsSync, readdirSync, renameSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { homePaths } from '../../../../../src/state/home/home.ts'
import { takeJoinedDatabase } from '../../../../../src/node/process/history/joined-database.ts'
import { ChainStore, LevelStore } from '../../../../../src/state/storage/index.ts'
import { aLogEntry, aMessage, ChainBuilder } from '../../../../support/chain-builder.ts'
import { tempDir } from '../../../../support/scope.ts'

const quiet = () => undefined
const log = { debug: quiet, info: quiet, warn: quiet, error: quiet }

test('messages, evidence and the last signature come along, and every interrupted step is made up for', async (t) => {
  const folder = tempDir(t)
  const made = join(folder, 'made')
  const { database, joiningDatabase } = homePaths(made)
  // The old one has a waiting message, evidence and signatures; the new one five blocks.
  const old = await LevelStore.open(database)
  const builder = await ChainBuilder.create({ store: old })
  const waiting = builder.batch([aMessage('waits')])
  await builder.store.saveStep({
    batches: [{ batch: waiting, receivedAt: 5, pinned: true }],
    logEntries: [aLogEntry('logged')],
    evidence: [builder.evidence(1)],
  })
  await builder.store.noteSigningNumber(7)
  await old.close()
  const joining = await LevelStore.open(joiningDatabase)
  const chain = await ChainBuilder.create({ store: joining })
  await chain.addBlocksUpTo(5)
  await joining.close()

  const interruptions: Record<string, (home: string) => void> = {
    'before anything': () => undefined,
    'after the old one left its place': (home) => {
      const paths = homePaths(home)
      renameSync(paths.database, paths.leftDatabase)
    },
    'before the old one was removed': (home) => {
      const paths = homePaths(home)
      renameSync(paths.database, paths.leftDatabase)
      renameSync(paths.joiningDatabase, paths.database)
    },
  }
  for (const [moment, interrupt] of Object.entries(interruptions)) {
    const home = join(folder, moment)
    cpSync(made, home, { recursive: true })
    const paths = homePaths(home)
    const take = () => takeJoinedDatabase({ paths, genesis: chain.genesis, log })
    if (moment !== 'before anything') {
      // Up to the first rename everything was copied.
      const whole = join(folder, 'whole')
      cpSync(made, whole, { recursive: true })
      const before = homePaths(whole)
      await takeJoinedDatabase({ paths: before, genesis: chain.genesis, log })
      rmSync(paths.joiningDatabase, { recursive: true })
      renameSync(before.database, paths.joiningDatabase)
      rmSync(whole, { recursive: true })
    }
    interrupt(home)
    await take()
    await take()
    assert.deepEqual(readdirSync(home), ['database'], moment)
    const level = await LevelStore.open(paths.database)
    const store = await ChainStore.open({ store: level, genesis: chain.genesis })
    assert.deepEqual([store.tip.height, store.signingNumber], [5, 7], moment)
    assert.deepEqual(
      (await store.loadPool()).map(({ batch }) => batch.id),
      [waiting.id],
    )
    assert.deepEqual(await store.loadLog(), [aLogEntry('logged')])
    assert.equal((await store.loadEvidence()).length, 1)
    await level.close()
  }
})

test('one that is unfinished, damaged, not ahead or no longer wanted is removed, and the old one stays', async (t) => {
  for (const [height, isDamaged, keepsAllBlocks] of [
    [0, false, false],
    [2, false, false],
    [5, true, false],
    [5, false, true],
  ] as const) {
    const paths = homePaths(tempDir(t))
    const write = async (path: string, blocks: number) => {
      const level = await LevelStore.open(path)
      const chain = await ChainBuilder.create({ store: level })
      await chain.addBlocksUpTo(blocks)
      await level.close()
      return chain
    }
    const { genesis } = await write(paths.database, 2)
    await write(paths.joiningDatabase, height)
    if (isDamaged) rmSync(join(paths.joiningDatabase, 'CURRENT'))
    const { ino } = statSync(paths.database)
    assert.equal(await takeJoinedDatabase({ paths, genesis, keepsAllBlocks, log }).catch(String), undefined)
    assert.deepEqual([existsSync(paths.joiningDatabase), statSync(paths.database).ino], [false, ino])
  }
})

test('the old one comes back if a crash has left no other', async (t) => {
  const home = tempDir(t)
  const paths = homePaths(home)
  await (await LevelStore.open(paths.leftDatabase)).close()
  await takeJoinedDatabase({ paths, genesis: (await ChainBuilder.create()).genesis, log })
  assert.deepEqual(readdirSync(home), ['database'])
})
