// The trie in the caller's thread and on its own: the same contract with real files, and tests of the thread alone.
import assert from 'node:assert/strict'
import { readdir, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { openStateTrie } from '../../../../src/node/replica/blocks/open-trie.ts'
import { loadChain } from '../../../../src/node/replica/restart.ts'
import { ChainStore, PageFiles } from '../../../../src/state/storage/index.ts'
import {
  openTrieThread,
  TrieThread,
  type TrieThreadOptions,
  wantsTrieThread,
} from '../../../../src/node/threads/trie-thread.ts'
import { LocalStateTrie, type TrieSettings } from '../../../../src/core/trie/index.ts'
import { grow, stateTrieContract } from '../../../contract/state-trie.ts'
import { ChainBuilder } from '../../../support/chain-builder.ts'
import { MemoryStore } from '../../../support/memory-store.ts'
import { tempDir } from '../../../support/scope.ts'
import { aGenesis } from '../../state/storage/chain-fixture.ts'
import { pathIn } from '../../../support/trie.ts'

const parent = tempDir()
const directories = new Map<ChainStore, string>()
const logs: PageFiles[] = []
const threads: TrieThread[] = []
after(async () => {
  // Each thread keeps the process alive.
  await Promise.all(threads.map((thread) => thread.close()))
  await Promise.all(logs.map((log) => log.close()))
})

async function aStore(): Promise<ChainStore> {
  const directory = join(parent, `${directories.size}`)
  const pages = await PageFiles.open(directory, { fileBytesMax: 100_000 })
  logs.push(pages)
  const store = await ChainStore.open({ store: new StoreWithFiles(pages), genesis: aGenesis() })
  directories.set(store, directory)
  return store
}

class StoreWithFiles extends MemoryStore {
  override readonly pages: MemoryStore['pages']

  constructor(pages: PageFiles) {
    super()
    this.pages = pages as unknown as MemoryStore['pages']
  }
}

function directoryOf(store: ChainStore): string {
  return directories.get(store) ?? assert.fail()
}

const onFailed = (error: Error) => assert.fail(error)

async function openThread(
  options: Partial<TrieThreadOptions> & { store: ChainStore },
  onMissing?: () => void,
): Promise<TrieThread> {
  const directory = directories.get(options.store) ?? ''
  const thread = await TrieThread.open({ directory, onFailed, ...options }, onMissing)
  threads.push(thread)
  return thread
}

const onThread = (store: ChainStore, settings: TrieSettings = {}) => openThread({ store, ...settings })

stateTrieContract({
  name: 'LocalStateTrie',
  aStore,
  open: (store, settings) => openStateTrie({ store, ...settings }),
})
stateTrieContract({ name: 'TrieThread', aStore, open: onThread })

test('the thread needs two cores, or four on a shared machine, unless the operator says otherwise', () => {
  const wants = (option: Parameters<typeof wantsTrieThread>[0], isShared: boolean) =>
    [1, 2, 3, 4, 64].map((cores) => wantsTrieThread(option, { cores, isShared }))
  assert.deepEqual(wants('auto', false), [false, true, true, true, true])
  assert.deepEqual(wants('auto', true), [false, false, false, true, true])
  assert.deepEqual(new Set(wants('always', true)), new Set([true]))
  assert.deepEqual(new Set(wants('never', false)), new Set([false]))
})

test('damage that the thread finds is told as what it is', async () => {
  const store = await aStore()
  const settings = {
    cachedBytesMax: 1,
    rule: { dirtyBytesMax: 1, leavesMax: 1, blocksMax: 1, pieceBytes: 1e6, slackBytes: 1e6 },
  }
  let trie = await onThread(store, settings)
  for (let height = 1; height <= 6; height += 1) await grow(trie, store)
  await trie.close()
  const directory = directoryOf(store)
  for (const name of await readdir(directory)) {
    const path = join(directory, name)
    await writeFile(path, Buffer.alloc(100_000, 1), { flag: 'r+' })
  }
  trie = await onThread(store, settings)
  await assert.rejects(pathIn(trie, new Uint8Array(32), trie.height), {
    name: 'TrieError',
    code: 'bad-page',
  })
  await rm(directory, { recursive: true })
  await trie.close()
})

test('pages that are missing are told of, and the trie is made from the beginning', async () => {
  const store = await aStore()
  const settings = {
    rule: { dirtyBytesMax: 1, leavesMax: 1, blocksMax: 1, pieceBytes: 1e6, slackBytes: 1e6 },
  }
  let trie = await onThread(store, settings)
  for (let height = 1; height <= 3; height += 1) await grow(trie, store)
  await trie.close()
  await store.cutTriePages({ first: 1, next: 1 })
  let missing = 0
  trie = await openThread({ store, ...settings }, () => (missing += 1))
  assert.deepEqual([trie.height, trie.top.hash], [0, null])
  assert.equal(missing, 1)
  await trie.close()
})

test('calls to a thread that was closed or failed are refused, also those in progress', async () => {
  const store = await aStore()
  const trie = await onThread(store)
  const underWay = [trie.execute(0, []), pathIn(trie, new Uint8Array(32), 0)]
  const refused = Promise.all(underWay.map((one) => assert.rejects(one, { code: 'closed' })))
  await trie.close()
  await refused
  await assert.rejects(trie.execute(0, []), { code: 'closed' })

  const failures: string[] = []
  const failing = await openThread({
    store,
    onFailed: ({ message }) => failures.push(message),
    file: await aFileThat('fails'),
  })
  const text = 'the trie thread failed: at work'
  const paths = Array.from({ length: 20 }, () => pathIn(failing, new Uint8Array(32), 0))
  await Promise.all([failing.execute(0, []), ...paths].map((one) => assert.rejects(one, { message: text })))
  await assert.rejects(pathIn(failing, new Uint8Array(32), 0), { message: text })
  await failing.close()
  assert.deepEqual(failures, [text])
})

test('a thread that fails while nothing is asked of it is told of', async () => {
  const store = await aStore()
  const failed = Promise.withResolvers<Error>()
  const trie = await openThread({
    store,
    onFailed: failed.resolve,
    file: await aFileThat('fails later'),
  })
  assert.match((await failed.promise).message, /the trie thread failed: when idle/)
  await trie.close()
})

test('blocks do not wait for all the proofs that outsiders ask for', async () => {
  const store = await aStore()
  const trie = await onThread(store)
  for (let height = 1; height <= 20; height += 1) await grow(trie, store)
  const done: string[] = []
  const paths = Array.from({ length: 100 }, async () => {
    assert.ok(await pathIn(trie, new Uint8Array(32), 10))
    done.push('path')
  })
  await trie.execute(20, [])
  assert.ok(done.length < 20, `${done.length} before the block`)
  await Promise.all(paths)
  await trie.close()
})

test('a chain is taken up with its trie on a thread, from the last checkpoint on', async () => {
  const directory = join(parent, 'chain')
  const pages = await PageFiles.open(directory)
  logs.push(pages)
  const chain = await ChainBuilder.create({ store: new StoreWithFiles(pages) })
  await chain.addBlocksUpTo(22)
  const { genesis, store } = chain
  const trie = await openThread({ store, directory })
  assert.ok(trie.height > 0 && trie.height < 22, `it goes on from block ${trie.height}`)
  const state = await loadChain({ genesis, store, trie })
  assert.deepEqual([trie.height, state.trie], [22, chain.state.trie])
  await trie.close()
})

test('the trie runs in the caller’s thread if no other can be started', async () => {
  for (const how of ['throws', 'ends', 'is missing'] as const) {
    const store = await aStore()
    const warnings: string[] = []
    const log = { warn: (_: object, text: string) => void warnings.push(text) }
    const trie = await openTrieThread({
      store,
      directory: directoryOf(store),
      log,
      onFailed,
      file: await aFileThat(how),
    })
    assert.ok(trie instanceof LocalStateTrie)
    assert.deepEqual(warnings, ['cannot start the trie thread; falling back to the main thread'])
    await grow(trie, store)
  }
})

async function aFileThat(how: 'throws' | 'ends' | 'fails' | 'fails later' | 'is missing'): Promise<URL> {
  const path = join(parent, `${how}.mjs`)
  const opened =
    "import { parentPort } from 'node:worker_threads'\nparentPort.postMessage({ height: 0, top: {} })"
  const texts = {
    throws: "throw new Error('at its start')",
    ends: '',
    fails: `${opened}; parentPort.on('message', () => { throw new Error('at work') })`,
    'fails later': `${opened}; setTimeout(() => { throw new Error('when idle') }, 20)`,
    'is missing': undefined,
  }
  const text = texts[how]
  if (text !== undefined) await writeFile(path, text)
  return pathToFileURL(path)
}
