import assert from 'node:assert/strict'
import { constants, readdirSync, readFileSync } from 'node:fs'
import { type FileHandle, open, readdir, readFile, rm, stat, symlink, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { NodeRecordFile } from '../../../../../src/state/storage/index.ts'
import { tempDir } from '../../../../support/scope.ts'
import { aPoolCommitment, aVote, openRecord } from './signing-fixture.ts'

const parent = tempDir()
let count = 0
const aPath = () => {
  count += 1
  return join(parent, String(count), 'signing', 'signing-record')
}
const bytes = (text: string) => new TextEncoder().encode(text)

/** Lists each sync when it has ended, a few turns of the event loop late: a file's with its content and whether it had
 *  the record's name, a directory's with the record's content.
 *  @param whileSyncing runs during each sync. */
async function watchSyncs(t: TestContext, path: string, whileSyncing = async () => {}): Promise<string[]> {
  const any = await open(parent)
  await any.close()
  const syncs: string[] = []
  const content = () => readFile(path, 'utf8').catch(() => 'nothing')
  async function sync(this: FileHandle): Promise<void> {
    const own = await this.stat()
    const named = await stat(path).catch(() => undefined)
    const isFolder = own.ino === (await stat(dirname(path))).ino
    const [draft = ''] = readdirSync(dirname(path)).filter((name) => name.endsWith('.new'))
    await whileSyncing()
    if (own.isDirectory()) syncs.push(isFolder ? `folder with ${await content()}` : 'folder above')
    else if (own.ino === named?.ino) syncs.push(`file with ${await content()}`)
    else syncs.push(`draft with ${readFileSync(join(dirname(path), draft), 'utf8')}`)
  }
  for (const name of ['sync', 'datasync']) t.mock.method(Object.getPrototypeOf(any), name, sync)
  return syncs
}

describe('NodeRecordFile', () => {
  it('resolves a write only after its syncs have ended', {
    skip: process.platform === 'win32',
  }, async (t) => {
    const path = aPath()
    const syncs = await watchSyncs(t, path)
    const file = new NodeRecordFile(path, { writesThrough: false })
    await file.replace(bytes('a'))
    assert.deepEqual(syncs.splice(0), ['folder above', 'draft with a', 'folder with a'])
    for (const [line, content] of [
      ['b', 'ab'],
      ['c', 'abc'],
    ] as const) {
      await file.append(bytes(line))
      assert.deepEqual(syncs.splice(0), [`file with ${content}`])
    }
    await file.replace(bytes('x'))
    assert.deepEqual(syncs.splice(0), ['draft with x', 'folder with x'])
    await file.append(bytes('y'))
    assert.deepEqual(syncs.splice(0), ['file with xy'])
    await file.close()
  })

  it('appends with one synchronized write in the thread pool, and checks its outcome', {
    skip: process.platform !== 'linux',
  }, async (t) => {
    const path = aPath()
    const file = new NodeRecordFile(path)
    await file.replace(bytes('a'))
    const syncs = await watchSyncs(t, path)
    const any = await open(path)
    await any.close()
    const { write } = any
    const areSynced: boolean[] = []
    let trouble = async () => {}
    t.mock.method(Object.getPrototypeOf(any), 'write', async function (this: FileHandle, line, at) {
      const flags = /^flags:\s+(\d+)/m.exec(readFileSync(`/proc/self/fdinfo/${this.fd}`, 'utf8'))?.[1]
      areSynced.push((Number.parseInt(String(flags), 8) & constants.O_DSYNC) !== 0)
      await trouble()
      // The system may take fewer bytes than it is given.
      return Reflect.apply(write, this, [line, at, 1])
    })
    await file.append(bytes('b'))
    assert.deepEqual([areSynced, syncs], [[true], []])
    await file.append(bytes('cd'))
    assert.equal(await readFile(path, 'utf8'), 'abcd')

    trouble = () => Promise.reject(new Error('EIO'))
    await assert.rejects(file.append(bytes('e')), { code: 'write-failed' })
    trouble = () => writeFile(path, 'other', { flag: 'a' })
    await assert.rejects(file.append(bytes('f')), { code: 'home-locked' })
    await file.close()
  })

  it('is synced when a record is opened, whose last writer may have been killed', {
    skip: process.platform === 'win32',
  }, async (t) => {
    const path = aPath()
    await (await openRecord(new NodeRecordFile(path))).signAll([aPoolCommitment(1)])
    const syncs = await watchSyncs(t, path)
    await openRecord(new NodeRecordFile(path))
    assert.deepEqual(
      syncs.map((text) => text.split(' ')[0]),
      ['file', 'folder'],
    )
  })

  it('syncs the folder that holds the file, not that of a symlink to it', {
    skip: process.platform === 'win32',
  }, async (t) => {
    const [path, link] = [aPath(), join(parent, 'link')]
    await new NodeRecordFile(path).replace(bytes('a'))
    await symlink(path, link)
    const syncs = await watchSyncs(t, path)
    const file = new NodeRecordFile(link)
    await file.sync()
    await file.replace(bytes('b'))
    assert.deepEqual(syncs, ['file with a', 'folder with a', 'draft with b', 'folder with b'])
  })

  it('fails a write whose sync fails, or during whose sync another process appends', async (t) => {
    const path = aPath()
    const file = new NodeRecordFile(path, { writesThrough: false })
    await file.replace(bytes('a'))
    let trouble = (): Promise<void> => Promise.reject(new Error('EIO'))
    await watchSyncs(t, path, () => trouble())
    for (const write of [() => file.append(bytes('b')), () => file.replace(bytes('c')), () => file.sync()])
      await assert.rejects(write(), { code: 'write-failed' })
    trouble = () => writeFile(path, 'other', { flag: 'a' })
    await assert.rejects(file.append(bytes('d')), { code: 'home-locked' })
    await file.close()
  })

  it('writes nothing to a file that another process has created or extended', async () => {
    const path = aPath()
    const [first, second] = [new NodeRecordFile(path), new NodeRecordFile(path)]
    await second.read()
    await first.replace(bytes('a'))
    await assert.rejects(second.replace(bytes('b')), { code: 'home-locked' })
    await writeFile(path, 'ac')
    await assert.rejects(first.append(bytes('d')), { code: 'home-locked' })
    assert.equal(await readFile(path, 'utf8'), 'ac')
    await first.close()
  })

  it('has nothing before it is written, and makes its folder then', async () => {
    const file = new NodeRecordFile(aPath())
    assert.equal(await file.read(), undefined)

    await file.replace(bytes('one'))
    assert.deepEqual(await file.read(), bytes('one'))
    await file.close()
  })

  it('appends to what is there, across replacements and reopening', async () => {
    const path = aPath()
    const file = new NodeRecordFile(path)
    await file.replace(bytes('a'))
    await file.append(bytes('b'))
    await file.append(bytes('c'))
    await file.replace(bytes('x'))
    await file.append(bytes('y'))
    await file.close()

    const again = new NodeRecordFile(path)
    await again.append(bytes('z'))
    assert.deepEqual(await again.read(), bytes('xyz'))
    await again.close()
    assert.deepEqual(await readdir(join(path, '..')), ['signing-record'])
  })

  it('is for its owner only', { skip: process.platform === 'win32' }, async () => {
    const path = aPath()
    const file = new NodeRecordFile(path)
    await file.replace(bytes('a'))

    assert.equal((await stat(path)).mode & 0o777, 0o600)
  })

  it('is not hindered by what a crash left of a replacement', async () => {
    const path = aPath()
    const file = new NodeRecordFile(path)
    await file.replace(bytes('a'))
    await writeFile(
      join(path, '..', `.signing-record.${process.pid}.new`),
      'something longer that was never finished',
    )
    assert.deepEqual(await file.read(), bytes('a'))

    await file.replace(bytes('b'))
    assert.deepEqual(await file.read(), bytes('b'))
  })

  it('fails with "write-failed" where it cannot write, "read-failed" where it cannot read', async () => {
    const path = aPath()
    const file = new NodeRecordFile(path)
    await assert.rejects(file.append(bytes('a')), { name: 'StorageError', code: 'write-failed' })

    await file.replace(bytes('a'))
    const below = new NodeRecordFile(join(path, 'below'))
    await assert.rejects(below.replace(bytes('a')), { name: 'StorageError', code: 'write-failed' })
    await assert.rejects(new NodeRecordFile(join(path, '..')).read(), { code: 'read-failed' })
  })

  it('lets one process sign where two have the same home open, and the other sign nothing', async () => {
    const path = aPath()
    const file = new NodeRecordFile(path)
    const first = await openRecord(file)
    await first.signAll([aPoolCommitment(1)])
    // A second process gets past the home's lock if somebody moved the database away.
    const otherFile = new NodeRecordFile(path)
    const second = await openRecord(otherFile)
    await first.signAll([aVote('notarize', 1, 0)])

    await assert.rejects(second.signAll([aVote('nullify', 1, 0)]), { code: 'home-locked' })
    await assert.rejects(second.signAll([aVote('nullify', 1, 0)]), { code: 'record-failed' })
    const late = await openRecord(new NodeRecordFile(path))
    await first.signAll([aVote('finalize', 1, 0)])
    await assert.rejects(late.halt('used-elsewhere'), { code: 'home-locked' })

    await first.signAll([aVote('notarize', 2, 0)])
    assert.deepEqual((await openRecord(new NodeRecordFile(path))).entries(), first.entries())
    await Promise.all([file.close(), otherFile.close()])
  })

  it('signs nothing more after its file was removed, or replaced by a copy', async () => {
    for (const change of [
      (path: string) => rm(path),
      async (path: string) => {
        const copy = await readFile(path)
        await rm(path)
        await writeFile(path, copy)
      },
    ]) {
      const path = aPath()
      const file = new NodeRecordFile(path)
      const record = await openRecord(file)
      await record.signAll([aPoolCommitment(1)])
      await record.signAll([aPoolCommitment(2)])
      await change(path)

      await assert.rejects(record.signAll([aPoolCommitment(3)]), { code: 'home-locked' })
      await file.close()
    }
  })

  it('carries a signing record over a restart', async () => {
    const path = aPath()
    const file = new NodeRecordFile(path)
    const record = await openRecord(file)
    await record.signAll([aPoolCommitment(1)])
    await record.signAll([aVote('notarize', 1, 0)])
    await file.close()

    const again = new NodeRecordFile(path)
    const reopened = await openRecord(again)
    assert.deepEqual(reopened.entries(), record.entries())
    await again.close()
  })
})
