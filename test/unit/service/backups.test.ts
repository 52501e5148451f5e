import assert from 'node:assert/strict'
import {
  appendFileSync,
  chownSync,
  existsSync,
  mkdirSync,
  readFileSync,
  statfsSync,
  symlinkSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { genesisToJson } from '../../../src/codec/index.ts'
import { lastBackupPath, readLastBackup, writeLastBackup } from '../../../src/home/backup/last-backup.ts'
import { homePaths } from '../../../src/home/home-paths.ts'
import { peerIdOfHome, publicKeysOf, randomKeys } from '../../../src/home/keys.ts'
import { chooseSnapshot } from '../../../src/service/restic.ts'
import { runScheduledBackup } from '../../../src/service/scheduled-backup.ts'
import type { System } from '../../../src/service/system.ts'
import { replaceFileSync } from '../../../src/storage/whole-file.ts'
import { makeEraHome } from '../../support/era-home.ts'
import { tempDir } from '../../support/scope.ts'

describe('the snapshot to restore', () => {
  const of = (id: string, day: number, hostname: string, node?: string) => ({
    id,
    time: `2030-01-0${day}T01:00:00.123456789+01:00`,
    hostname,
    tags: node === undefined ? ['diseq'] : ['diseq', `node=${node}`],
  })

  it("is the latest of one node, also after a change of its host's name or an adoption", () => {
    assert.equal(
      chooseSnapshot([of('c', 3, 'new', 'dan'), of('a', 1, 'old'), of('b', 2, 'old', 'dan')]).id,
      'c',
    )
  })

  it('is the one that was made last, whatever the clock said', () => {
    const numbered = [9, 1, 2].map((day, at) => {
      const snapshot = of(`s${at}`, day, 'dan', 'dan')
      return { ...snapshot, tags: [...snapshot.tags, `number=${9 + at}`] }
    })
    assert.equal(chooseSnapshot([...numbered, of('unnumbered', 9, 'dan', 'dan')]).id, 's2')
  })

  it('is never guessed among several nodes, even if their hosts have one name', () => {
    const cloned = [of('a1', 1, 'debian', 'dan'), of('b1', 2, 'debian', 'ben')]
    for (const snapshots of [cloned, [of('a1', 1, 'dan'), of('b1', 2, 'ben')]]) {
      assert.throws(
        () => chooseSnapshot(snapshots),
        /backups of 2 nodes; choose with --snapshot: a1 .*, or b1 /,
      )
      assert.equal(chooseSnapshot(snapshots, 'A').id, 'a1')
      assert.throws(() => chooseSnapshot(snapshots, 'c'), /not the id of one backup/)
    }
    assert.throws(() => chooseSnapshot([]), /holds no backup/)
  })
})

describe('the backup job', () => {
  async function aJob(t: TestContext) {
    const folder = tempDir(t)
    const home = join(folder, 'home')
    mkdirSync(home)
    const { chain } = await makeEraHome(home, { eraBlocks: 100_000, height: 2 })
    replaceFileSync(homePaths(home).genesis, genesisToJson(chain.genesis))
    const calls: string[] = []
    const snapshots: object[] = []
    const run = (restic: (subcommand: string) => string | undefined = () => undefined, variables = {}) => {
      const system: System = {
        root: folder,
        find: () => undefined,
        async run(command) {
          calls.push(command.join(' '))
          const err = restic(command[1] ?? '')
          return { code: err === undefined ? 0 : 1, out: JSON.stringify(snapshots), err: err ?? '' }
        },
      }
      const job = {
        system,
        home,
        directory: join(folder, 'copy'),
        others: [],
        env: { BACKUP_ID: 'abc', ...variables },
      }
      return runScheduledBackup({ ...job, print: () => undefined, explain: ({ message }) => message })
    }
    return { folder, home, calls, snapshots, run }
  }

  it('records a success only once the snapshot is stored, and keeps its time through a failure', async (t) => {
    const { home, calls, run } = await aJob(t)
    const failing = (wanted: string) => (subcommand: string) =>
      subcommand === wanted ? 'Fatal: no\n' : undefined
    await assert.rejects(run(failing('backup')), /restic backup failed: Fatal: no/)
    assert.equal((await readLastBackup(home))?.hasSucceeded, false)
    await assert.rejects(run(failing('forget')), /restic forget failed/)
    const stored = await readLastBackup(home)
    assert.equal(stored?.hasSucceeded, true)
    assert.match(stored.failure ?? '', /^the snapshot is stored, but old ones remain .*BACKUP_FORGET=off/)
    assert.match(calls.at(-1) ?? '', /^restic forget --tag diseq,node=abc /)
    await run(failing('forget'), { BACKUP_FORGET: 'off' })
    const good = await readLastBackup(home)
    assert.deepEqual(Object.keys(good ?? {}), ['time', 'hasSucceeded'])
    await assert.rejects(run(failing('backup')))
    assert.deepEqual(await readLastBackup(home), { ...good, failure: 'restic backup failed: Fatal: no' })
  })

  it('is on record as running during each call of restic, and keeps the last failure until it has stored', async (t) => {
    const { home, run } = await aJob(t)
    writeLastBackup(home, { time: 1, hasSucceeded: true, failure: 'earlier' })
    const seen: string[] = []
    await run((subcommand) => {
      const { running, failure } = JSON.parse(readFileSync(lastBackupPath(home), 'utf8'))
      seen.push(`${subcommand} ${running.pid === process.pid} ${failure}`)
      return undefined
    })
    assert.deepEqual(seen.slice(-2), ['backup true earlier', 'forget true undefined'])
  })

  it("numbers its snapshots, keeps the new one, and leaves those of another node's keys alone", async (t) => {
    const { home, calls, snapshots, run } = await aJob(t)
    const stranger = publicKeysOf(randomKeys()).peerId
    const add = (...tags: string[]) => snapshots.push({ id: 'a1', time: '2099-01-01', hostname: 'h', tags })
    add('node=other', `peer=${stranger}`, 'number=70')
    add('node=abc', `peer=${peerIdOfHome(home)}`, 'number=7')
    await run()
    assert.match(calls.join('\n'), /backup .*,number=8 .*forget .* --keep-tag number=8 /s)

    add('node=abc', `peer=${stranger}`, 'number=8')
    calls.length = 0
    await assert.rejects(run(), /has this node's BACKUP_ID, but other keys/)
    assert.doesNotMatch(calls.join(), /backup|forget/)
    // As after a rotation.
    writeFileSync(homePaths(home).config, `denylist: [${stranger}]\n`)
    await run()
  })

  it("stores nothing in a repository that would fill the node's disk", async (t) => {
    const { folder, home, calls, run } = await aJob(t)
    const local = { RESTIC_REPOSITORY: join(folder, 'repository') }
    const snapshots = join(local.RESTIC_REPOSITORY, 'snapshots')
    mkdirSync(snapshots, { recursive: true })
    // A sparse file, which the copy takes as a hard link.
    const large = join(homePaths(home).database, 'pages', `${'0'.repeat(16)}.pages`)
    const { blocks, bsize } = statfsSync(home)
    mkdirSync(join(large, '..'), { recursive: true })
    for (const path of [large, large.replace('0.pages', '1.pages'), large.replace('0.pages', '2.pages')])
      writeFileSync(path, '')
    truncateSync(large, blocks * bsize)
    utimesSync(large, 1, 1)
    await assert.rejects(run(undefined, local), /repository: not enough space.*on another machine/)
    assert.deepEqual(calls, [])
    assert.match((await readLastBackup(home))?.failure ?? '', /not enough space/)
    writeFileSync(join(snapshots, 'earlier'), '')
    await run(undefined, local)
  })

  it("refuses a copy that the node's user has put in place", {
    skip: process.geteuid?.() !== 0 && 'needs root',
  }, async (t) => {
    const { folder, home, run } = await aJob(t)
    const [copy, other] = [join(folder, 'copy'), join(folder, 'other')]
    for (const path of [join(copy, '.unfinished'), other]) mkdirSync(path, { recursive: true })
    writeFileSync(join(other, 'file'), '')
    symlinkSync(other, join(copy, '.unfinished/new'))
    for (const path of [folder, copy]) chownSync(path, 900, 900)
    await assert.rejects(run(), /must belong to root/)
    assert(existsSync(join(other, 'file')))
    assert.match((await readLastBackup(home))?.failure ?? '', /must belong to root/)
  })

  it('runs again if a list changes meanwhile, but not for ever', async (t) => {
    const { home, calls, run } = await aJob(t)
    for (const [changes, rounds] of [
      [0, 1],
      [1, 2],
      [99, 10],
    ] as const) {
      let left: number = changes
      calls.length = 0
      await run((subcommand) => {
        if (subcommand === 'forget' && left-- > 0) appendFileSync(homePaths(home).config, '# changed\n')
        return undefined
      })
      assert.equal(calls.filter((call) => call.startsWith('restic backup')).length, rounds)
    }
  })
})
